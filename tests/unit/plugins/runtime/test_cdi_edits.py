"""The hooks and mount options of CDI devices in the requests to Docker and containerd."""

import json
from dataclasses import asdict, replace

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits, CdiHook
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_runtime.cri.cdi import with_edits
from windlass_runtime.docker.cdi import check_cdi, for_daemon
from windlass_runtime.docker.translate import Place, host_config

HOOK = CdiHook("createContainer", "/usr/bin/hook", ["hook"], ["A=1"])
EDITS = CdiEdits(["a.b/c=0"], ["/etc/cdi/a.yaml"], [HOOK], {"/lib/a": ["nosuid", "nodev"]})
OLD_DOCKER, NEW_DOCKER = {"ServerVersion": "26.1.5"}, {"CDISpecDirs": ["/etc/cdi/", "/var/run/cdi"]}


def docker_request(info, edits=EDITS, source="/bin/sh", *, readonly=True):
    config = ContainerConfig("main", 0, "app:1", mounts=[Mount(source, "/lib/a", readonly)], cdi=edits)
    return host_config(for_daemon(config, edits, info), Place("node"))


def test_a_docker_with_cdi_injects_the_devices_by_name():
    request = docker_request(NEW_DOCKER)
    assert (request["DeviceRequests"], request["Mounts"]) == ([{"Driver": "cdi", "DeviceIDs": ["a.b/c=0"]}], [])


def test_another_docker_rejects_what_it_would_drop():
    with pytest.raises(RuntimeDriverError, match=r"need the hook /usr/bin/hook, but CDI is not enabled in Docker 26"):
        docker_request(OLD_DOCKER)
    with pytest.raises(RuntimeDriverError, match=r"Docker does not read /opt/cdi/a\.yaml; move it to /etc/cdi"):
        docker_request(NEW_DOCKER, replace(EDITS, files=["/opt/cdi/a.yaml"]))
    for source, readonly in (("/bin", True), ("/bin/sh", False)):
        with pytest.raises(RuntimeDriverError, match="need the option nosuid on /lib/a"):
            docker_request(OLD_DOCKER, replace(EDITS, hooks=()), source, readonly=readonly)


def test_an_option_without_an_effect_needs_no_cdi():
    request = docker_request(OLD_DOCKER, replace(EDITS, hooks=()))
    assert ("DeviceRequests" in request, len(request["Mounts"])) == (False, 1)


def test_doctor_warns_only_where_docker_needs_cdi(tmp_path):
    assert list(check_cdi(OLD_DOCKER, tmp_path)) == []
    (tmp_path / "etc/cdi").mkdir(parents=True)
    (tmp_path / "etc/cdi/nvidia.yaml").write_text("hookName: createContainer")
    assert "Docker 28.2" in next(check_cdi(OLD_DOCKER, tmp_path)).fix
    assert list(check_cdi(NEW_DOCKER, tmp_path)) == []


def test_editing_an_oci_configuration_keeps_its_hooks_and_can_be_repeated():
    edits = json.loads(json.dumps(asdict(EDITS)))
    spec = {"mounts": [{"destination": "/lib/a", "options": ["ro"]}], "hooks": {"createContainer": [{"path": "/own"}]}}
    edited = with_edits(spec, edits)
    assert [hook["path"] for hook in edited["hooks"]["createContainer"]] == ["/own", "/usr/bin/hook"]
    assert edited["mounts"][0]["options"] == ["ro", "nosuid", "nodev"]
    assert with_edits(edited, edits) == edited

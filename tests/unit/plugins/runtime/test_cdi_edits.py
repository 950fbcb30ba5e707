"""The hooks and mount options of CDI devices in the requests to Docker and containerd."""

import json
from dataclasses import asdict, replace
from types import SimpleNamespace

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits, CdiHook
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_runtime.cri.cdi import with_edits
from windlass_runtime.cri.containerd import oci_runtimes
from windlass_runtime.docker import prerequisites
from windlass_runtime.docker.cdi import check_cdi, files_with_hooks, for_daemon
from windlass_runtime.docker.driver import build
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


def test_docker_does_not_inject_outdated_device_numbers():
    outdated = replace(EDITS, outdated="/dev/a is now 1:5")
    with pytest.raises(RuntimeDriverError, match="but /dev/a is now 1:5"):
        docker_request(NEW_DOCKER, outdated)
    assert "DeviceRequests" not in docker_request(NEW_DOCKER, replace(outdated, hooks=()))


def test_doctor_warns_only_where_docker_needs_cdi(tmp_path):
    def findings(info):
        return list(check_cdi(info, files_with_hooks([str(tmp_path)], tmp_path)))

    (tmp_path / "plain.yaml").write_text("env: [A=1]")
    assert findings(OLD_DOCKER) == []
    (tmp_path / "proc/driver/nvidia").mkdir(parents=True)
    assert "Docker 28.2" in findings(OLD_DOCKER)[0].fix
    assert findings(NEW_DOCKER) == []
    (tmp_path / "nvidia.yaml").write_text("hookname: createContainer")
    assert "Docker does not read" in findings(NEW_DOCKER)[0].detail
    assert findings({"CDISpecDirs": [str(tmp_path)]}) == []


@pytest.mark.parametrize("has_cdi", [False, True])
def test_auto_prefers_the_process_runtime_to_a_docker_without_gpus(tmp_path, monkeypatch, capsys, has_cdi):
    (tmp_path / "nvidia.yaml").write_text("hookName: createContainer")
    monkeypatch.setattr(prerequisites, "_connection_error", lambda _: None)
    monkeypatch.setattr(prerequisites, "_read_info", lambda *_: {"CDISpecDirs": [str(tmp_path)] * has_cdi})
    monkeypatch.setattr(prerequisites, "_listener", lambda _: None)
    context = SimpleNamespace(config={}, simulated=False, has_pod_network=False, cdi_directories=[str(tmp_path)])
    context.data_dir = tmp_path
    assert prerequisites.build(context).auto_priority() == (30 if has_cdi else 15)
    assert ("CDI is not enabled" in capsys.readouterr().err) is not has_cdi


async def test_a_docker_that_has_gained_cdi_is_noticed(monkeypatch):
    driver, requests = build({"node_name": "node"}), []

    async def request(*arguments):
        requests.append(arguments)
        return NEW_DOCKER

    monkeypatch.setattr(driver._engine, "request", request)
    config = ContainerConfig("main", 0, "app:1", cdi=EDITS)
    with pytest.raises(RuntimeDriverError, match="CDI is not enabled"):
        await driver.check_cdi(config)
    for _ in range(2):
        await driver.runtime_features()
        await driver.check_cdi(config)
    assert requests == [("GET", "/info")]


def test_containerds_handlers_count_only_with_their_programs():
    runtimes = {"gpu": {"options": {"BinaryName": "/bin/sh"}}, "nvidia": {"options": {"BinaryName": "/missing"}}}
    config = json.dumps({"containerd": {"defaultRuntimeName": "gpu", "runtimes": runtimes}})
    assert oci_runtimes({"config": config}) == {"": "/bin/sh", "gpu": "/bin/sh"}
    assert oci_runtimes({"config": "{}"}) == {}


def test_editing_an_oci_configuration_keeps_its_hooks_and_can_be_repeated():
    edits = json.loads(json.dumps(asdict(EDITS)))
    spec = {"mounts": [{"destination": "/lib/a", "options": ["ro"]}], "hooks": {"createContainer": [{"path": "/own"}]}}
    edited = with_edits(spec, edits)
    assert [hook["path"] for hook in edited["hooks"]["createContainer"]] == ["/own", "/usr/bin/hook"]
    assert edited["mounts"][0]["options"] == ["ro", "nosuid", "nodev"]
    assert with_edits(edited, edits) == edited

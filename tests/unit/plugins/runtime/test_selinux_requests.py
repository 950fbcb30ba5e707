"""The SELinux labels in the requests to Docker and to CRI runtimes."""

import json

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount, SandboxConfig
from windlass_runtime.cri import messages
from windlass_runtime.cri import selinux as cri_selinux
from windlass_runtime.cri import translate as cri
from windlass_runtime.docker import selinux
from windlass_runtime.docker import translate as docker

MOUNTS = [
    Mount("/host", "/a"),
    Mount("/own", "/b", readonly=True, selinux_relabel="private"),
    Mount("/common", "/c", propagation="rslave", selinux_relabel="shared"),
]
SANDBOX = SandboxConfig("p", "d", "u", selinux_options={"level": "s0:c1,c2"})


def host_config(**options):
    sandbox = {"Id": "sb", "HostConfig": {}, "Config": {}, "ProcessLabel": "system_u:system_r:container_t:s0:c1,c2"}
    config = ContainerConfig("c", 0, "i", **options)
    place = docker.placement_in(sandbox, docker.Place("n"))
    return selinux.with_labelled_mounts(docker.host_config(config, place), config)


def test_docker_relabels_only_the_requested_mounts():
    host = host_config(mounts=MOUNTS)
    assert host["Binds"] == ["/own:/b:ro,Z", "/common:/c:rw,z,rslave"]
    assert [mount["Source"] for mount in host["Mounts"]] == ["/host"]


def test_a_host_path_that_covers_a_labelled_mount_is_not_relabelled():
    assert host_config(mounts=[MOUNTS[1], Mount("/host", "/b/")])["Binds"] == []


def test_a_privileged_container_does_not_take_the_pods_volumes_from_the_others():
    assert host_config(mounts=MOUNTS, privileged=True)["Binds"] == ["/common:/c:rw,z,rslave"]


def test_a_colon_in_a_labelled_path_is_rejected():
    with pytest.raises(RuntimeDriverError, match="/b:c; use a path without a colon"):
        host_config(mounts=[Mount("/a", "/b:c", selinux_relabel="private")])


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, []),
        ({"type": "spc_t"}, ["label=level:s0:c1,c2", "label=type:spc_t"]),
        ({"level": "s0:c3"}, ["label=level:s0:c3"]),
    ],
)
def test_a_docker_container_has_its_pods_level_unless_it_sets_one(options, expected):
    assert host_config(selinux_options=options)["SecurityOpt"] == expected


def test_the_sandbox_has_the_pods_options():
    assert "label=level:s0:c1,c2" in docker.sandbox_body(SANDBOX, docker.Place("n"))["HostConfig"]["SecurityOpt"]
    request = messages.PodSandboxConfig.pb()(**cri.sandbox_fields(SANDBOX, "n"))
    assert request.linux.security_context.selinux_options.level == "s0:c1,c2"


@pytest.mark.parametrize("is_enabled", [True, False])
def test_the_daemons_report_whether_they_use_selinux(is_enabled):
    info = {"SecurityOptions": ["name=selinux" if is_enabled else "name=apparmor"]}
    assert docker.features_of(info, has_cgroups=True).selinux is is_enabled
    assert cri_selinux.is_enabled({"config": json.dumps({"enableSelinux": is_enabled})}) is is_enabled

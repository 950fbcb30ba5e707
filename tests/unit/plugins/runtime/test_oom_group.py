"""Each runtime sets `memory.oom.group` on the container's cgroup, and on no other. A directory simulates cgroup v2."""

from unittest.mock import AsyncMock, Mock

import pytest

from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass.testing.clock import FakeClock
from windlass_runtime.cri import messages
from windlass_runtime.cri import translate as cri
from windlass_runtime.docker import translate as docker
from windlass_runtime.docker.driver import DockerDriver
from windlass_runtime.docker.oom_group import OomGroups
from windlass_runtime.linux import cgroups
from windlass_runtime.process import translate as process


@pytest.mark.parametrize(
    ("oom_group", "controllers", "expected"),
    [(True, "memory", {"c": "1"}), (False, "memory", {}), (True, "cpu", {})],
)
def test_the_process_runtime_writes_the_file(tmp_path, oom_group, controllers, expected):
    (tmp_path / "cgroup.controllers").write_text(controllers)
    limits = process._limits(ContainerConfig("c", 0, "i", oom_group=oom_group), process.Settings())
    cgroups.create("pod/c", limits, None, tmp_path)
    assert {path.parent.name: path.read_text() for path in tmp_path.rglob("memory.oom.group")} == expected


@pytest.mark.parametrize(("oom_group", "expected"), [(True, {"memory.oom.group": "1"}), (False, {})])
def test_a_cri_runtime_gets_it_in_the_request(oom_group, expected):
    fields = cri.container_fields(ContainerConfig("c", 0, "i", oom_group=oom_group), SandboxConfig("p", "d", "u"), "n")
    assert dict(messages.ContainerConfig.pb()(**fields).linux.resources.unified) == expected


@pytest.mark.parametrize(
    ("oom_group", "group", "expected"),
    [(True, "docker-abc.scope", "1"), (False, "docker-abc.scope", "0"), (True, "ssh.service", "0")],
)
def test_with_docker_the_agent_writes_the_file(tmp_path, oom_group, group, expected):
    (tmp_path / "7").mkdir()
    (tmp_path / "7/cgroup").write_text(f"0::/{group}\n")
    file = tmp_path / group / "memory.oom.group"
    file.parent.mkdir()
    file.write_text("0")
    body = docker.container_body(ContainerConfig("c", 0, "i", oom_group=oom_group), docker.Place("n"))
    OomGroups(tmp_path, tmp_path).apply([{"Id": "abc", "Config": body, "State": {"Pid": 7}}])
    assert file.read_text() == expected


@pytest.mark.parametrize("is_sampled", [True, False])
async def test_with_docker_the_file_is_restored_with_or_without_samples(is_sampled):
    clock = FakeClock()
    driver = DockerDriver(AsyncMock(), None, place=docker.Place("n"), clock=clock, state_dir=None)
    driver._info = {"CgroupVersion": "2", "CgroupDriver": "systemd"}
    driver._inventory = AsyncMock(**{"containers.return_value": []})
    driver._oom_groups = Mock()
    for _ in range(6):
        clock.move(10)
        if is_sampled:
            await driver.container_stats()
        await driver.status()
    assert driver._oom_groups.apply.call_count == (6 if is_sampled else 3)

"""Tests of the features that a runtime reports with `FeatureReporting`. Part of `RuntimeConformance`."""

import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cgroup_files import container_groups, freezer_path
from windlass.plugin.interfaces.runtime import ContainerResources, Mount, RuntimeDriver
from windlass.plugin.interfaces.runtime_features import IDS_PER_POD, FeatureReporting, Resizing, Restriction
from windlass.testing.conformance.runtime_subject import WAIT_SECONDS, RuntimeSubject

_FIRST_ID = 0x5000_0000
_SMALL = ContainerResources(cpu_request_millis=100, cpu_limit_millis=500, memory_limit_bytes=64 << 20)
_LARGE = ContainerResources(cpu_request_millis=200, cpu_limit_millis=900, memory_limit_bytes=128 << 20)
_LIMIT_FILES = ("cpu/{}/cpu.cfs_quota_us", "memory/{}/memory.limit_in_bytes", "{}/cpu.max", "{}/memory.max")
"""The CPU quota and the memory limit of a group, in cgroup v1 and in v2."""
_FREEZER_GROUPS = "for pid in self 1; do busybox grep -m1 -e :freezer: -e ^0:: /proc/$pid/cgroup; done"


def _limits(group: str) -> list[int]:
    paths = [Path("/sys/fs/cgroup", file.format(group.lstrip("/"))) for file in _LIMIT_FILES]
    return [int(path.read_text().split()[0]) for path in paths if path.exists()]


def _expected(resources: ContainerResources) -> list[int]:
    return [resources.cpu_limit_millis * 100, resources.memory_limit_bytes]


def _group_of(pid: int, parent: str) -> str:
    return next(line for line in Path(f"/proc/{pid}/cgroup").read_text().split() if parent in line).split(":")[2]


def _freezer_of(pid: int, container_id: str) -> tuple[Path, str, str]:
    """Return the file that freezes a container, and the values that freeze and thaw it."""
    file = Path(freezer_path(container_groups(pid, container_id), container_id))
    return (file, "FROZEN", "THAWED") if file.name == "freezer.state" else (file, "1", "0")


def _owner(path: str | Path) -> int:
    return Path(path).stat().st_uid


class RuntimeFeaturesConformance(RuntimeSubject):
    """Tests of resizing, freezing, user namespaces and the reported user."""

    @asynccontextmanager
    async def pod_with(self, driver: RuntimeDriver, feature: str, **options: Any) -> AsyncIterator[str]:
        """Run a sandbox for the block and yield its ID. Skip the test unless the default handler has the feature."""
        self.needs_processes()
        if await self._enforced(driver) is None:  # otherwise the runtime's own report decides
            self.needs_isolation()
        if not (isinstance(driver, FeatureReporting) and getattr((await driver.runtime_features())[""], feature)):
            pytest.skip(f"the runtime does not report {feature}")
        async with self._running_sandbox(driver, replace(self.sandbox(), **options)) as sandbox_id:
            yield sandbox_id

    async def executed(self, driver: RuntimeDriver, container_id: str, script: str) -> list[str]:
        """Run a script in a running container, and return the words of its output."""
        result = await driver.exec_sync(container_id, ["sh", "-ec", script], timeout_seconds=WAIT_SECONDS)
        assert result.exit_code == 0, result.output
        return result.output.decode().split()

    async def test_declared_limits_are_enforced(self, driver: RuntimeDriver) -> None:
        """If a runtime enforces the CPU and memory limits, a container's process is in a cgroup that has them."""
        enforced = await self._enforced(driver)
        if not {Restriction.CPU_LIMIT, Restriction.MEMORY_LIMIT}.issubset(enforced or ()):
            pytest.skip("the runtime does not report that it enforces limits")
        parent = f"/windlass-test/pod{uuid.uuid4().hex}"
        async with self._running_sandbox(driver, replace(self.sandbox(), cgroup_parent=parent)) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container(resources=_SMALL))
            status = await driver.container_status(container_id)
            assert status is not None
            assert _limits(_group_of(status.pid, parent)) == _expected(_SMALL)

    async def test_limits_change_without_a_restart(self, driver: RuntimeDriver) -> None:
        """The limits of a container and its pod can be lowered and raised, whatever an exited container had."""
        parent = f"/windlass-test/pod{uuid.uuid4().hex}"
        async with self.pod_with(driver, "resizing", cgroup_parent=parent, resources=_LARGE) as sandbox_id:
            assert isinstance(driver, Resizing)
            exited = await self.run(driver, sandbox_id, self.container("true", name="init", resources=_LARGE))
            await self.output_of(driver, exited)
            container_id = await self.run(driver, sandbox_id, self.container(resources=_LARGE))
            before = await driver.container_status(container_id)
            assert before is not None
            own = _group_of(before.pid, parent)
            await driver.update_container_resources(container_id, _SMALL)
            await driver.update_pod_sandbox_resources(sandbox_id, _SMALL)
            assert _limits(own) == _limits(parent) == _expected(_SMALL)
            await driver.update_pod_sandbox_resources(sandbox_id, _LARGE)
            await driver.update_container_resources(container_id, _LARGE)
            assert _limits(own) == _limits(parent) == _expected(_LARGE)
            assert await driver.container_status(container_id) == before
            await driver.update_container_resources("0" * 64, _SMALL)

    async def test_a_pod_keeps_the_memory_that_it_uses(self, driver: RuntimeDriver) -> None:
        """A limit for the pod that is below its usage is rejected, and nothing is killed."""
        parent = f"/windlass-test/pod{uuid.uuid4().hex}"
        async with self.pod_with(driver, "resizing", cgroup_parent=parent, resources=_SMALL) as sandbox_id:
            assert isinstance(driver, Resizing)
            container_id = await self.run(driver, sandbox_id, self.container())
            await self.executed(driver, container_id, "busybox head -c 12000000 /dev/zero >/dev/shm/held")
            with pytest.raises(RuntimeDriverError, match="memory"):
                await driver.update_pod_sandbox_resources(sandbox_id, replace(_SMALL, memory_limit_bytes=8 << 20))
            assert _limits(parent) == _expected(_SMALL)
            assert await self.executed(driver, container_id, "echo alive") == ["alive"]

    async def test_a_frozen_container_is_reported_as_running(self, driver: RuntimeDriver) -> None:
        """A container's cgroup also has the processes of `exec`, and the runtime tolerates that it is frozen."""
        async with self.pod_with(driver, "freezing") as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container())
            before = await driver.container_status(container_id)
            assert before is not None
            file, frozen, thawed = _freezer_of(before.pid, container_id)
            assert container_id in str(file)
            own, first = await self.executed(driver, container_id, _FREEZER_GROUPS)
            assert own.startswith(first)
            file.write_text(frozen)
            try:
                assert await driver.container_status(container_id) == before
                assert await driver.list_containers(sandbox_id) == [before]
            finally:
                file.write_text(thawed)
            assert await self.executed(driver, container_id, "echo alive") == ["alive"]

    async def test_root_of_a_user_namespace(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """Root in the pod is another user on the node.

        It owns the image's files and a volume's, and the pod's network.
        """
        volume = tmp_path / "volume"
        volume.mkdir(mode=0o700)
        config = self.container(mounts=[Mount(str(volume), "/volume")], add_capabilities=("NET_ADMIN",))
        async with self.pod_with(driver, "user_namespaces", first_host_id=_FIRST_ID) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, config)
            script = "cat /proc/1/uid_map /proc/self/gid_map; id -u; busybox stat -c %u / /bin /dev /volume"
            mapping = ["0", str(_FIRST_ID), str(IDS_PER_POD)]
            assert await self.executed(driver, container_id, script) == [*mapping, *mapping, *"00000"]
            script = "echo >/bin/new; echo >/volume/new; busybox chown 7 /volume/new; busybox ip link set lo mtu 2000"
            await self.executed(driver, container_id, script)
            status = await driver.container_status(container_id)
            assert status is not None
            assert _owner(f"/proc/{status.pid}") == _FIRST_ID
            assert _owner(volume / "new") == 7

    async def test_another_user_of_a_user_namespace(self, driver: RuntimeDriver) -> None:
        """Users, sysctls and a shared PID namespace work as without a user namespace."""
        options = {
            "first_host_id": _FIRST_ID,
            "share_process_namespace": True,
            "sysctls": {"kernel.shm_rmid_forced": "1"},
        }
        script = "id -u >/dev/stdout; id -G; busybox hostname; cat /proc/sys/kernel/shm_rmid_forced; echo >/dev/shm/new"
        async with self.pod_with(driver, "user_namespaces", **options) as sandbox_id:
            config = self.container(script, user="1001:2002", supplemental_groups=(3003,))
            output = await self.output_of(driver, await self.run(driver, sandbox_id, config))
            assert output.split() == ["1001", "2002", "3003", "web", "1"]

    async def test_the_status_has_the_user(self, driver: RuntimeDriver) -> None:
        """A runtime that supports strict groups reports the IDs that a container has, also after its exit."""
        async with self.pod_with(driver, "strict_groups") as sandbox_id:
            config = self.container("id -G", user="nobody", supplemental_groups=(7,), strict_groups=True)
            container_id = await self.run(driver, sandbox_id, config)
            assert (await self.output_of(driver, container_id)).split() == ["65534", "7"]
            status = await driver.container_status(container_id)
            assert status is not None
            assert (status.user, sorted(status.groups)) == ("65534:65534", [7, 65534])

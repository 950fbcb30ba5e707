"""A shortage of disk space does not cost the logs of containers that take next to none."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerState
from windlass_hostagent.eviction.reclaim import SPARED_BYTES, DiskReclaimer
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostlib.disk_use import DiskUse

SMALL = [DiskUse("/", 5000, 3)]
HALF = [DiskUse("/", SPARED_BYTES // 2)]


class Runtime:
    """Has one exited container for each entry of `uses`, in a finished pod of the same name."""

    def __init__(self, **uses):
        self.uses = uses
        self.measured = 0

    async def list_containers(self):
        shared = {"name": "main", "attempt": 0, "state": ContainerState.EXITED}
        return [SimpleNamespace(id=name, labels={LABEL_UID: name}, **shared) for name in self.uses]

    async def container_disk_use(self, container_id):
        self.measured += 1
        if self.uses[container_id] is None:
            raise RuntimeDriverError("no response")
        return self.uses[container_id]

    async def remove_container(self, container_id):
        del self.uses[container_id]


def reclaiming(runtime):
    pods = [{"metadata": {"uid": name}, "status": {"phase": "Succeeded"}} for name in runtime.uses]
    reclaimer = DiskReclaimer(runtime, SimpleNamespace(collect=AsyncMock(return_value=0)))
    return lambda: reclaimer.reclaim(1 << 30, pods)


async def test_only_the_smallest_exited_containers_stay():
    runtime = Runtime(half=HALF, small=SMALL, large=[*HALF, *SMALL], inodes=[DiskUse("/", 0, 5000)], unknown=())
    reclaim = reclaiming(runtime)
    assert await reclaim()
    assert list(runtime.uses) == ["half", "small"]
    assert not await reclaim()
    assert runtime.measured == 5


@pytest.mark.parametrize("uses", [None, ()])
async def test_a_container_that_cannot_be_measured_is_removed(uses):
    runtime = Runtime(broken=uses)
    assert await reclaiming(runtime)()
    assert runtime.uses == {}

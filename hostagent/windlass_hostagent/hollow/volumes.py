"""The volumes of a simulated node with third-party drivers: theirs are real, and all others are simulated."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path
from typing import Any

from windlass import Clock, Obj
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver, Published, PublishRequest, VolumeAccess, VolumeUsage
from windlass_hostagent.pods.volumes.manager import StatusOf, VolumeManager, VolumeNode
from windlass_hostagent.pods.volumes.records import PodVolume, PodVolumes
from windlass_hostagent.pods.volumes.spares import Spare
from windlass_kinds.rules.claimed_volumes import claim_of

FALLBACK = "windlass-simulated"
REAL_WORK_SECONDS = 5.0
"""How long a virtual clock waits for a driver. One that takes longer may itself be waiting for that clock."""


@contextmanager
def in_real_time(clock: Clock) -> Iterator[None]:
    """Keep a virtual clock still while a driver works in threads or subprocesses, so that it causes no timeout."""
    with ExitStack() as stack:
        stack.enter_context(getattr(clock, "stopped", nullcontext)())
        timer = asyncio.get_running_loop().call_later(REAL_WORK_SECONDS, stack.close)
        stack.callback(timer.cancel)
        yield


class _SimulatedDriver:
    """A `NodeVolumeDriver` that accepts every volume and creates nothing."""

    sources = ()
    stages = False

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        pass

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        pass

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        mode = request.persistent_volume and request.persistent_volume["spec"].get("volumeMode")
        return Published(request.target, is_device=mode == "Block")

    async def node_unpublish_volume(self, target: str) -> None:
        pass

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:  # noqa: ARG002 - nothing to measure
        return VolumeUsage()


def simulated_drivers() -> dict[str, Any]:
    """Return the driver of all volumes that have no other, by name."""
    return {FALLBACK: _SimulatedDriver()}


class HollowVolumes(VolumeManager):
    """Calls the given drivers as a real node does. It mounts nothing itself, so it needs no privileges."""

    def __init__(self, node: VolumeNode, drivers: Mapping[str, NodeVolumeDriver], client: Any, clock: Clock) -> None:
        super().__init__(node, {**drivers, **simulated_drivers()}, client, clock)

    def _driver_of(self, source: str, spec: Obj) -> str:
        return super()._driver_of(source, spec) or FALLBACK

    async def _call_publish(self, entry: PodVolumes, volume: PodVolume) -> Published:
        if isinstance(volume.driver, _SimulatedDriver) and not claim_of(entry.pod, volume.spec):
            return Published(str(volume.target))  # most pods have only such volumes, and need no directory
        with in_real_time(self._clock):
            return await super()._call_publish(entry, volume)

    async def switch_spares(self, runtime: RuntimeDriver, status_of: StatusOf) -> None:
        """Do nothing: no container reads the files."""

    def _spares(self, entry: PodVolumes) -> list[Spare]:  # noqa: ARG002
        return []

    async def _unpack(self, entry: PodVolumes) -> None:
        """Do nothing: no container reads the files."""

    def _create_mount_point(self, volume: str, path: str) -> None:
        """Do nothing: no volume is mounted inside another."""

    async def _bind(self, entry: PodVolumes, volume: str, subpath: str, where: Path) -> None:
        """Do nothing: no container reads the subPath."""

    async def _follow_clock(self) -> None:
        """Do not poll for jumps of the clock, because that would keep a virtual clock from skipping idle time."""

    async def _remove(self, uid: str) -> None:
        with in_real_time(self._clock):
            await super()._remove(uid)

"""Reports the health of persistent volumes as Events of their pods, with the kubelet's reasons."""

import asyncio
from collections.abc import Callable, Sequence

from windlass import Clock, Obj
from windlass.aio import first
from windlass.plugin.interfaces.volume import VolumeMonitor
from windlass.plugin.isolation.volume_errors import redact
from windlass_hostagent.pods.volumes.uses import Use, VolumeUses

POLL_SECONDS = 15.0
SLOW_SECONDS = 10.0
REPORT_AGAIN_SECONDS = 600.0
"""Events expire, so they are recorded again."""
ABNORMAL = "VolumeConditionAbnormal"
NORMAL = "VolumeConditionNormal"


def has_started(pod: Obj) -> bool:
    """Return whether a pod's status shows that its volumes were mounted. Pure."""
    return bool((pod.get("status") or {}).get("phase") == "Running")


class VolumeHealth:
    """Polls each volume in its own task. `users` returns the pods of a PersistentVolume, with their names for it."""

    def __init__(
        self,
        uses: VolumeUses,
        clock: Clock,
        users: Callable[[str], Sequence[tuple[Obj, str]]],
        record_event: Callable[[Obj, str, str, str], None],
    ) -> None:
        self._uses = uses
        self._clock = clock
        self._users = users
        self._record_event = record_event
        self._new: asyncio.Queue[tuple[Use, VolumeMonitor]] = asyncio.Queue()
        self._reported: dict[str, dict[tuple[str, str], tuple[str, float]]] = {}
        """For each polled volume, the last fault and its time, by a pod's UID and name for the volume."""

    def follow(self, use: Use) -> None:
        """Poll a published volume for as long as it has pods, if its driver supports that."""
        driver = self._uses.driver(use)
        if use.name not in self._reported and isinstance(driver, VolumeMonitor):
            # An earlier agent may have reported a fault to these pods, which must then be withdrawn.
            adopted = [(pod["metadata"]["uid"], name) for pod, name in self._users(use.name) if has_started(pod)]
            self._reported[use.name] = dict.fromkeys(adopted, ("unknown", 0.0))
            self._new.put_nowait((use, driver))

    async def run(self) -> None:
        """Poll until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._poll(*await self._new.get()))

    async def _poll(self, use: Use, driver: VolumeMonitor) -> None:
        while self._users(use.name):
            await first(self._check(use, driver), self._report_hang(use))
            await self._clock.sleep(POLL_SECONDS)
        del self._reported[use.name]

    async def _check(self, use: Use, driver: VolumeMonitor) -> None:
        with self._uses.calls.as_before(use.persistent_volume):
            try:
                fault = await driver.node_get_volume_condition(use.persistent_volume, self._uses.staging_path(use.name))
            except Exception as error:  # noqa: BLE001 - isolation: a driver may raise anything
                fault = f"its health check failed: {str(error) or type(error).__name__}"
            self._report(use.name, redact(str(fault or "")))

    async def _report_hang(self, use: Use) -> None:
        while self._users(use.name):
            await self._clock.sleep(SLOW_SECONDS)
            self._report(use.name, f"the driver {use.driver} does not respond; its server may be down")

    def _report(self, volume_name: str, fault: str) -> None:
        now = self._clock.monotonic()
        reported = {}
        for pod, name in self._users(volume_name):
            key = (pod["metadata"]["uid"], name)
            previous, reported_at = self._reported[volume_name].get(key, ("", now))
            if fault and (fault != previous or now - reported_at >= REPORT_AGAIN_SECONDS):
                self._record_event(pod, "Warning", ABNORMAL, f"Volume {name}: {fault}")
                reported_at = now
            elif previous and not fault:
                self._record_event(pod, "Normal", NORMAL, f"Volume {name}: it is healthy")
            reported[key] = (fault, reported_at)
        self._reported[volume_name] = reported

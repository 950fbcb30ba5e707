"""Runs the device drivers that serve other programs, and prepares the ResourceClaims of pods through them."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.aio.escapes import in_own_task
from windlass.boundary.calls import Errors, PluginCallError
from windlass.logs import get_logger
from windlass.plugin.interfaces.devices import ClaimedDevice, ClaimPreparing, DeviceAccess, DeviceBroker
from windlass_hostagent.devices.calls import call
from windlass_hostagent.extensions import ANY_ERROR, Extension
from windlass_kinds.rules.extended_resources import extended_claim_mappings

RESTART_SECONDS = 5.0
CLAIM_ERRORS = Errors(expected=(RuntimeDriverError,), raised=RuntimeDriverError)
log = get_logger(__name__)


class Brokers:
    """The drivers that are a `DeviceBroker`. `claims` is None if none of them prepares claims."""

    def __init__(self, drivers: Sequence[Extension[Any]]) -> None:
        self.extensions = [extension for extension in drivers if isinstance(extension.driver, DeviceBroker)]
        preparer = next((broker for broker in self.extensions if isinstance(broker.driver, ClaimPreparing)), None)
        self.claims: ClaimPreparing | None = preparer.guarded(ClaimPreparing, CLAIM_ERRORS) if preparer else None
        self._orphans: list[str] = []
        self._has_orphans = asyncio.Event()

    def start(self, group: asyncio.TaskGroup, access: DeviceAccess) -> None:
        """Start the brokers' tasks."""
        for extension in self.extensions:
            group.create_task(_serve(extension, access), name=extension.name)
        if self.claims is not None:
            group.create_task(self._unprepare_orphans(), name="orphaned-claims")

    async def prepare_node(self, pod: Obj) -> None:
        """Let the brokers prepare for a pod that may be one of their clients. Raises RuntimeDriverError."""
        if any(volume.get("hostPath") for volume in pod["spec"].get("volumes") or ()):
            for extension in self.extensions:
                await call(extension, "prepare_pod", partial(extension.driver.prepare_pod, pod))

    def claimed(self, pod: Obj, container: Obj) -> Sequence[ClaimedDevice]:
        """Return the devices of a container's claims. Raises RuntimeDriverError."""
        names_claims = (container.get("resources") or {}).get("claims")
        if self.claims is None or not (names_claims or extended_claim_mappings(pod, container["name"])):
            return ()
        return self.claims.claimed_devices(pod, container)

    async def unprepare(self, uid: str) -> None:
        """Release a pod's claims, if it has any. Raises RuntimeDriverError."""
        if self.claims is not None and uid in self.claims.claiming_pods():
            await self.claims.unprepare_claims(uid)

    def collect(self, is_kept: Callable[[str], bool]) -> None:
        """Release the claims of all other pods, in the background: a driver that hangs must not delay the caller."""
        try:
            claiming = list(self.claims.claiming_pods()) if self.claims else []
        except RuntimeDriverError as error:
            log.warning("orphaned_claims_kept", error=str(error))
            return
        self._orphans = [uid for uid in claiming if not is_kept(uid)]
        if self._orphans:
            self._has_orphans.set()

    async def _unprepare_orphans(self) -> None:
        while True:
            await self._has_orphans.wait()
            self._has_orphans.clear()
            for uid in self._orphans:
                try:
                    await self.unprepare(uid)
                except Exception as error:
                    trace = None if isinstance(error, RuntimeDriverError) else error
                    log.warning("orphaned_claims_kept", pod_uid=uid, error=str(error), exc_info=trace)


async def _serve(extension: Extension[DeviceBroker], access: DeviceAccess) -> None:
    while True:
        with suppress(PluginCallError), extension.calls.guard("serve", ANY_ERROR):
            await in_own_task(partial(extension.driver.serve, access))
        await access.clock.sleep(RESTART_SECONDS)

"""Keeps a node's mounts and its grants in agreement. `grants` describes the protocol."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from windlass import ApiError, Clock, Obj
from windlass.aio import wait_event
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import PERSISTENTVOLUMES
from windlass.client import Informer, WorkQueue
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume import VolumeFencer
from windlass_hostagent.dispatch import reconcile_concurrently
from windlass_hostagent.driver_calls import MOUNT_SECONDS, call_driver
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target
from windlass_hostagent.pods.volumes.grants import NodeGrants, NotGrantedError
from windlass_hostagent.pods.volumes.uses import Use, VolumeUses
from windlass_kinds.rules.remote_volumes import needs_grant

RETRY_SECONDS = 10.0
LOST = "this node has lost it, and another node may have written to it"
log = get_logger(__name__)


class ExclusiveVolumes:
    """The ReadWriteOnce volumes of a node. Those with an attacher are left to their VolumeAttachments."""

    def __init__(
        self,
        client: Any,
        clock: Clock,
        grants: NodeGrants,
        uses: VolumeUses,
        has_attacher: Callable[[Obj], Awaitable[bool]],
    ) -> None:
        self._client = client
        self._clock = clock
        self._grants = grants
        self._uses = uses
        self._has_attacher = has_attacher
        self._queue = WorkQueue(clock, base_delay_seconds=1.0, max_delay_seconds=RETRY_SECONDS)
        self.fail_pod: Callable[[str, TerminationReason], object] = lambda _uid, _cause: None

    async def admit(self, uid: str, use: Use) -> None:
        """Raise NotGrantedError unless a pod may use a volume now. The caller has the volume's lock."""
        if not needs_grant(use.persistent_volume) or await self._has_attacher(use.persistent_volume):
            return
        users = await self._uses.users(use.name)
        if users and use.name in self._grants.recorded:
            await self.confirm(use.name)
            return
        if uid not in users:
            await self._grants.take(use.name)
        if use.name not in self._grants.recorded:
            # The volume was mounted without a grant. It gets one in the background.
            self._grants.in_use.set()
            self._queue.add(use.name)

    async def confirm(self, name: str) -> None:
        """Raise NotGrantedError if the grant of a mounted volume is lost, and ApiError if that is unknown."""
        if name in self._grants.recorded and await self._grants.is_lost(name):
            self._queue.add(name)
            raise NotGrantedError(name, LOST)

    async def before_unmount(self, uid: str) -> None:
        """Fence a pod's lost volumes, whose drivers would otherwise upload stale data. Raises ApiError."""
        if not self._grants.recorded:
            return
        for use in await self._uses.of_pod(uid):
            if isinstance(self._uses.driver(use), VolumeFencer) and await self._grants.is_lost(use.name):
                await self._fence(use)

    async def release(self, name: str) -> None:
        """Release an unstaged volume before its pod is deleted, since the machine may be shut down after a drain."""
        if name not in self._grants.recorded:
            return
        try:
            await self._grants.release(name)
        except (ApiError, OSError) as error:
            log.warning("volume_not_released", volume=name, error=str(error))
        finally:
            self._queue.add(name)

    async def run(self) -> None:
        """Watch this node's grants until cancelled. A node that never had one needs no watch."""
        await self._wait_for_first_grant()
        volumes = Informer(self._client, PERSISTENTVOLUMES, clock=self._clock, field_selector=self._grants.selector)
        volumes.on_event(lambda _type, old, new: self._queue.add(key_of(new or old or {})))
        async with asyncio.TaskGroup() as group:
            group.create_task(volumes.run())
            await volumes.wait_synced()
            for name in self._grants.recorded:
                self._queue.add(name)
            await reconcile_concurrently(self._queue, self.reconcile, controller="volume-grants")

    async def _wait_for_first_grant(self) -> None:
        while not self._grants.in_use.is_set():
            try:
                found = await self._client.list(PERSISTENTVOLUMES, field_selector=self._grants.selector)
            except (ApiError, OSError) as error:
                log.debug("volume_grants_not_listed", error=str(error))
                await wait_event(self._grants.in_use, self._clock, 6 * RETRY_SECONDS)
                continue
            if found["items"]:  # a restored backup names this node
                return
            await self._grants.in_use.wait()

    async def reconcile(self, name: str) -> float | None:
        """Stop the pods of a lost grant, release an unused one, or take a missing one."""
        # Without the volume's lock, which a hung driver may have.
        users = await self._uses.users(name)
        if users and await self._grants.is_lost(name):
            message = f'Volume "{name}": {LOST}.'
            for uid in users:
                self.fail_pod(uid, TerminationReason("VolumeGrantLost", message, 0.0, [disruption_target(message)]))
            async with self._uses.lock(name):
                if await self._grants.is_lost(name):  # a new pod may have taken it again
                    await self._fence(next(iter(users.values())))
            return RETRY_SECONDS  # a new agent may not have adopted the pods yet
        async with self._uses.lock(name):
            if not await self._uses.users(name):
                await self._grants.release(name)
            elif name not in self._grants.recorded:
                try:
                    await self._grants.take(name)
                except NotGrantedError as error:
                    log.warning("volume_mounted_without_grant", volume=name, error=str(error))
                return RETRY_SECONDS
        return None

    async def _fence(self, use: Use) -> None:
        driver = self._uses.driver(use)
        if isinstance(driver, VolumeFencer):
            staging = self._uses.staging_path(use.name)
            with self._uses.calls.as_before(use.persistent_volume):
                await call_driver(driver.node_fence_volume(use.persistent_volume, staging), MOUNT_SECONDS)

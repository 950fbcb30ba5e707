"""Follows the device drivers while the agent runs, and passes their changes on to the Node."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from windlass import ApiError, Obj
from windlass.aio import wait_event
from windlass.aio.escapes import in_own_task
from windlass.apimachinery.meta import annotations_of, is_terminal
from windlass.apis.resources import NODES
from windlass.boundary.calls import PluginCallError
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.devices import DeviceAccess, DeviceDriver, DeviceWatching
from windlass_hostagent.devices.labels import DeviceLabels
from windlass_hostagent.extensions import ANY_ERROR, Extension
from windlass_hostagent.pods.context import AgentContext
from windlass_kinds.core.v1.nodes.devices import DEVICES_ANNOTATION

POLL_SECONDS = 5.0
RETRY_SECONDS = 30.0
LISTING_PAUSE_SECONDS = 1.0
"""Pods that start together cause one write of the Node, not one each."""
log = get_logger(__name__)


class NodeDevices:
    """The tasks of the node's devices. `on_change` is called when the Node's status is outdated.

    `update_status` is called with the uid of a pod whose status is.
    """

    def __init__(
        self,
        context: AgentContext,
        pods: Callable[[], Sequence[Obj]],
        on_change: Callable[[], None],
        update_status: Callable[[str], None] = lambda _uid: None,
    ) -> None:
        self._update_status = update_status
        self._context = context
        self._pods = pods
        self._on_change = on_change
        self._queried = asyncio.Event()

    def start(self, group: asyncio.TaskGroup) -> None:
        """Start the tasks."""
        context = self._context
        manager = self._context.devices
        access = DeviceAccess(
            client=context.client,
            clock=context.clock,
            pods=lambda: [pod for pod in self._pods() if not is_terminal(pod)],
            devices=lambda: {resource: list(known.values()) for resource, known in manager.inventory.devices.items()},
            assigned=manager.assigned,
            claimed=manager.brokers.claimed,
            update_status=self._update_status,
        )
        manager.brokers.start(group, access)
        for extension in manager.inventory.drivers:
            group.create_task(self._follow(extension), name=f"follow-{extension.name}")
        group.create_task(self._keep_labels(), name="device-labels")
        group.create_task(self._keep_listing(), name="device-listing")

    async def _follow(self, extension: Extension[DeviceDriver]) -> None:
        context = self._context
        inventory = self._context.devices.inventory
        changed = asyncio.Event()
        async with asyncio.TaskGroup() as group:
            watching = group.create_task(_watch(extension, changed))
            while True:
                must_poll = not isinstance(extension.driver, DeviceWatching) or watching.done()
                may_change = extension.name in inventory.failures() or inventory.has_previews(extension.name)
                await wait_event(
                    changed, housekeeping(context.clock), POLL_SECONDS if must_poll or may_change else None
                )
                changed.clear()
                before = inventory.devices
                await context.devices.discover(extension)
                context.count_devices()
                self._queried.set()
                if inventory.devices != before:
                    self._on_change()
                    for uid in context.devices.holders():
                        self._update_status(uid)

    async def _keep_labels(self) -> None:
        context = self._context
        labels = DeviceLabels(context.client, context.node_name, context.data_dir)
        while True:
            self._queried.clear()
            try:
                await labels.update(context.devices.inventory.labels())
            except (ApiError, OSError) as error:
                log.warning("device_labels_not_set", error=str(error))
                await housekeeping(context.clock).sleep(RETRY_SECONDS)
            else:
                await self._queried.wait()

    async def _keep_listing(self) -> None:
        context = self._context
        manager = self._context.devices
        while True:
            manager.changed.clear()
            listing = manager.listing()
            if listing == annotations_of(context.node or {}).get(DEVICES_ANNOTATION):
                await manager.changed.wait()
                continue
            patch = {"metadata": {"annotations": {DEVICES_ANNOTATION: listing}}}
            try:
                context.note_node(await context.client.patch(NODES, context.node_name, patch))
            except (ApiError, OSError) as error:
                log.warning("devices_not_listed", error=str(error))
                await housekeeping(context.clock).sleep(RETRY_SECONDS)
            else:
                await context.clock.sleep(LISTING_PAUSE_SECONDS)
                await manager.changed.wait()


async def _watch(extension: Extension[DeviceDriver], changed: asyncio.Event) -> None:
    if not isinstance(extension.driver, DeviceWatching):
        return
    # After a failure, polling takes over.
    with suppress(PluginCallError), extension.calls.guard("watch_devices", ANY_ERROR):
        await in_own_task(partial(_forward, extension.driver, changed))
    changed.set()


async def _forward(driver: DeviceWatching, changed: asyncio.Event) -> None:
    async for _ in driver.watch_devices():
        changed.set()

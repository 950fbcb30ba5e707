"""Runs the volume broker, and records the drivers that register with it where sidecars and the scheduler look."""

import asyncio
import json
from collections.abc import Collection, Iterable, Mapping

from windlass import ForbiddenError, InvalidError, Obj, VolumeDriverError
from windlass.apimachinery.meta import labels_of
from windlass.apis.resources import NODES
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume import BrokerAccess, NodeVolumeDriver, RegisteredDriver, VolumeBroker
from windlass_hostagent.node.csi_node import edit_csi_node, registered_entry, write_csi_node
from windlass_hostagent.pods.context import AgentContext
from windlass_kinds.rules.volume_attaching import NODE_IDS, node_ids

RESTART_SECONDS = 5.0
log = get_logger(__name__)


async def run_volume_drivers(context: AgentContext, node: Obj, drivers: Collection[NodeVolumeDriver]) -> None:
    """Write the CSINode, and run the broker until cancelled."""
    volumes = context.volumes
    async with asyncio.TaskGroup() as group:
        group.create_task(write_csi_node(context.client, context.clock, node, drivers))
        if volumes is not None and volumes.broker is not None:
            registrations = Registrations(context, node, (name for driver in drivers for name in driver.sources))
            access = BrokerAccess(
                client=context.client,
                clock=context.clock,
                recorder=context.recorder,
                register=registrations.register,
                unregister_except=registrations.unregister_except,
                retry_volumes=volumes.retry_failed,
            )
            await _serve(volumes.broker, access)


async def _serve(broker: VolumeBroker, access: BrokerAccess) -> None:
    while True:
        try:
            await broker.serve(access)
        except Exception:
            log.exception("volume_broker_failed")
        await access.clock.sleep(RESTART_SECONDS)


class Registrations:
    """Maintains the registered drivers' entries in the CSINode, and their labels and annotation on the Node.

    The annotation is written first and removed last, so a new agent learns from it which entries it may remove.
    `taken` are the names that plugins serve.
    """

    def __init__(self, context: AgentContext, node: Obj, taken: Iterable[str]) -> None:
        self._context = context
        self._node = node
        self._taken = set(taken)
        self._names = set(node_ids(node))
        self._lock = asyncio.Lock()

    async def register(self, driver: RegisteredDriver) -> None:
        """See `BrokerAccess`."""
        if driver.name in self._taken:
            raise VolumeDriverError(f"a Windlass plugin on this node already serves the volumes of {driver.name}")
        entry = registered_entry(driver)
        async with self._lock:
            node = await self._context.client.get(NODES, self._context.node_name)
            _check_topology(driver, labels_of(node))
            self._names.add(driver.name)
            try:
                await self._patch_node({**node_ids(node), driver.name: driver.node_id}, dict(driver.topology))
                await edit_csi_node(self._context.client, self._node, lambda known: {**known, driver.name: entry})
            except (ForbiddenError, InvalidError) as error:
                raise VolumeDriverError(f"the API server rejected its node ID or topology: {error}") from error

    async def unregister_except(self, names: Collection[str]) -> None:
        """See `BrokerAccess`. The labels stay, as with the kubelet: volumes and other drivers may depend on them."""
        async with self._lock:
            lost = self._names - set(names)
            if not lost:
                return
            removed = lost - self._taken

            def without_lost(known: Obj) -> Obj:
                return {name: entry for name, entry in known.items() if name not in removed}

            await edit_csi_node(self._context.client, self._node, without_lost)
            known = node_ids(await self._context.client.get(NODES, self._context.node_name))
            await self._patch_node({name: node_id for name, node_id in known.items() if name not in lost}, {})
            self._names -= lost
        log.info("csi_drivers_unregistered", drivers=sorted(lost))

    async def _patch_node(self, ids: Obj, labels: Obj) -> None:
        annotation = json.dumps(ids, separators=(",", ":"), sort_keys=True) if ids else None
        patch = {"metadata": {"annotations": {NODE_IDS: annotation}, "labels": labels}}
        self._context.note_node(await self._context.client.patch(NODES, self._context.node_name, patch))


def _check_topology(driver: RegisteredDriver, labels: Mapping[str, str]) -> None:
    """Reject a topology that would change a label, and so move the node away from existing volumes."""
    for key, value in driver.topology.items():
        if labels.get(key, value) != value:
            raise VolumeDriverError(
                f"detected topology value collision: the driver reports {key}={value}, but the Node has the label "
                f"{key}={labels[key]}; remove that label or configure the driver"
            )

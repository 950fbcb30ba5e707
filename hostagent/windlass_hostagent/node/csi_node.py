"""Maintains the node's CSINode, which lists its persistent volume drivers and their volume limits."""

from collections.abc import Callable, Iterable
from typing import Any

from windlass import AlreadyExistsError, ApiError, Clock, Obj
from windlass.apis.resources import CSINODES
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume import NodeVolumeDriver, RegisteredDriver, VolumeLimiter

RETRY_SECONDS = 5.0
MAX_COUNT = (1 << 31) - 1
"""CSI's volume limit has 64 bits, and the CSINode's 32."""
log = get_logger(__name__)


def desired_drivers(node_name: str, drivers: Iterable[NodeVolumeDriver], known: Iterable[Obj]) -> list[Obj]:
    """Return the entries of a CSINode. Pure.

    `known` has the existing entries. Those of other drivers are kept, and so is a limit that an administrator set for a
    driver that reports none.
    """
    found = _by_name(known)
    for driver in drivers:
        # Sources without a dot, such as `nfs` and `emptyDir`, are not CSI drivers.
        for name in (source for source in driver.sources if "." in source):
            entry: Obj = {**found.get(name, {}), "name": name, "nodeID": node_name}
            if isinstance(driver, VolumeLimiter):
                entry["allocatable"] = {"count": driver.max_volumes_per_node}
            found[name] = entry
    return [found[name] for name in sorted(found)]


def registered_entry(driver: RegisteredDriver) -> Obj:
    """Return the CSINode's entry for a driver that has registered with a broker. Pure."""
    entry: Obj = {"name": driver.name, "nodeID": driver.node_id}
    if driver.topology:
        entry["topologyKeys"] = sorted(driver.topology)
    if driver.max_volumes > 0:
        entry["allocatable"] = {"count": min(driver.max_volumes, MAX_COUNT)}
    return entry


async def write_csi_node(client: Any, clock: Clock, node: Obj, drivers: Iterable[NodeVolumeDriver]) -> None:
    """Write the CSINode with the plugins' drivers, if any, and retry until the API server responds."""
    name = node["metadata"]["name"]
    drivers = list(drivers)
    reported = ""
    while True:
        try:
            await edit_csi_node(client, node, lambda known: _by_name(desired_drivers(name, drivers, known.values())))
        except (ApiError, OSError) as error:
            if str(error) != reported:
                reported = str(error)
                log.warning("csi_node_not_written", error=reported)
            await clock.sleep(RETRY_SECONDS)
        else:
            return


async def edit_csi_node(client: Any, node: Obj, edit: Callable[[dict[str, Obj]], dict[str, Obj]]) -> None:
    """Create or update a Node's CSINode. `edit` maps its entries, by name, to the desired ones. Raises ApiError."""
    name = node["metadata"]["name"]
    uid = node["metadata"]["uid"]
    owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": uid}
    csi_node = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSINode",
        "metadata": {"name": name, "ownerReferences": [owner]},
        "spec": {"drivers": list(edit({}).values())},
    }
    try:
        await client.create(CSINODES, csi_node)
    except AlreadyExistsError:
        existing = await client.get(CSINODES, name)
        known = existing["spec"].get("drivers") or []
        wanted = [entry for _, entry in sorted(edit(_by_name(known)).items())]
        if wanted == known and owner in (existing["metadata"].get("ownerReferences") or ()):
            return
        # If a former Node of this name still owned the CSINode, it would be garbage collected.
        existing = {**existing, "metadata": {**existing["metadata"], "ownerReferences": [owner]}}
        # Only an entry's limit can change. After any other change, it is removed first and then added again.
        kept = [entry for entry in known if _without_limit(entry) in map(_without_limit, wanted)]
        existing = await client.update(CSINODES, {**existing, "spec": {"drivers": kept}})
        await client.update(CSINODES, {**existing, "spec": {"drivers": wanted}})


def _without_limit(entry: Obj) -> Obj:
    return {field: value for field, value in entry.items() if field != "allocatable"}


def _by_name(entries: Iterable[Obj]) -> dict[str, Obj]:
    return {entry["name"]: entry for entry in entries}

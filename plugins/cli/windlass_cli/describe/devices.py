"""The devices of nodes and their holders: those of extended resources, and those of ResourceSlices."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from windlass import ForbiddenError, NotFoundError, Obj, Resource
from windlass.apis.resources import PODS, RESOURCECLAIMS, RESOURCESLICES
from windlass.cli.toolkit.tables import NONE
from windlass.commands import Scope
from windlass_kinds.objects.devices import node_devices

WHOLE = 1000
UNKNOWN = "<unknown>"
MODEL_ATTRIBUTES = ("productName", "model")


class DeviceRow(NamedTuple):
    """The cells of one device. `resource` is an extended resource or a DRA driver, and `allocated` counts units."""

    node: str
    resource: str
    device: str
    model: str
    health: str
    allocated: str
    holders: str


def read_devices(scope: Scope, nodes: Sequence[Obj], *, with_shared: bool = False) -> list[DeviceRow]:
    """Return the devices of nodes, and `with_shared` also those that belong to no single node."""
    own = scope
    scope = scope.within("")
    names = {node["metadata"]["name"] for node in nodes}
    is_one_node = len(names) == 1 and not with_shared
    on_node = f"spec.nodeName={min(names)}" if is_one_node else ""
    has_holders = any(device.holders for node in nodes for device in node_devices(node))
    pods = (_readable(scope, PODS, on_node) or _readable(own, PODS, on_node)) if has_holders else ()
    pod_names = {pod["metadata"]["uid"]: _qualified(pod, pod["metadata"]["name"]) for pod in pods or ()}
    rows = [row for node in nodes for row in _resource_rows(node, pod_names)]
    if slices := _readable(scope, RESOURCESLICES, on_node):
        found = _slice_rows(slices, _readable(scope, RESOURCECLAIMS))
        rows += [row for row in found if row.node in names or (with_shared and row.node == NONE)]
    return sorted(rows, key=lambda row: row.node)


def _readable(scope: Scope, resource: Resource, field_selector: str = "") -> list[Obj] | None:
    """Return objects, or None if they are not served or the user may not list them."""
    try:
        return scope.items(resource, "", field_selector)
    except ForbiddenError, NotFoundError:
        return None


def _qualified(obj: Obj, name: str) -> str:
    return f"{obj['metadata']['namespace']}/{name}"


def _unhealthy(message: str) -> str:
    return f"Unhealthy: {message}" if message else "Unhealthy"


def _resource_rows(node: Obj, pod_names: Mapping[str, str]) -> Iterator[DeviceRow]:
    for device in node_devices(node):
        holders = [
            pod_names.get(uid, uid) + ("" if thousandths == WHOLE else f" ({thousandths / WHOLE:g})")
            for uid, thousandths in device.holders.items()
        ]
        yield DeviceRow(
            node=node["metadata"]["name"],
            resource=device.resource,
            device=device.id,
            model=device.model or NONE,
            health="Healthy" if device.healthy else _unhealthy(device.message),
            allocated=f"{sum(device.holders.values()) / WHOLE:g}",
            holders=", ".join(sorted(holders)) or NONE,
        )


def _key(device: Obj) -> tuple[str, str, str]:
    return device["driver"], device["pool"], device["device"]


def _slice_rows(slices: Sequence[Obj], claims: Sequence[Obj] | None) -> Iterator[DeviceRow]:
    """Yield the devices of each pool's latest generation. Without `claims`, their holders are unknown."""
    uses: defaultdict[tuple[str, str, str], list[tuple[Obj, Obj]]] = defaultdict(list)
    for claim in claims or ():
        allocation = claim.get("status", {}).get("allocation") or {}
        for result in allocation.get("devices", {}).get("results") or ():
            uses[_key(result)].append((claim, result))
    specs = sorted((found["spec"] for found in slices), key=lambda spec: spec["pool"].get("generation", 0))
    latest = {(spec["driver"], spec["pool"]["name"]): spec["pool"].get("generation", 0) for spec in specs}
    for spec in specs:
        driver = spec["driver"]
        pool = spec["pool"]["name"]
        if spec["pool"].get("generation", 0) < latest[driver, pool]:
            continue
        for device in spec.get("devices") or ():
            used = uses[driver, pool, device["name"]]
            is_allocated = any(not result.get("adminAccess") for _, result in used)
            holders = sorted({holder for claim, result in used for holder in _claim_holders(claim, result)})
            row = DeviceRow(
                node=spec.get("nodeName") or NONE,
                resource=driver,
                device=f"{pool}/{device['name']}",
                model=_model(device),
                health=_claimed_health(used),
                allocated=str(int(is_allocated)),
                holders=", ".join(holders) or NONE,
            )
            yield row._replace(allocated=UNKNOWN, holders=UNKNOWN) if claims is None else row


def _model(device: Obj) -> str:
    attributes = {name.rpartition("/")[2]: value for name, value in (device.get("attributes") or {}).items()}
    return next(filter(None, (attributes.get(name, {}).get("string") for name in MODEL_ATTRIBUTES)), NONE)


def _claim_holders(claim: Obj, result: Obj) -> list[str]:
    names = [_qualified(claim, consumer["name"]) for consumer in claim["status"].get("reservedFor") or ()]
    suffix = " (admin access)" if result.get("adminAccess") else ""
    return [name + suffix for name in names or [f"claim {_qualified(claim, claim['metadata']['name'])}"]]


def _claimed_health(uses: Sequence[tuple[Obj, Obj]]) -> str:
    """Return the condition Ready that a driver may set in a claim. A ResourceSlice has no health."""
    for claim, result in uses:
        statuses = [status for status in claim["status"].get("devices") or () if _key(status) == _key(result)]
        for condition in (condition for status in statuses for condition in status.get("conditions") or ()):
            if condition["type"] == "Ready" and condition["status"] != "Unknown":
                return "Healthy" if condition["status"] == "True" else _unhealthy(condition.get("message", ""))
    return UNKNOWN

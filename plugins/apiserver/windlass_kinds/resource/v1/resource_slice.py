"""ResourceSlices."""

from collections.abc import Mapping

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, immutable, invalid, required, too_many
from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import RESOURCESLICES
from windlass.clock import SystemClock, rfc3339
from windlass.errors import FieldError
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.core.v1.placement.validation import validate_node_selector
from windlass_kinds.resource.v1.device import CounterSet, Device, drop_gated_fields, validate_device
from windlass_kinds.resource.v1.device_names import driver_name, pool_name

MAX_DEVICES = 128
MAX_DEVICES_WITH_TAINTS_OR_COUNTERS = 64
MAX_COUNTER_SETS = 8
NODE_FIELDS = ("nodeName", "nodeSelector", "allNodes")


class ResourcePool(ObjectSchema):
    """The pool that a slice is a part of."""

    generation = Int("Version of the pool. Only slices with the highest one count.", required=True, bits=64, minimum=0)
    name = Str("Name of the pool, often that of a node. Immutable.", required=True, checks=(pool_name,), immutable=True)
    resource_slice_count = Int("Number of slices in this version of the pool.", required=True, bits=64, minimum=1)


class ResourceSliceSpec(ObjectSchema):
    """The devices of a slice, and the nodes that can use them."""

    all_nodes = Bool("Whether every node can use the devices.")
    devices = ListOf("The devices.", Device, max_items=MAX_DEVICES)
    driver = Str("Name of the devices' driver. Immutable.", required=True, checks=(driver_name,), immutable=True)
    node_name = Str("The node that has the devices. Immutable.", min_length=1, checks=(checks.dns_subdomain,))
    node_selector = Nested("Nodes that can use the devices. It has exactly one term.", NodeSelector)
    per_device_node_selection = Bool("Whether each device names its own nodes.")
    pool = Nested("The pool that the devices belong to.", ResourcePool, required=True)
    shared_counters = ListOf("Resources that several of the devices draw on.", CounterSet, max_items=MAX_COUNTER_SETS)


class ResourceSlice(ApiObject):
    """Devices that a driver publishes for ResourceClaims."""

    spec = Nested("The published devices.", ResourceSliceSpec, required=True)


class ResourceSliceStrategy(Strategy):
    """Behaviour of resource slices."""

    accepts_namespace_selector = False
    delete_returns_object = True
    has_generation = True
    columns = (
        Column("Node", lambda obj, _now: obj["spec"].get("nodeName", ""), description="The node that has the devices."),
        Column("Driver", lambda obj, _now: obj["spec"].get("driver", ""), description="Name of the driver."),
        Column("Pool", lambda obj, _now: obj["spec"].get("pool", {}).get("name", ""), description="Name of the pool."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Date the taints, because `tolerationSeconds` count from then."""
        for device in obj["spec"].get("devices") or ():
            for capacity in (device.get("capacity") or {}).values():
                if "requestPolicy" in capacity:
                    capacity["requestPolicy"].setdefault("default", None)  # kube-apiserver never omits it
            for taint in device.get("taints") or ():
                if not taint.get("timeAdded"):
                    taint["timeAdded"] = rfc3339(SystemClock().now())

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about capital letters in the driver's name."""
        driver = obj["spec"]["driver"]
        if driver == driver.lower():
            return []
        return [f'spec.driver: driver names should be lowercase; "{driver}" contains uppercase characters']

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the devices' alpha fields."""
        warnings = []
        for index, device in enumerate(new["spec"].get("devices") or ()):
            warnings += drop_gated_fields(device, f"spec.devices[{index}]")
        if warnings and old is not None:  # Kubernetes counts the generation before it drops them
            new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1
        return warnings

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the choice of nodes, the counters and the devices."""
        spec = obj["spec"]
        found = _validate_nodes(spec, (*NODE_FIELDS, "perDeviceNodeSelection"), "spec")
        terms = spec.get("nodeSelector", {}).get("nodeSelectorTerms") or ()
        if len(terms) > 1:
            found.append(
                invalid("spec.nodeSelector.nodeSelectorTerms", terms, "must have exactly one node selector term")
            )
        if "sharedCounters" in spec and "devices" in spec:
            found.append(invalid("spec", "", "put `sharedCounters` and `devices` into separate slices of the pool"))
        found += duplicates("spec.sharedCounters", (item["name"] for item in spec.get("sharedCounters") or ()))
        return found + _validate_devices(spec)

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a node that is added, changed or removed."""
        return immutable("spec.nodeName", new["spec"].get("nodeName"), old["spec"].get("nodeName"))

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Select by node and by driver."""
        spec = obj.get("spec") or {}
        return {f"spec.{field}": str(spec.get(field, "")) for field in ("nodeName", "driver")}


def _validate_devices(spec: Obj) -> list[FieldError]:
    devices = spec.get("devices") or ()
    has_lower_limit = any("taints" in device or "consumesCounters" in device for device in devices)
    if has_lower_limit and len(devices) > MAX_DEVICES_WITH_TAINTS_OR_COUNTERS:
        return [too_many("spec.devices", len(devices), MAX_DEVICES_WITH_TAINTS_OR_COUNTERS)]
    found = duplicates("spec.devices", (device["name"] for device in devices))
    for index, device in enumerate(devices):
        path = f"spec.devices[{index}]"
        found += validate_device(device, path)
        if spec.get("perDeviceNodeSelection"):
            found += _validate_nodes(device, NODE_FIELDS, path)
        elif any(field in device for field in NODE_FIELDS):
            found.append(invalid(path, device["name"], "may select nodes only with `spec.perDeviceNodeSelection`"))
    return found


def _validate_nodes(holder: Obj, fields: tuple[str, ...], path: str) -> list[FieldError]:
    """Check that a slice or a device selects its nodes with exactly one of these fields."""
    present = [field for field in fields if field in holder]
    for field in present:
        if holder[field] is False:
            return [invalid(f"{path}.{field}", False, "must be either unset or set to true")]
    if len(present) != 1:
        return [required(path, f"exactly one of `{'`, `'.join(fields)}` is required")]
    if "nodeSelector" in holder:
        return validate_node_selector(holder["nodeSelector"], f"{path}.nodeSelector")
    return []


KINDS = (builtin_kind(RESOURCESLICES, ResourceSlice, ResourceSliceStrategy()),)

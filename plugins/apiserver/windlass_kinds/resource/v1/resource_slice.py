"""ResourceSlices."""

from collections.abc import Mapping

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, immutable, invalid, required
from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import RESOURCESLICES
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import GATED, drop_fields
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.core.v1.placement.validation import validate_node_selector
from windlass_kinds.resource.v1.device import CounterSet, Device, drop_gated_fields, validate_device
from windlass_kinds.resource.v1.device_names import driver_name, pool_name

MAX_DEVICES = 128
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
    per_device_node_selection = Bool(f"Whether each device names its own nodes. {GATED}")
    pool = Nested("The pool that the devices belong to.", ResourcePool, required=True)
    shared_counters = ListOf(f"Resources that several of the devices draw on. {GATED}", CounterSet)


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

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the fields for tainted, partitioned and shared devices."""
        warnings = drop_fields(new["spec"], "spec", "perDeviceNodeSelection", "sharedCounters")
        for index, device in enumerate(new["spec"].get("devices") or ()):
            warnings += drop_gated_fields(device, f"spec.devices[{index}]")
        if warnings and old is not None:  # Kubernetes counts the generation before it drops them
            new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1
        return warnings

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the choice of nodes and the devices."""
        devices = obj["spec"].get("devices") or ()
        found = _validate_nodes(obj["spec"]) + duplicates("spec.devices", (one["name"] for one in devices), "name")
        for index, device in enumerate(devices):
            found += validate_device(device, f"spec.devices[{index}]")
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a node that is added, changed or removed."""
        return immutable("spec.nodeName", new["spec"].get("nodeName"), old["spec"].get("nodeName"))

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Select by node and by driver."""
        spec = obj.get("spec") or {}
        return {f"spec.{field}": str(spec.get(field, "")) for field in ("nodeName", "driver")}


def _validate_nodes(spec: Obj) -> list[FieldError]:
    if spec.get("allNodes") is False:
        return [invalid("spec.allNodes", False, "must be either unset or set to true")]
    if sum(field in spec for field in NODE_FIELDS) != 1:
        return [required("spec", "exactly one of `nodeName`, `nodeSelector` or `allNodes` is required")]
    if "nodeSelector" not in spec:
        return []
    if len(terms := spec["nodeSelector"].get("nodeSelectorTerms") or ()) > 1:
        return [invalid("spec.nodeSelector.nodeSelectorTerms", terms, "must have exactly one node selector term")]
    return validate_node_selector(spec["nodeSelector"], "spec.nodeSelector")


KINDS = (builtin_kind(RESOURCESLICES, ResourceSlice, ResourceSliceStrategy()),)

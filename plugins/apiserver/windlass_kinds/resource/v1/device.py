"""A device, as a driver publishes it in a ResourceSlice."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import invalid, required
from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import GATED, drop_fields
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.resource.v1.device_names import attribute_name

MAX_PROPERTIES = 32
MAX_VALUE_BYTES = 64
_NUMBER = "(0|[1-9][0-9]*)"
_PRERELEASE = f"({_NUMBER}|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*)"
_BUILD = "[0-9a-zA-Z-]+"
SEMANTIC_VERSION = rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(-{_PRERELEASE}(\.{_PRERELEASE})*)?(\+{_BUILD}(\.{_BUILD})*)?"
GATED_FIELDS = (
    "allNodes", "allowMultipleAllocations", "bindingConditions", "bindingFailureConditions", "bindsToNode",
    "consumesCounters", "nodeName", "nodeSelector", "taints",
)  # fmt: skip


def _has_one_value(attribute: Mapping[str, Any], path: str) -> list[FieldError]:
    return [] if len(attribute) == 1 else [required(path, "exactly one value must be specified")]


class DeviceAttribute(ObjectSchema):
    """The value of an attribute. Exactly one field is set."""

    object_checks = (_has_one_value,)

    bool_ = Bool("A boolean.")
    int_ = Int("An integer.", bits=64)
    string = Str("A text of at most 64 bytes.", checks=(checks.max_bytes(MAX_VALUE_BYTES),))
    version = Str("A semantic version.", pattern=SEMANTIC_VERSION, min_length=1, max_length=MAX_VALUE_BYTES)


class CapacityRequestPolicyRange(ObjectSchema):
    """A range of amounts that can be requested."""

    max = Quantity("Largest amount.")
    min = Quantity("Smallest amount.", required=True)
    step = Quantity("Distance between two valid amounts.")


class CapacityRequestPolicy(ObjectSchema):
    """The amounts of a shared device's capacity that can be requested."""

    default = Quantity("Amount for a request that gives none.")
    valid_range = Nested("The valid amounts as a range.", CapacityRequestPolicyRange)
    valid_values = ListOf("The valid amounts as a list, in ascending order.", Quantity("An amount."))


class DeviceCapacity(ObjectSchema):
    """How much of a resource, such as memory, a device has."""

    request_policy = Nested(f"The shares that can be requested. {GATED}", CapacityRequestPolicy)
    value = Quantity("The total amount.", required=True, allow_empty=True)


class Counter(ObjectSchema):
    """An amount of a resource that several devices draw on."""

    value = Quantity("The amount.", required=True, allow_empty=True)


class CounterSet(ObjectSchema):
    """Resources that the partitions of one physical device share."""

    counters = MapOf("The available amounts by name.", Counter, required=True)
    name = Str("Name of the set.", required=True)


class DeviceCounterConsumption(ObjectSchema):
    """What a device takes from a counter set when it is allocated."""

    counter_set = Str("Name of the counter set.", required=True)
    counters = MapOf("The consumed amounts by name.", Counter, required=True)


class DeviceTaint(ObjectSchema):
    """Keeps claims that do not tolerate it away from a device."""

    effect = Str("NoSchedule, or NoExecute to also evict pods.", required=True, enum=("NoExecute", "NoSchedule"))
    key = Str("Key of the taint.", required=True)
    time_added = Time("Time when the taint was added.")
    value = Str("Value of the taint.")


class Device(ObjectSchema):
    """One device, with the properties by which claims select it."""

    all_nodes = Bool(f"Whether every node can use the device. {GATED}")
    allow_multiple_allocations = Bool(f"Whether several requests can share the device. {GATED}")
    attributes = MapOf("Properties of the device by name.", DeviceAttribute, key_checks=(attribute_name,))
    binding_conditions = ListOf(
        f"Conditions that must be true before a pod is bound. {GATED}", Str("A condition type.")
    )
    binding_failure_conditions = ListOf(
        f"Conditions that cancel the binding of a pod. {GATED}", Str("A condition type.")
    )
    binds_to_node = Bool(f"Whether an allocation is limited to the node that was chosen for it. {GATED}")
    capacity = MapOf("Resources of the device by name.", DeviceCapacity, key_checks=(attribute_name,))
    consumes_counters = ListOf(f"What the device takes from shared counters. {GATED}", DeviceCounterConsumption)
    name = Str("Name of the device, unique in its pool.", required=True, checks=(checks.dns_label,))
    node_name = Str(f"The node that has the device. {GATED}")
    node_selector = Nested(f"Nodes that can use the device. {GATED}", NodeSelector)
    taints = ListOf(f"Taints of the device. {GATED}", DeviceTaint)


def drop_gated_fields(device: Obj, path: str) -> list[str]:
    """Drop the fields for tainted, partitioned and shared devices, and return the warnings."""
    warnings = drop_fields(device, path, *GATED_FIELDS)
    for name, capacity in (device.get("capacity") or {}).items():
        warnings += drop_fields(capacity, f"{path}.capacity[{name}]", "requestPolicy")
    return warnings


def validate_device(device: Obj, path: str) -> list[FieldError]:
    """Check the number of a device's properties."""
    count = len(device.get("attributes") or ()) + len(device.get("capacity") or ())
    message = f"the total number of attributes and capacities must not exceed {MAX_PROPERTIES}"
    return [invalid(path, count, message)] if count > MAX_PROPERTIES else []

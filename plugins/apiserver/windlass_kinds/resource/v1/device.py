"""A device, as a driver publishes it in a ResourceSlice."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, required, too_many
from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.core.v1.gated_fields import GATED, drop_fields
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.resource.v1.binding_conditions import condition_types, validate_binding_conditions
from windlass_kinds.resource.v1.device_names import attribute_name
from windlass_kinds.resource.v1.request_policy import validate_request_policy

MAX_PROPERTIES = 32
MAX_VALUE_BYTES = 64
MAX_TAINTS = 16
MAX_COUNTERS = 32
MAX_CONSUMED_SETS = 2
MAX_VALID_VALUES = 10
_NUMBER = "(0|[1-9][0-9]*)"
_PRERELEASE = f"({_NUMBER}|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*)"
_BUILD = "[0-9a-zA-Z-]+"
SEMANTIC_VERSION = rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(-{_PRERELEASE}(\.{_PRERELEASE})*)?(\+{_BUILD}(\.{_BUILD})*)?"


class DeviceAttribute(ObjectSchema):
    """The value of an attribute. Exactly one field is set."""

    bool_ = Bool("A boolean.")
    bools = ListOf(f"Several booleans. {GATED}", Bool("A boolean."))
    int_ = Int("An integer.", bits=64)
    ints = ListOf(f"Several integers. {GATED}", Int("An integer.", bits=64))
    string = Str("A text of at most 64 bytes.", checks=(checks.max_bytes(MAX_VALUE_BYTES),))
    strings = ListOf(f"Several texts. {GATED}", Str("A text."))
    version = Str("A semantic version.", pattern=SEMANTIC_VERSION, min_length=1, max_length=MAX_VALUE_BYTES)
    versions = ListOf(f"Several semantic versions. {GATED}", Str("A version."))


class CapacityRequestPolicyRange(ObjectSchema):
    """A range of amounts that can be requested."""

    max = Quantity("Largest amount.")
    min = Quantity("Smallest amount.", required=True)
    step = Quantity("Distance between two valid amounts.")


class CapacityRequestPolicy(ObjectSchema):
    """The amounts of a shared device's capacity that can be requested."""

    default = Quantity("Amount for a request that gives none.")
    valid_range = Nested("The valid amounts as a range.", CapacityRequestPolicyRange)
    valid_values = ListOf(
        "The valid amounts as a list, in ascending order.", Quantity("An amount."), max_items=MAX_VALID_VALUES
    )


class DeviceCapacity(ObjectSchema):
    """How much of a resource, such as memory, a device has."""

    request_policy = Nested("The shares that can be requested.", CapacityRequestPolicy)
    value = Quantity("The total amount.", required=True, allow_empty=True)


class Counter(ObjectSchema):
    """An amount of a resource that several devices draw on."""

    value = Quantity("The amount.", required=True, allow_empty=True)


def _check_counters(counters: Mapping[str, Any], path: str) -> list[FieldError]:
    if not counters:
        return [required(path)]
    if "" in counters:
        return [invalid(path, "", "a counter must have a name")]
    return [too_many(path, len(counters), MAX_COUNTERS)] if len(counters) > MAX_COUNTERS else []


def _counters(description: str) -> MapOf:
    return MapOf(description, Counter, required=True, key_checks=(checks.dns_label,), checks=(_check_counters,))


class CounterSet(ObjectSchema):
    """Resources that the partitions of one physical device share."""

    counters = _counters("The available amounts by name.")
    name = Str("Name of the set.", required=True, checks=(checks.dns_label,))


class DeviceCounterConsumption(ObjectSchema):
    """What a device takes from a counter set when it is allocated."""

    counter_set = Str("Name of the counter set.", required=True, checks=(checks.dns_label,))
    counters = _counters("The consumed amounts by name.")


class DeviceTaint(ObjectSchema):
    """Keeps claims that do not tolerate it away from a device."""

    effect = Str(
        "NoSchedule, NoExecute to also evict pods, or None to only inform.",
        required=True,
        enum=("NoExecute", "NoSchedule", "None"),
    )
    key = Str("Key of the taint.", required=True, checks=(checks.label_key,))
    time_added = Time("Time when the taint was added. Defaults to that of the write.")
    value = Str("Value of the taint.", checks=(checks.label_value,))


class NodeAllocatableResourceMapping(ObjectSchema):
    """How much of a node's own resource, such as CPU, an allocated device stands for."""

    allocation_multiplier = Quantity("Amount for each device, or for each unit of the capacity.")
    capacity_key = Str("The capacity whose consumption counts.")


class Device(ObjectSchema):
    """One device, with the properties by which claims select it."""

    all_nodes = Bool("Whether every node can use the device.")
    allow_multiple_allocations = Bool("Whether several requests can share the device.")
    attributes = MapOf("Properties of the device by name.", DeviceAttribute, key_checks=(attribute_name,))
    binding_conditions = condition_types("Conditions that must be true before a pod is bound.")
    binding_failure_conditions = condition_types("Conditions that cancel the binding of a pod.")
    binds_to_node = Bool("Whether an allocation is limited to the node that was chosen for it.")
    capacity = MapOf("Resources of the device by name.", DeviceCapacity, key_checks=(attribute_name,))
    consumes_counters = ListOf(
        "What the device takes from shared counters.", DeviceCounterConsumption, max_items=MAX_CONSUMED_SETS
    )
    name = Str("Name of the device, unique in its pool.", required=True, checks=(checks.dns_label,))
    node_allocatable_resource_mappings = MapOf(
        f"The node's resources that the device uses. {GATED}", NodeAllocatableResourceMapping
    )
    node_name = Str("The node that has the device.", min_length=1, checks=(checks.dns_subdomain,))
    node_selector = Nested("Nodes that can use the device.", NodeSelector)
    taints = ListOf("Taints of the device.", DeviceTaint, max_items=MAX_TAINTS)


def drop_gated_fields(device: Obj, path: str) -> list[str]:
    """Drop lists of values and the mappings to a node's resources, and return the warnings."""
    warnings = drop_fields(device, path, "nodeAllocatableResourceMappings")
    for name, attribute in (device.get("attributes") or {}).items():
        warnings += drop_fields(attribute, f"{path}.attributes[{name}]", "bools", "ints", "strings", "versions")
    return warnings


def validate_device(device: Obj, path: str) -> list[FieldError]:
    """Check a device, except for its choice of nodes."""
    found = validate_binding_conditions(device, path)
    found += duplicates(f"{path}.consumesCounters", (item["counterSet"] for item in device.get("consumesCounters", ())))
    for name, attribute in (device.get("attributes") or {}).items():
        if len(attribute) != 1:  # not a check of the schema, which would count the fields that are dropped
            found.append(required(f"{path}.attributes[{name}]", "exactly one value must be specified"))
    for name, capacity in (device.get("capacity") or {}).items():
        if "requestPolicy" not in capacity:
            continue
        place = f"{path}.capacity[{name}].requestPolicy"
        if device.get("allowMultipleAllocations"):
            found += validate_request_policy(capacity["requestPolicy"], capacity.get("value", "0"), place)
        else:
            found.append(forbidden(place, "requires `allowMultipleAllocations: true`"))
    count = len(device.get("attributes") or ()) + len(device.get("capacity") or ())
    if count > MAX_PROPERTIES:
        message = f"the total number of attributes and capacities must not exceed {MAX_PROPERTIES}"
        found.append(invalid(path, count, message))
    return found

"""The status of a ResourceClaim: the devices that are allocated for it, and who uses them."""

import ipaddress
from collections.abc import Collection

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import duplicates, forbidden, immutable, invalid, invalid_each
from windlass.apimachinery.schema import (
    AnyValue,
    Bool,
    ListOf,
    MapOf,
    MergedList,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Time,
)
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import Condition
from windlass.errors import FieldError
from windlass_kinds.core.v1.placement.affinity import NodeSelector
from windlass_kinds.core.v1.placement.validation import validate_node_selector
from windlass_kinds.resource.v1.binding_conditions import condition_types, validate_binding_conditions
from windlass_kinds.resource.v1.configuration import MAX_CONFIGURATIONS, DeviceConfiguration, opaque_object
from windlass_kinds.resource.v1.device_names import driver_name, pool_name
from windlass_kinds.resource.v1.requests import (
    NO_SUCH_REQUEST,
    DeviceToleration,
    request_references,
    validate_references,
)

MAX_RESULTS = 32
MAX_CONSUMERS = 256
MAX_CONDITIONS = 8
MAX_ADDRESSES = 16
UUID = "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"


def _interface_address(text: str, path: str) -> list[FieldError]:
    if not names.validate_cidr(text) and str(ipaddress.ip_interface(text)) == text:
        return []
    return [invalid(path, text, "must be an address with a prefix length, in canonical form (e.g. 10.9.8.7/24)")]


class DeviceReference(ObjectSchema):
    """The fields that identify a device."""

    device = Str("Name of the device in its pool.", required=True, checks=(checks.dns_label,))
    driver = Str("Name of the device's driver.", required=True, checks=(driver_name,))
    pool = Str("Name of the device's pool.", required=True, checks=(pool_name,))
    share_id = Str(
        "Identifies one share of a device that is allocated several times.",
        data_key="shareID",
        pattern=UUID,
        min_length=1,
    )


class DeviceRequestAllocationResult(DeviceReference):
    """A device that is allocated for a request."""

    admin_access = Bool("Whether the device is allocated for monitoring or maintenance.")
    binding_conditions = condition_types("Conditions that must be true before the pod is bound.")
    binding_failure_conditions = condition_types("Conditions that cancel the binding of the pod.")
    consumed_capacity = MapOf("The share of the device's capacity that is allocated.", Quantity("An amount."))
    request = Str("The request that the device is for, as `request` or `request/subrequest`.", required=True)
    tolerations = ListOf("The request's tolerations at the time of the allocation.", DeviceToleration)


class DeviceAllocationConfiguration(DeviceConfiguration):
    """Driver parameters that were copied from a class or from the claim."""

    requests = request_references("the configuration")
    source = Str("Origin of the parameters: FromClass or FromClaim.", required=True, enum=("FromClaim", "FromClass"))


class DeviceAllocationResult(ObjectSchema):
    """The allocated devices and their configuration."""

    config = ListOf(
        "Driver parameters of the classes and the claim.",
        DeviceAllocationConfiguration,
        max_items=2 * MAX_CONFIGURATIONS,
    )
    results = ListOf("The allocated devices.", DeviceRequestAllocationResult, max_items=MAX_RESULTS)


class AllocationResult(ObjectSchema):
    """What was allocated for a claim."""

    allocation_timestamp = Time("Time of the allocation.")
    devices = Nested("The allocated devices.", DeviceAllocationResult)
    node_selector = Nested("Nodes that can use the devices. If unset, all can.", NodeSelector)


class NetworkDeviceData(ObjectSchema):
    """The interface of an allocated network device."""

    hardware_address = Str("Hardware address, such as a MAC address.", checks=(checks.max_bytes(128),))
    interface_name = Str("Name of the interface.", checks=(checks.max_bytes(256),))
    ips = ListOf(
        "Addresses of the interface, with their prefix lengths.",
        Str("An address.", checks=(_interface_address,)),
        max_items=MAX_ADDRESSES,
        checks=(lambda ips, path: duplicates(path, ips),),
    )


class AllocatedDeviceStatus(DeviceReference):
    """What a driver reports about an allocated device."""

    conditions = ListOf(
        "State of the device.", Condition, list_type="map", list_map_keys=("type",), max_items=MAX_CONDITIONS
    )
    data = AnyValue("Any JSON object of at most 10 KiB.", checks=(opaque_object,))
    network_data = Nested("Details of a network device.", NetworkDeviceData)


class ResourceClaimConsumerReference(ObjectSchema):
    """An object in the claim's namespace that uses the claim, usually a pod."""

    api_group = Str("API group of the object. Empty for the core group.")
    name = Str("Name of the object.", required=True)
    resource = Str("Resource of the object, such as `pods`.", required=True)
    uid = Str("UID of the object.", required=True)


class ResourceClaimStatus(ObjectSchema):
    """The allocation of a claim, and its users."""

    allocation = Nested("Set when devices have been allocated.", AllocationResult)
    devices = ListOf(
        "What the drivers report about the allocated devices.",
        AllocatedDeviceStatus,
        list_type="map",
        list_map_keys=("driver", "device", "pool", "shareID"),
    )
    reserved_for = MergedList(
        "Objects that may use the devices.", ResourceClaimConsumerReference, "uid", max_items=MAX_CONSUMERS
    )


def _results(status: Obj) -> list[Obj]:
    return ((status.get("allocation") or {}).get("devices") or {}).get("results") or []


def _identity(device: Obj) -> str:
    return "/".join(device[field] for field in ("driver", "pool", "device", "shareID") if field in device)


def prune_status(status: Obj, old: Obj) -> None:
    """Drop the reports about devices that this write deallocates."""
    deallocated = set(map(_identity, _results(old))) - set(map(_identity, _results(status)))
    if kept := [device for device in status.pop("devices", ()) if _identity(device) not in deallocated]:
        status["devices"] = kept


def validate_claim_status(status: Obj, requests: Collection[str]) -> list[FieldError]:
    """Check a status. `requests` are the names of the claim's requests."""
    consumers = status.get("reservedFor") or ()
    reported = status.get("devices") or ()
    found = duplicates("status.reservedFor", (consumer["uid"] for consumer in consumers), "uid")
    found += duplicates("status.devices", map(_identity, reported))
    if "allocation" in status:
        found += _validate_allocation(status["allocation"], requests, "status.allocation")
    elif consumers:
        found.append(forbidden("status.reservedFor", "may not be specified when `allocation` is not set"))
    allocated = set(map(_identity, _results(status)))
    for index, device in enumerate(reported):
        path = f"status.devices[{index}]"
        if _identity(device) not in allocated:
            found.append(invalid(path, _identity(device), "must be an allocated device in the claim"))
        types = [condition["type"] for condition in device.get("conditions") or ()]
        found += duplicates(f"{path}.conditions", types, "type")
        for number, name in enumerate(types):
            found += invalid_each(f"{path}.conditions[{number}].type", name, names.validate_qualified_name(name))
    return found


def _validate_allocation(allocation: Obj, requests: Collection[str], path: str) -> list[FieldError]:
    devices = allocation["devices"]
    found = [
        invalid(f"{path}.devices.results[{index}].request", result["request"], NO_SUCH_REQUEST)
        for index, result in enumerate(devices.get("results") or ())
        if result["request"] not in requests
    ]
    for index, result in enumerate(devices.get("results") or ()):
        found += validate_binding_conditions(result, f"{path}.devices.results[{index}]")
    for index, configuration in enumerate(devices.get("config") or ()):
        found += validate_references(configuration, requests, f"{path}.devices.config[{index}]")
    if "nodeSelector" in allocation:
        found += validate_node_selector(allocation["nodeSelector"], f"{path}.nodeSelector")
    return found


def validate_status_change(new: Obj, old: Obj) -> list[FieldError]:
    """Reject a change of an allocation, and new users of a claim that is being deleted."""
    status = new.get("status") or {}
    before = old.get("status") or {}
    found = []
    if "allocation" in status and "allocation" in before:
        found += immutable("status.allocation", status["allocation"], before["allocation"])
    is_added = any(consumer not in before.get("reservedFor", ()) for consumer in status.get("reservedFor", ()))
    if is_added and old["metadata"].get("deletionTimestamp"):
        found.append(forbidden("status.reservedFor", "new entries may not be added while `deletionTimestamp` is set"))
    return found

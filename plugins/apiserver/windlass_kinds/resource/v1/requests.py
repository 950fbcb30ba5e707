"""The spec of a ResourceClaim: the devices that it requests."""

from collections.abc import Collection, Iterator

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, invalid, required
from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Quantity, Str
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.resource.v1.configuration import MAX_CONFIGURATIONS, DeviceConfiguration
from windlass_kinds.resource.v1.device_names import qualified_attribute_name
from windlass_kinds.resource.v1.selectors import MAX_SELECTORS, DeviceSelector, validate_selectors

MAX_REQUESTS = 32
MAX_CONSTRAINTS = 32
MAX_ALTERNATIVES = 8
EXACT_COUNT = "ExactCount"
NO_SUCH_REQUEST = (
    "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'"
)


def request_references(what: str) -> ListOf:
    """Declare a list of references to a claim's requests."""
    description = f"Requests that {what} applies to, as `request` or `request/subrequest`. If empty, all of them."
    return ListOf(description, Str("Name of a request."), max_items=MAX_REQUESTS)


class CapacityRequirements(ObjectSchema):
    """The share of a device's capacity that a request needs."""

    requests = MapOf("Amounts by the name of the capacity.", Quantity("An amount."))


class DeviceToleration(ObjectSchema):
    """Allows a request to use devices that have a matching taint."""

    effect = Str("Effect of the taint. If empty, any effect matches.", enum=("NoExecute", "NoSchedule", "None"))
    key = Str("Key of the taint. If empty, any key matches.", checks=(checks.label_key,))
    operator = Str("Equal compares the value. Exists accepts any.", default="Equal", enum=("Equal", "Exists"))
    toleration_seconds = Int("How long a NoExecute taint is tolerated. If unset, forever.", bits=64)
    value = Str("Value of the taint, for the operator Equal.", checks=(checks.label_value,))


class DeviceDemand(ObjectSchema):
    """The fields that a request and its alternatives share."""

    allocation_mode = Str(
        "ExactCount requests `count` devices. All requests every matching device of a pool.",
        default=EXACT_COUNT,
        enum=("All", EXACT_COUNT),
    )
    capacity = Nested("The share of each device that is needed.", CapacityRequirements)
    count = Int("Number of devices, for the mode ExactCount. Defaults to 1.", bits=64, minimum=0)
    device_class_name = Str("DeviceClass of the devices.", required=True, checks=(checks.dns_subdomain,))
    selectors = ListOf("Conditions on the devices, beyond those of the class.", DeviceSelector, max_items=MAX_SELECTORS)
    tolerations = ListOf("Taints that the devices may have.", DeviceToleration)


class ExactDeviceRequest(DeviceDemand):
    """A request for devices of one class."""

    admin_access = Bool("Whether the devices are claimed for monitoring or maintenance, even while they are in use.")


class DeviceSubRequest(DeviceDemand):
    """One of the alternatives that can satisfy a request."""

    name = Str("Name of the alternative, unique in its request.", required=True, checks=(checks.dns_label,))


class DeviceRequest(ObjectSchema):
    """A named request for devices. It has either `exactly` or `firstAvailable`."""

    exactly = Nested("The devices that are needed.", ExactDeviceRequest)
    first_available = ListOf("Alternatives, in order of preference.", DeviceSubRequest, max_items=MAX_ALTERNATIVES)
    name = Str("Name by which containers and constraints refer to it.", required=True, checks=(checks.dns_label,))


class DeviceConstraint(ObjectSchema):
    """A condition across the devices that are allocated for a claim."""

    distinct_attribute = Str("Attribute in which the devices must all differ.")
    match_attribute = Str("Attribute, with its domain, in which the devices must all agree.")
    requests = request_references("the constraint")


class DeviceClaimConfiguration(DeviceConfiguration):
    """Driver parameters for some of a claim's requests."""

    requests = request_references("the configuration")


class DeviceClaim(ObjectSchema):
    """The devices that a claim needs."""

    config = ListOf("Driver parameters for the devices.", DeviceClaimConfiguration, max_items=MAX_CONFIGURATIONS)
    constraints = ListOf("Conditions across the devices.", DeviceConstraint, max_items=MAX_CONSTRAINTS)
    requests = ListOf("Requests that must all be satisfied.", DeviceRequest, max_items=MAX_REQUESTS)


class ResourceClaimSpec(ObjectSchema):
    """What a claim requests."""

    devices = Nested("The requested devices.", DeviceClaim)


def _items(devices: Obj, field: str, path: str) -> Iterator[tuple[str, Obj]]:
    return ((f"{path}.{field}[{index}]", item) for index, item in enumerate(devices.get(field) or ()))


def _demands(devices: Obj, path: str) -> Iterator[tuple[str, Obj]]:
    """Yield the path and the value of each `exactly`, and of each alternative."""
    for place, request in _items(devices, "requests", path):
        if "exactly" in request:
            yield f"{place}.exactly", request["exactly"]
        yield from _items(request, "firstAvailable", place)


def default_counts(devices: Obj) -> None:
    """Request one device where no count is given."""
    for _, demand in _demands(devices, ""):
        if demand["allocationMode"] == EXACT_COUNT:
            demand.setdefault("count", 1)


def request_names(devices: Obj) -> set[str]:
    """Return the names by which a claim's requests and their alternatives can be referred to."""
    requests = devices.get("requests") or ()
    alternatives = (
        f"{request['name']}/{other['name']}" for request in requests for other in request.get("firstAvailable") or ()
    )
    return {*(request["name"] for request in requests), *alternatives}


def validate_references(holder: Obj, known: Collection[str], path: str) -> list[FieldError]:
    """Check that the `requests` of a constraint or a configuration exist, and that none is repeated."""
    listed = holder.get("requests") or ()
    unknown = [(index, name) for index, name in enumerate(listed) if name not in known]
    found = [invalid(f"{path}.requests[{index}]", name, NO_SUCH_REQUEST) for index, name in unknown]
    return found + duplicates(f"{path}.requests", listed)


def validate_devices(devices: Obj, path: str) -> list[FieldError]:
    """Check a DeviceClaim."""
    found = duplicates(f"{path}.requests", (request["name"] for request in devices.get("requests") or ()), "name")
    for place, request in _items(devices, "requests", path):
        found += _validate_request(request, place)
    for place, demand in _demands(devices, path):
        found += _validate_demand(demand, place)
    known = request_names(devices)
    for place, constraint in _items(devices, "constraints", path):
        found += validate_references(constraint, known, place) + _validate_attribute(constraint, place)
    for place, configuration in _items(devices, "config", path):
        found += validate_references(configuration, known, place)
    return found


def _validate_attribute(constraint: Obj, path: str) -> list[FieldError]:
    for field in ("matchAttribute", "distinctAttribute"):
        if field in constraint:
            return qualified_attribute_name(constraint[field], f"{path}.{field}")
    return [required(path, "either `matchAttribute` or `distinctAttribute` is required")]


def _validate_request(request: Obj, path: str) -> list[FieldError]:
    if ("exactly" in request) == ("firstAvailable" in request):
        return [required(path, "exactly one of `exactly` or `firstAvailable` is required")]
    return duplicates(
        f"{path}.firstAvailable", (subrequest["name"] for subrequest in request.get("firstAvailable", ())), "name"
    )


def _validate_demand(demand: Obj, path: str) -> list[FieldError]:
    found = validate_selectors(demand, path)
    if demand["allocationMode"] != EXACT_COUNT and "count" in demand:
        found.append(invalid(f"{path}.count", demand["count"], "must not be specified when allocationMode is 'All'"))
    for place, toleration in _items(demand, "tolerations", path):
        if toleration["operator"] == "Exists" and "value" in toleration:
            found.append(invalid(f"{place}.value", toleration["value"], "must be empty for operator `Exists`"))
    return found

"""LimitRanges: limits and defaults for each container, pod or claim in a namespace."""

from collections.abc import Iterable
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicate, forbidden, invalid, invalid_each, required
from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.quantity import parse_quantity, round_amounts
from windlass.apimachinery.schema import ListOf, MapOf, Nested, ObjectSchema, Quantity, Str
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.table import CREATED_AT
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import LIMITRANGES
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.resource_validation import CONTAINER_RESOURCES, may_be_overcommitted
from windlass_kinds.core.v1.quota.resources import HUGE_PAGES, STANDARD

CONTAINER = "Container"
POD = "Pod"
CLAIM = "PersistentVolumeClaim"
TYPES = (CONTAINER, POD, CLAIM)
MAPS = ("max", "min", "default", "defaultRequest", "maxLimitRequestRatio")


class LimitRangeItem(ObjectSchema):
    """Resource constraints and defaults for one type of object."""

    default = MapOf("Default limits for containers that specify none.", Quantity("The amount."))
    default_request = MapOf("Default requests for containers that specify none.", Quantity("The amount."))
    max = MapOf("Maximum amount of each resource.", Quantity("The bound."))
    max_limit_request_ratio = MapOf("Maximum ratio of limit to request for each resource.", Quantity("The bound."))
    min = MapOf("Minimum amount of each resource.", Quantity("The bound."))
    type = Str("Type that the constraints apply to: Container, Pod or PersistentVolumeClaim.", required=True)


class LimitRangeSpec(ObjectSchema):
    """The constraints of a LimitRange."""

    limits = ListOf(
        "Constraints and defaults, with one entry for each type.",
        LimitRangeItem,
        required=True,
        allow_empty=True,
        list_type="atomic",
    )


class LimitRange(ApiObject):
    """Sets default, minimum and maximum resources for each container, pod or claim in a namespace."""

    spec = Nested("Constraints and defaults to enforce.", LimitRangeSpec)


def _default(item: Obj) -> None:
    """Default a container's limit to the maximum, and its request to the default limit or else the minimum."""
    if item.get("type") != CONTAINER:
        return
    limits = {**(item.get("max") or {}), **(item.get("default") or {})}
    requests = {**(item.get("min") or {}), **limits, **(item.get("defaultRequest") or {})}
    for field, amounts in (("default", limits), ("defaultRequest", requests)):
        if amounts:
            item[field] = amounts


def _validate_name(kind: str, name: str, path: str) -> list[FieldError]:
    problems = list(names.validate_qualified_name(name))
    if not problems and "/" not in name:
        known = CONTAINER_RESOURCES if kind in (CONTAINER, POD) else STANDARD | {"storage"}
        if name not in known and not name.startswith(HUGE_PAGES):
            problems = ["must be a standard limit type or fully qualified"]
            if kind in (CONTAINER, POD):
                problems = ["must be a standard resource for containers"]
    return invalid_each(path, name, problems)


def _validate_item(item: Obj, path: str) -> list[FieldError]:
    kind = item.get("type", "")
    found = list[FieldError]()
    if names.validate_qualified_name(kind) or ("/" not in kind and kind not in TYPES):
        found.append(invalid(f"{path}.type", kind, "must be a standard limit type or fully qualified"))
    for field in MAPS:
        amounts = item.get(field) or {}
        if kind == POD and amounts and field in ("default", "defaultRequest"):
            found.append(forbidden(f"{path}.{field}", "may not be specified when `type` is 'Pod'"))
            continue
        for name in amounts:
            found += _validate_name(kind, name, f"{path}.{field}[{name}]")
    if kind == CLAIM and "storage" not in {**(item.get("min") or {}), **(item.get("max") or {})}:
        detail = "either minimum or maximum storage value is required, but neither was provided"
        found.append(required(f"{path}.limits", detail))
    for name in sorted({name for field in MAPS for name in item.get(field) or ()}):
        given = {field: item[field][name] for field in MAPS if name in (item.get(field) or {})}
        found += [*_validate_order(given, name, path), *_validate_ratio(given, name, path)]
    return found


ORDER = (
    ("min", "max", "min", "min value {} is greater than max value {}"),
    ("min", "defaultRequest", "defaultRequest", "min value {} is greater than default request value {}"),
    ("defaultRequest", "max", "defaultRequest", "default request value {} is greater than max value {}"),
    ("defaultRequest", "default", "defaultRequest", "default request value {} is greater than default limit value {}"),
    ("min", "default", "default", "min value {} is greater than default value {}"),
    ("default", "max", "default", "default value {} is greater than max value {}"),
)
"""The pairs of fields that must be in order, the field that gets the error, and the message."""


def _validate_order(given: dict[str, str], name: str, path: str) -> Iterable[FieldError]:
    for low, high, field, message in ORDER:
        if low in given and high in given and parse_quantity(given[low]) > parse_quantity(given[high]):
            yield invalid(f"{path}.{field}[{name}]", given[field], message.format(given[low], given[high]))
    if not may_be_overcommitted(name) and "default" in given and "defaultRequest" in given:
        limit = given["default"]
        request = given["defaultRequest"]
        if parse_quantity(limit) != parse_quantity(request):
            message = f"default value {limit} must equal to defaultRequest value {request} in {name}"
            yield invalid(f"{path}.default[{name}]", limit, message)


def _validate_ratio(given: dict[str, str], name: str, path: str) -> Iterable[FieldError]:
    ratio = given.get("maxLimitRequestRatio")
    item = f"{path}.maxLimitRequestRatio[{name}]"
    if ratio is None:
        return
    if parse_quantity(ratio) < 1:
        yield invalid(item, ratio, f"ratio {ratio} is less than 1")
    if "min" in given and "max" in given and parse_quantity(given["min"]):
        most = parse_quantity(given["max"]) / parse_quantity(given["min"])
        if parse_quantity(ratio) > most:
            yield invalid(item, ratio, f"ratio {ratio} is greater than max/min = {most:.6f}")


class LimitRangeStrategy(Strategy):
    """Behaviour of limit ranges."""

    allow_create_on_update = True
    columns = (CREATED_AT,)

    def prepare_for_create(self, obj: Obj) -> None:
        """Give a LimitRange without a name a random one."""
        obj["metadata"].setdefault("name", new_uid())

    def default(self, obj: Obj) -> None:
        """Derive a container's defaults from the minimum and the maximum."""
        for item in (obj.get("spec") or {}).get("limits") or ():
            _default(item)
            round_amounts(*(item.get(field) for field in MAPS))

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check every entry, and that the types are unique."""
        found: list[FieldError] = []
        seen: set[Any] = set()
        for index, item in enumerate((obj.get("spec") or {}).get("limits") or ()):
            path = f"spec.limits[{index}]"
            found += _validate_item(item, path)
            if item.get("type") in seen:
                found.append(duplicate(f"{path}.type", item["type"]))
            seen.add(item.get("type"))
        return found


KINDS = (builtin_kind(LIMITRANGES, LimitRange, LimitRangeStrategy(), short_names=("limits",)),)

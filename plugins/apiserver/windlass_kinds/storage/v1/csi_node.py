"""CSINodes."""

from collections.abc import Sequence

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicate, immutable, invalid, invalid_each, required
from windlass.apimachinery.schema import Int, ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import CSINODES
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.persistent_volume_validation import validate_driver_name

MAX_NODE_ID_BYTES = 256


class VolumeNodeResources(ObjectSchema):
    """The volume limit of a driver on a node."""

    count = Int("Maximum number of the driver's volumes in use on the node. If unset, there is no limit.")


class CSINodeDriver(ObjectSchema):
    """A CSI driver that is installed on a node."""

    allocatable = Nested("Limit on the driver's volumes on this node.", VolumeNodeResources)
    name = Str("Name of the driver.", required=True)
    node_id = Str("The driver's ID for the node.", required=True, data_key="nodeID")
    topology_keys = ListOf("Node labels that the driver uses to describe topology.", Str("One entry."))


class CSINodeSpec(ObjectSchema):
    """The CSI drivers of a node."""

    drivers = MergedList(
        "CSI drivers that are installed on the node.", CSINodeDriver, "name", required=True, default=[]
    )


class CSINode(ApiObject):
    """Lists the CSI drivers on the node of the same name."""

    spec = Nested("CSI drivers of the node.", CSINodeSpec, required=True)


def _drivers(obj: ObjView) -> Sequence[ObjView]:
    return (obj.get("spec") or {}).get("drivers") or ()


class CSINodeStrategy(Strategy):
    """Behaviour of CSI nodes."""

    delete_returns_object = True
    allow_unconditional_update = False
    columns = (
        Column("Drivers", lambda obj, _now: len(_drivers(obj)), type="integer", description="Number of drivers."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check each driver."""
        found: list[FieldError] = []
        seen: set[str] = set()
        for index, driver in enumerate(_drivers(obj)):
            path = f"spec.drivers[{index}]"
            name = driver.get("name") or ""
            found += validate_driver_name(name, f"{path}.name")
            if name in seen:
                found.append(duplicate(f"{path}.name", name))
            seen.add(name)
            found += _validate_node_id(driver.get("nodeID") or "", f"{path}.nodeID")
            found += _validate_keys(driver.get("topologyKeys") or (), f"{path}.topologyKeys")
            count = (driver.get("allocatable") or {}).get("count")
            if count is not None and count < 0:
                found.append(invalid(f"{path}.allocatable.count", count, "must be greater than or equal to 0"))
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to a driver's entry, except its volume limit. Drivers may be added and removed."""
        before = {driver.get("name"): _without_limit(driver) for driver in _drivers(old)}
        return [
            error
            for driver in _drivers(new)
            if driver.get("name") in before
            for error in immutable("spec.drivers", _without_limit(driver), before[driver.get("name")])
        ]


def _without_limit(driver: ObjView) -> Obj:
    return {field: value for field, value in driver.items() if field != "allocatable"}


def _validate_node_id(node_id: str, path: str) -> list[FieldError]:
    if not node_id:
        return [required(path)]
    long = len(node_id.encode("utf-8", "surrogatepass")) > MAX_NODE_ID_BYTES
    return [invalid(path, node_id, f"must be {MAX_NODE_ID_BYTES} characters or less")] if long else []


def _validate_keys(keys: Sequence[str], path: str) -> list[FieldError]:
    found = []
    seen = set()
    for index, key in enumerate(keys):
        found += invalid_each(f"{path}[{index}]", key, names.validate_qualified_name(key))
        if key in seen:
            found.append(duplicate(f"{path}[{index}]", key))
        seen.add(key)
    return found


KINDS = (builtin_kind(CSINODES, CSINode, CSINodeStrategy()),)

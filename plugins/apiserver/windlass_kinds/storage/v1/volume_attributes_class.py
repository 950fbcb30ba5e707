"""VolumeAttributesClasses."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import forbidden, invalid_each, required
from windlass.apimachinery.schema import MapOf, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import VOLUMEATTRIBUTESCLASSES
from windlass.errors import FieldError
from windlass_kinds.storage.v1.storage_class import validate_parameters


class VolumeAttributesClass(ApiObject):
    """Settings of a CSI volume, such as its IOPS, that a claim selects by name and can change later."""

    driver_name = Str("Name of the CSI driver that applies the settings. Immutable.", required=True)
    parameters = MapOf("Driver-specific settings. At least one is required. Immutable.", Str("Value of the key."))


class VolumeAttributesClassStrategy(Strategy):
    """Behaviour of volume attributes classes."""

    columns = (
        Column("DriverName", lambda obj, _now: obj.get("driverName", ""), description="Name of the CSI driver."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the driver and the parameters."""
        driver = obj["driverName"]
        found = invalid_each("driverName", driver, names.validate_qualified_name(driver.lower()))
        if not obj.get("parameters"):
            return [*found, required("parameters", "must contain at least one key/value pair")]
        return found + validate_parameters(obj["parameters"])

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the settings that volumes already have."""
        return [
            forbidden(field, f"updates to {field} are forbidden.")
            for field in ("driverName", "parameters")
            if new.get(field) != old.get(field)
        ]


KINDS = (
    builtin_kind(VOLUMEATTRIBUTESCLASSES, VolumeAttributesClass, VolumeAttributesClassStrategy(), short_names=("vac",)),
)

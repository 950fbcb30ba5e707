"""CSIStorageCapacities."""

from windlass.apimachinery.field_errors import immutable, invalid, required
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.schema import Nested, Quantity, Str
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.table import CREATED_AT
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector
from windlass.apis.resources import CSISTORAGECAPACITIES
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.access_modes import validate_class_name


class CSIStorageCapacity(ApiObject):
    """Reports the free capacity of a StorageClass in one topology domain."""

    capacity = Quantity("Free capacity for new volumes.")
    maximum_volume_size = Quantity("Size of the largest volume that can be provisioned.")
    node_topology = Nested("Selects the nodes that can access the storage. If unset, none can.", LabelSelector)
    storage_class_name = Str("StorageClass that the capacity belongs to.", required=True)


class CSIStorageCapacityStrategy(Strategy):
    """Behaviour of storage capacities."""

    allow_unconditional_update = False
    columns = (CREATED_AT,)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check class and amounts."""
        name = obj.get("storageClassName")
        found = validate_class_name(name, "storageClassName") if name else [required("storageClassName")]
        capacity = obj.get("capacity")
        if capacity is not None and parse_quantity(str(capacity)) < 0:
            found.append(invalid("capacity", capacity, "must be greater than or equal to 0"))
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the storage class and the node topology."""
        return [
            *immutable("nodeTopology", new.get("nodeTopology"), old.get("nodeTopology")),
            *immutable("storageClassName", new.get("storageClassName"), old.get("storageClassName")),
        ]


KINDS = (builtin_kind(CSISTORAGECAPACITIES, CSIStorageCapacity, CSIStorageCapacityStrategy()),)

"""The request by which a scheduler binds a pod to a node."""

from windlass.apimachinery.schema import Nested
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.core.v1.references import ObjectReference
from windlass.apis.meta.v1 import ApiObject


class Binding(ApiObject):
    """Assigns the pod of the same name to a node. Schedulers create Bindings."""

    target = Nested("Node to assign the pod to.", ObjectReference, required=True)


KINDS: tuple[KindDefinition, ...] = ()
"""No stored kinds: bindings are posted to `pods/NAME/binding`."""

"""RuntimeClasses."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicates, immutable, invalid_each, required
from windlass.apimachinery.schema import ListOf, MapOf, Nested, ObjectSchema, Quantity, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import age
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.meta.validation import validate_labels
from windlass.apis.resources import RUNTIMECLASSES
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.resource_validation import validate_resource_requirements
from windlass_kinds.core.v1.placement.constraints import Toleration
from windlass_kinds.core.v1.placement.validation import validate_tolerations

OPENAPI_PREFIX = "io.k8s.api.node.v1"
TOLERATED = ("key", "operator", "value", "effect")


class Overhead(ObjectSchema):
    """The resource overhead of a RuntimeClass."""

    pod_fixed = MapOf(
        "Resources that each pod uses in addition to its containers.", Quantity("Amount of the resource.")
    )


class Scheduling(ObjectSchema):
    """Scheduling constraints that direct pods to nodes with this runtime."""

    node_selector = MapOf(
        "Labels of the nodes that support the class. They are merged into each pod's `nodeSelector`.",
        Str("Value of the label."),
        map_type="atomic",
    )
    tolerations = ListOf("Tolerations that are added to each pod.", Toleration)


class RuntimeClass(ApiObject):
    """A container runtime configuration that pods select with `runtimeClassName`."""

    handler = Str("Name of the runtime handler on the node, such as `runc`.", required=True)
    overhead = Nested("Resource overhead of each pod of this class.", Overhead)
    scheduling = Nested("Constraints that direct pods to nodes with this runtime.", Scheduling)


class RuntimeClassStrategy(Strategy):
    """Behaviour of runtime classes."""

    allow_create_on_update = True
    allow_unconditional_update = False
    columns = (
        Column("Handler", lambda obj, _now: obj.get("handler") or "", description="Name of the runtime handler."),
        Column("Age", age, description="Time since the class was created."),
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check handler, overhead and scheduling."""
        handler = obj.get("handler") or ""
        scheduling = obj.get("scheduling") or {}
        found = (
            invalid_each("handler", handler, names.validate_dns1123_label(handler))
            if handler
            else [required("handler")]
        )
        overhead = {"limits": (obj.get("overhead") or {}).get("podFixed")}
        found += [
            FieldError(error.field.replace(".limits", ".podFixed"), error.message, error.reason)
            for error in validate_resource_requirements(overhead, frozenset(), "overhead")
        ]
        tolerations = scheduling.get("tolerations") or []
        found += duplicates(
            "scheduling.tolerations", (tuple(map(toleration.get, TOLERATED)) for toleration in tolerations)
        )
        found += validate_labels(scheduling.get("nodeSelector") or {}, "scheduling.nodeSelector")
        return found + validate_tolerations(tolerations, "scheduling.tolerations")

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the handler, which running pods rely on."""
        return immutable("handler", new.get("handler"), old.get("handler"))


KINDS = (builtin_kind(RUNTIMECLASSES, RuntimeClass, RuntimeClassStrategy()),)

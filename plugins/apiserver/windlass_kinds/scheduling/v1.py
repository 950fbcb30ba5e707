"""PriorityClasses."""

from windlass.apimachinery.field_errors import forbidden, immutable
from windlass.apimachinery.schema import Bool, Int, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import age
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import PRIORITYCLASSES
from windlass.errors import FieldError
from windlass_kinds.scheduling.system_classes import DEFAULT_PREEMPTION_POLICY, SYSTEM_CLASSES

HIGHEST_USER_PRIORITY = 1_000_000_000
SYSTEM_PREFIX = "system-"
OPENAPI_PREFIX = "io.k8s.api.scheduling.v1"


class PriorityClass(ApiObject):
    """A named priority that pods select with `priorityClassName`."""

    description = Str("Free text that explains when to use the class.")
    global_default = Bool("Whether this class applies to pods that specify none.")
    preemption_policy = Str(
        "Whether pods of this class can preempt lower-priority pods.",
        default=DEFAULT_PREEMPTION_POLICY,
        enum=("Never", DEFAULT_PREEMPTION_POLICY),
    )
    value = Int("Priority value. Pods with higher values are scheduled first.", default=0)


class PriorityClassStrategy(Strategy):
    """Behaviour of priority classes."""

    admission_lists_often = True
    admission_gets_often = True
    has_generation = True
    columns = (
        Column("Value", lambda obj, _now: obj.get("value") or 0, type="integer", description="The priority."),
        Column(
            "Global-Default",
            lambda obj, _now: bool(obj.get("globalDefault")),
            type="boolean",
            description="Whether this is the default class.",
        ),
        Column("Age", age, description="Time since the class was created."),
        Column(
            "PreemptionPolicy",
            lambda obj, _now: obj.get("preemptionPolicy") or DEFAULT_PREEMPTION_POLICY,
            description="Whether pods of the class can preempt others.",
        ),
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reserve the system names and priorities for the system's own classes."""
        name = (obj.get("metadata") or {}).get("name") or ""
        value = obj.get("value") or 0
        if name.startswith(SYSTEM_PREFIX):
            if SYSTEM_CLASSES.get(name) == value:
                return []
            return [
                forbidden(
                    "metadata.name",
                    "priority class names with 'system-' prefix are reserved for system use "
                    f"only. error: {name} is not a known system priority class",
                )
            ]
        if value > HIGHEST_USER_PRIORITY:
            return [forbidden("value", f"maximum allowed value of a user defined priority is {HIGHEST_USER_PRIORITY}")]
        return []

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the value, because pods have copies of it."""
        found = immutable("preemptionPolicy", new.get("preemptionPolicy"), old.get("preemptionPolicy"))
        if new.get("value") != old.get("value"):
            found.append(forbidden("value", "may not be changed in an update."))
        return found


KINDS = (builtin_kind(PRIORITYCLASSES, PriorityClass, PriorityClassStrategy(), short_names=("pc",)),)

"""ControllerRevisions: the revision history of DaemonSets and StatefulSets."""

from windlass.apimachinery.field_errors import immutable, invalid, required
from windlass.apimachinery.meta import get_controller_of
from windlass.apimachinery.schema import AnyValue, Int
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import CONTROLLERREVISIONS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.workload import NONE


class ControllerRevision(ApiObject):
    """An immutable, numbered revision of a DaemonSet or StatefulSet, used for rollouts and rollbacks."""

    data = AnyValue("Serialized state of the revision, in the controller's format. Immutable.")
    revision = Int("Revision number. Newer revisions have higher numbers.", bits=64, required=True, default=0)


def _controller(obj: Obj) -> str:
    owner = get_controller_of(obj)
    if owner is None:
        return NONE
    group = str(owner.get("apiVersion", "")).rpartition("/")[0]
    kind = str(owner.get("kind", "")).lower()
    return f"{kind}.{group}/{owner.get('name')}" if group else f"{kind}/{owner.get('name')}"


class ControllerRevisionStrategy(Strategy):
    """Behaviour of controller revisions."""

    columns = (
        Column("Controller", lambda obj, _now: _controller(obj), description="Controller that owns the revision."),
        Column("Revision", lambda obj, _now: obj.get("revision", 0), description="Revision number."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require data and a non-negative revision."""
        found = [] if isinstance(obj.get("data"), dict) else [required("data", "must be a JSON object")]
        if obj.get("revision", 0) < 0:
            found.append(invalid("revision", obj["revision"], "must be greater than or equal to 0"))
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to `data`."""
        return immutable("data", new.get("data"), old.get("data"))


KINDS = (builtin_kind(CONTROLLERREVISIONS, ControllerRevision, ControllerRevisionStrategy()),)

"""The `pods/ephemeralcontainers` subresource: ephemeral containers can be added, but not changed or removed."""

from windlass.apimachinery.field_errors import forbidden
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

FIELD = "ephemeralContainers"
PATH = f"spec.{FIELD}"


def copy_ephemeral_containers(requested: Obj, spec: Obj) -> None:
    """Copy the ephemeral containers from the spec of a request."""
    if requested.get(FIELD):
        spec[FIELD] = requested[FIELD]
    else:
        spec.pop(FIELD, None)


def validate_ephemeral_update(new: Obj, old: Obj) -> list[FieldError]:
    """Reject changing or removing an ephemeral container, and adding one to a static pod."""
    if MIRROR_ANNOTATION in annotations_of(old):
        return [forbidden("", "static pods do not support ephemeral containers")]
    after = {container.get("name"): (index, container) for index, container in enumerate(new["spec"].get(FIELD) or ())}
    found = []
    for container in old["spec"].get(FIELD) or ():
        name = container.get("name")
        if name not in after:
            found.append(forbidden(PATH, f'existing ephemeral containers "{name}" may not be removed'))
        elif after[name][1] != container:
            where = f"{PATH}[{after[name][0]}]"
            found.append(forbidden(where, f'existing ephemeral containers "{name}" may not be changed'))
    return found

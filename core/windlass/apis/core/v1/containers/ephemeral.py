"""The `pods/ephemeralcontainers` subresource: ephemeral containers can be added, but not changed or removed."""

from windlass.apimachinery.field_errors import forbidden
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

FIELD = "ephemeralContainers"
PATH = f"spec.{FIELD}"
MIRROR = "kubernetes.io/config.mirror"


def keep_all_but_ephemeral(new: Obj, old: Obj) -> None:
    """Replace `new` in place with the old pod, except for its ephemeral containers."""
    requested = (new.get("spec") or {}).get(FIELD)
    version = new["metadata"].get("resourceVersion")
    new.clear()
    new.update(deep_copy_json(old))
    if version:
        new["metadata"]["resourceVersion"] = version
    if requested:
        new["spec"][FIELD] = requested
    else:
        new["spec"].pop(FIELD, None)


def validate_ephemeral_update(new: Obj, old: Obj) -> list[FieldError]:
    """Reject changing or removing an ephemeral container, and adding one to a static pod."""
    if MIRROR in (old["metadata"].get("annotations") or {}):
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

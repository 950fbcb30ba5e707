"""Whether a manifest declares all that would be lost with an object that it did not create."""

from contextlib import suppress

import orjson

from windlass.apimachinery.types import Obj
from windlass.client.client import JSON
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import AlreadyExistsError, ForbiddenError, InvalidError
from windlass.objects import annotations_of
from windlass_api.manifests.members import DATA_KINDS, Member
from windlass_api.manifests.subrequests import Subrequests

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


async def is_fully_declared(subrequests: Subrequests, member: Member, declared: Obj) -> bool:
    """Return False for a manifest that only patches the object, and for an object that holds more. Raises ApiError."""
    identity = member.identity
    if identity.group_kind == "Node" or identity.group_kind in DATA_KINDS:
        return False
    if identity.group_kind == "ServiceAccount" and identity.name == "default":
        return False  # the other pods of its namespace use it
    if _has_other_content(member, declared):
        return False
    return await _has_required_fields(subrequests, member, declared)


def _has_other_content(member: Member, declared: Obj) -> bool:
    """Compare only the parts that have no defaults."""
    stored = member.obj
    identity = member.identity
    if identity.group_kind in ("ConfigMap", "Secret"):
        return bool(_keys(stored, "data", "binaryData") - _keys(declared, "data", "binaryData", "stringData"))
    sections = {name for name, value in stored.items() if value and isinstance(value, dict | list)}
    if sections - {"status", *declared}:
        return True
    if identity.group_kind == "Service":
        return bool(stored["spec"].get("selector")) and "selector" not in _keys(declared, "spec")
    # A custom resource often has no required field that would reveal a patch.
    is_custom = "." in identity.group and not identity.group.endswith(".k8s.io")
    return is_custom and bool(_keys(_as_submitted(stored), "spec") - _keys(declared, "spec"))


def _keys(obj: Obj, *sections: str) -> set[str]:
    return {key for section in sections if isinstance(obj.get(section), dict) for key in obj[section]}


def _as_submitted(stored: Obj) -> Obj:
    """Return an object without its defaults, if kubectl has recorded that."""
    with suppress(orjson.JSONDecodeError):
        submitted = orjson.loads(annotations_of(stored).get(LAST_APPLIED, ""))
        if isinstance(submitted, dict):
            return submitted
    return stored


async def _has_required_fields(subrequests: Subrequests, member: Member, declared: Obj) -> bool:
    """Create the object in a dry run. The server validates it before it finds that the name is taken."""
    path = path_of(member.resource, member.identity.namespace)
    request = HttpRequest("POST", path, [("dryRun", "All")], {"Content-Type": JSON}, orjson.dumps(declared))
    try:
        with suppress(AlreadyExistsError):
            await subrequests.send(request)
    except InvalidError as error:
        # Other causes can come from the stored object itself, which holds its node ports, for example.
        return all(cause.reason != "FieldValueRequired" for cause in error.details.causes)
    except ForbiddenError:
        return False  # it cannot be checked, so the object is kept
    return True

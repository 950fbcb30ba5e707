"""What Bindings and Evictions share: the check of the request body, and the response."""

from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError
from windlass.registry.options import Body

CREATED = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201}


def checked_body(body: Body, kind: str, versions: tuple[str, ...], name: str) -> Obj:
    """Return the body if it has this kind, one of these API versions, and this name or none. Raises 400."""
    value = body.value
    if not isinstance(value, dict):
        raise BadRequestError(f"the request body must be a {kind} object")
    if value.get("kind", kind) != kind or value.get("apiVersion", "") not in versions:
        raise BadRequestError(
            f"the request body must be a {kind} of {versions[0]}, not {value.get('apiVersion')} {value.get('kind')}"
        )
    metadata = value.get("metadata") or {}
    if not isinstance(metadata, dict):
        raise BadRequestError("metadata: must be an object")
    if metadata.get("name", name) not in (name, ""):
        raise BadRequestError(
            f"the name of the object ({metadata['name']}) does not match the name on the URL ({name})"
        )
    return value

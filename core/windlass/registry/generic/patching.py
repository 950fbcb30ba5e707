"""Patch: the three patch types as transformations of the current object."""

from typing import Any

from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.patches.patch import (
    JSON_PATCH,
    MERGE_PATCH,
    STRATEGIC_PATCH,
    apply_json_patch,
    apply_merge_patch,
    patch_types,
)
from windlass.apimachinery.patches.strategic import apply_strategic_patch
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError, FieldError, UnsupportedMediaTypeError
from windlass.registry.errors import invalid
from windlass.registry.generic.decoding import check_kind, decode_body
from windlass.registry.generic.objectmeta import check_uid, require_name
from windlass.registry.generic.update import Transform
from windlass.registry.options import Body, Patch, RequestContext


def check_patch_type(media_type: str, *, custom: bool = False) -> None:
    """Reject other patch types with 415."""
    supported = patch_types(custom=custom)
    if media_type not in supported:
        raise UnsupportedMediaTypeError(
            f"the body of the request was in an unknown format - accepted media types include: {', '.join(supported)}"
        )


def patch_transform(kind: KindDefinition, context: RequestContext, patch: Patch) -> Transform:
    """Return the transform that applies a patch. Raises 415 for an unsupported patch type."""
    check_patch_type(patch.media_type, custom=kind.custom)

    def transform(old: Obj) -> tuple[Obj, list[FieldError]]:
        before = deep_copy_json(old) if kind.third_party else old  # a patch may change `old` in place
        patched = apply_patch(kind.schema, old, patch)
        if patch.media_type == STRATEGIC_PATCH:  # it cannot change the type
            patched = {**patched, "apiVersion": kind.api_version, "kind": kind.kind}
        name = old["metadata"]["name"]
        body = Body(check_kind(kind, patched), patch.body.duplicates)
        try:
            new, errors = decode_body(kind, body, context, before)
        except BadRequestError as error:
            raise invalid(kind, name, [FieldError("patch", f"Invalid value: {error.message}")]) from None
        require_name(new, name)
        check_uid(kind, new, old)
        return new, errors

    return transform


def can_multiply(patch: Patch) -> bool:
    """Return whether a short patch may give a large result. Each `copy` can double the object."""
    steps = patch.body.value if isinstance(patch.body.value, list) else ()
    return any(isinstance(step, dict) and step.get("op") == "copy" for step in steps)


def sees_managers(patch: Patch) -> bool:
    """Return whether a patch may read or write the managed fields."""
    body = patch.body.value
    if isinstance(body, dict):
        metadata = body.get("metadata")
        return metadata is not None and (
            not isinstance(metadata, dict) or "managedFields" in metadata or "$patch" in metadata
        )
    if not isinstance(body, list):
        return True
    places = [step.get(key) for step in body if isinstance(step, dict) for key in ("path", "from")]
    return any(place in ("", "/metadata") or str(place).startswith("/metadata/managedFields") for place in places)


def apply_patch(schema: Any, original: Obj, patch: Patch) -> Any:
    """Apply a patch to any object of `schema`. Raises 400, 413 or 422."""
    body = patch.body.value
    if patch.media_type == JSON_PATCH:
        return apply_json_patch(with_nulls(original), body)  # its paths refer to what the client has read
    if not isinstance(body, dict):
        raise BadRequestError(f"a patch of type {patch.media_type} must be a JSON object")
    if patch.media_type == MERGE_PATCH:
        return apply_merge_patch(original, body)
    return apply_strategic_patch(schema, original, body)

"""Decode a request body: check its kind and types, report unknown and duplicate fields, fill in defaults."""

from functools import lru_cache
from typing import Any

import orjson

from windlass.aio.fairness import offload
from windlass.apimachinery.decoding.decode import KNOWN_SCHEMAS, Decoded, decode, decode_without, struct_of
from windlass.apimachinery.decoding.outdated import decode_update
from windlass.apimachinery.schema import ObjectSchema
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.caches import transient
from windlass.errors import BadRequestError, ErrorDetails, FieldError
from windlass.registry.backend import Backend
from windlass.registry.commit import check_size
from windlass.registry.errors import cannot_handle
from windlass.registry.options import Body, RequestContext

WRONG_TYPE = "FieldValueTypeInvalid"


def check_kind(kind: KindDefinition, value: Any) -> Obj:
    """Return the body as an object of this kind; kind and apiVersion default to the endpoint's. Raises 400."""
    if not isinstance(value, dict):
        raise BadRequestError(f"the request body must be a JSON object, not {_json_type(value)}")
    sent_version = value.get("apiVersion") or kind.api_version
    sent_kind = value.get("kind") or kind.kind
    if sent_version != kind.api_version:
        raise BadRequestError(
            f"the API version in the data ({sent_version}) does not match the expected API version ({kind.api_version})"
        )
    if sent_kind != kind.kind:
        raise BadRequestError(f"the kind in the data ({sent_kind}) does not match the expected kind ({kind.kind})")
    if not isinstance(value.get("metadata", {}) or {}, dict):
        raise cannot_handle(
            kind, "metadata must be an object", [FieldError("metadata", "must be an object", WRONG_TYPE)]
        )
    typed = {"apiVersion": kind.api_version, "kind": kind.kind}
    return {**typed, **value, **typed}  # first in the order of keys, with the endpoint's values


def decode_over(kind: KindDefinition, obj: Obj, old: Obj | None) -> Decoded:
    """Decode an object that replaces `old`, or a new one."""
    if old is None:
        return decode(kind.schema, obj)
    if kind.third_party:
        return decode_update(kind.schema, obj, old)
    return decode(kind.schema, obj, trusted=old.get("spec"))


def decode_body(
    kind: KindDefinition, body: Body, context: RequestContext, old: Obj | None = None
) -> tuple[Obj, list[FieldError]]:
    """Decode a body according to `fieldValidation`; return a private object and its schema errors.

    Unknown and repeated fields are rejected (Strict, 400), reported in warnings (Warn) or ignored (Ignore). A value of
    the wrong JSON type is always a 400. `old` is the stored object, whose spec a patch may have left in the body.
    """
    return _reported(kind, decode_over(kind, check_kind(kind, body.value), old), body, context)


def decode_without_spec(kind: KindDefinition, body: Body, context: RequestContext) -> tuple[Obj, list[FieldError]]:
    """Like `decode_body` for a small body that has no spec and needs none. The result has none either."""
    return _reported(kind, decode_without(kind.schema, check_kind(kind, body.value), "spec"), body, context)


def _reported(
    kind: KindDefinition, decoded: Decoded, body: Body, context: RequestContext
) -> tuple[Obj, list[FieldError]]:
    if decoded.unknown or body.duplicates or decoded.errors:
        report_unknown(kind, decoded.unknown, body, context)
        check_types(kind, decoded.errors)
    return decoded.obj, decoded.errors


async def decode_whole(
    backend: Backend, kind: KindDefinition, body: Body, context: RequestContext, old: Obj | None = None
) -> tuple[Obj, list[FieldError]]:
    """Decode a body that is a whole object. The size of a large one is checked first, and again with its defaults."""
    if not (body.large or context.large):
        return decode_body(kind, body, context, old)
    await offload(check_size, backend, kind, body.value)
    obj, errors = await offload(decode_body, kind, body, context, old)
    await offload(check_size, backend, kind, obj)
    return obj, errors


def report_unknown(kind: KindDefinition, unknown: list[str], body: Body, context: RequestContext) -> None:
    """Reject or warn about unknown and repeated fields."""
    found = [f'unknown field "{path}"' for path in unknown] + [f'duplicate field "{path}"' for path in body.duplicates]
    if not found or context.field_validation == "Ignore":
        return
    if context.field_validation == "Strict":
        found += [f'line {line}: key "{key}" already set in map' for line, key in body.duplicate_lines]
        raise cannot_handle(kind, f"strict decoding error: {', '.join(found)}")
    context.warnings += found


def check_types(kind: KindDefinition, errors: list[FieldError]) -> None:
    """Raise 400 when some value has a JSON type that its field cannot hold."""
    wrong = [error for error in errors if error.reason == WRONG_TYPE]
    if wrong:
        raise cannot_handle(kind, "; ".join(f"{error.field}: {error.message}" for error in wrong), wrong)


def redecode(kind: KindDefinition, obj: Obj, old: Obj | None = None) -> tuple[Obj, list[FieldError]]:
    """Default and check again what admission or a patch has changed; unknown fields are dropped."""
    decoded = decode_over(kind, obj, old)
    check_types(kind, decoded.errors)
    return decoded.obj, list(decoded.errors)


def fill_status(kind: KindDefinition, obj: Obj) -> None:
    """Complete the status that a built-in kind's strategy has reset, so that it has its normal form."""
    if empty := _empty_status(kind.schema):
        obj["status"] = orjson.loads(empty) | obj.get("status", {})


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def _empty_status(schema: type[ObjectSchema]) -> bytes:
    status = decode(schema, {}).obj.get("status") if struct_of(schema) else None
    return b"" if status is None else orjson.dumps(status)


def decode_plain(schema: Any, value: Any, what: str) -> Obj:
    """Decode an object that is not stored (Eviction, Binding, Scale, DeleteOptions). Raises 400."""
    if not isinstance(value, dict):
        raise BadRequestError(f"the request body must be a JSON object ({what}), not {_json_type(value)}")
    decoded = decode(schema, value)
    if decoded.errors:
        text = "; ".join(f"{error.field}: {error.message}" for error in decoded.errors)
        raise BadRequestError(f"{what}: {text}", details=ErrorDetails(causes=tuple(decoded.errors)))
    return decoded.obj


def _json_type(value: Any) -> str:
    names = {
        type(None): "null",
        bool: "a boolean",
        int: "a number",
        float: "a number",
        str: "a string",
        list: "an array",
    }
    return names.get(type(value), "an object")

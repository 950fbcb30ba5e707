"""Apply the value of a mutation's expression to an object. Pure."""

import base64
import math
from collections.abc import Iterator
from typing import Any

import orjson

from windlass.aio.fairness import spend
from windlass.apimachinery.apply.kinds import shape_of
from windlass.apimachinery.apply.shapes import FieldsShape, ItemsShape, KeysShape, Typed, duplicates, merge
from windlass.apimachinery.apply.structural import UNTYPED
from windlass.apimachinery.decoding.decode import Decoded, decode_as_sent, struct_of
from windlass.apimachinery.decoding.nulls import null_fields, with_nulls
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.parsing.jsonparse import MAX_DEPTH
from windlass.apimachinery.patches.patch import MAX_RESULT_BYTES, apply_json_patch
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError
from windlass.registry.generic.decoding import WRONG_TYPE, decode_over
from windlass_api.dynamic_admission.matching import IDENTITY
from windlass_kinds.cel import EvaluationError
from windlass_kinds.cel.library.patches import OBJECT, Constructed
from windlass_kinds.cel.values import Uint, type_name

BYTES_PER_MICROSECOND = 10
"""How fast an object is copied and decoded."""


def mutated(obj: Obj, patch: Any, kind: KindDefinition | None, old: Obj | None) -> Obj:
    """Return a patched and defaulted copy, or `obj` itself if nothing changes. Raises EvaluationError.

    `patch` is an `Object` or a list of `JSONPatch`. Without a `kind`, the object has no known schema.
    """
    encoded = orjson.dumps(obj)
    spend(len(encoded) // BYTES_PER_MICROSECOND)
    _check_size(patch)
    result = _patched(obj, patch) if isinstance(patch, list) else _merged(obj, patch, kind)
    encoded_result = orjson.dumps(result)
    if encoded_result == encoded:
        return obj
    if len(encoded_result) > MAX_RESULT_BYTES:
        raise EvaluationError(f"the mutated object exceeds {MAX_RESULT_BYTES} bytes")
    _check_identity(obj, result)
    if kind is None:
        return result
    decoded = decode_over(kind, result, old)
    _check_decoded(decoded, prunes=not struct_of(kind.schema))
    if decoded.errors:  # a later mutation may correct them; otherwise validation reports them
        return result
    kind.strategy.default(decoded.obj)
    return decoded.obj


def _check_size(patch: Any) -> None:
    """Reject a patch before it is copied. It may refer to one large value thousands of times."""
    size = 0
    pending = [patch]
    while pending:
        value = pending.pop()
        size += len(value) + 1 if isinstance(value, str | bytes | list | dict) else 1
        if size > MAX_RESULT_BYTES:
            raise EvaluationError(f"the mutation exceeds {MAX_RESULT_BYTES} bytes")
        if isinstance(value, list | dict):
            pending += value
        if isinstance(value, dict):
            pending += value.values()


def _patched(obj: Obj, patch: list[Any]) -> Obj:
    operations = []
    for operation in patch:
        if not isinstance(operation, Constructed):
            raise EvaluationError(f"type mismatch: expected a JSONPatch, but found {type_name(operation)}")
        value = operation.get("value")
        if isinstance(value, Constructed):
            _check_type_names(value, value.type_name)
        operations.append({"path": "", **_as_json(operation)})
    try:
        result = apply_json_patch(with_nulls(obj), operations, tests_are_conditions=True)
    except ApiError as error:
        raise EvaluationError(f"JSON Patch: {error}") from None
    if not isinstance(result, dict):
        raise EvaluationError("JSON Patch: the result is not an object")
    null_fields(obj).drop(result)
    return result


def _merged(obj: Obj, patch: Any, kind: KindDefinition | None) -> Obj:
    if not isinstance(patch, Constructed):
        raise EvaluationError(f"type mismatch: expected an Object, but found {type_name(patch)}")
    config = _as_json(patch)
    _check_type_names(patch, OBJECT)
    shape: Typed = UNTYPED
    if kind is not None:
        shape = shape_of(kind.schema)
        _check_decoded(decode_as_sent(kind.schema, config), prunes=False)
    problems = [f"{path}: duplicate entries for key {key}" for path, key in duplicates(shape, config)]
    problems += _unmergeable(shape, config, "")
    if problems:
        raise EvaluationError(f"invalid ApplyConfiguration: {'; '.join(problems)}")
    result: Obj = deep_copy_json(merge(shape, obj, config))
    return result


def _unmergeable(shape: Typed, value: Any, path: str) -> Iterator[str]:
    """Yield the errors for values that would replace what the user wrote, instead of adding to it."""
    if value is None:
        yield f"{path}: null does not remove a field (use a JSONPatch)"
    elif shape is None and isinstance(value, dict | list):
        yield f"may not mutate atomic arrays, maps or structs: {path} (use a JSONPatch)"
    elif isinstance(value, list) and isinstance(shape, ItemsShape):
        for index, item in enumerate(value):
            if isinstance(item, dict) and all(key is None for key in shape.keys_of(item).values()):
                yield f"{path}[{index}]: set {' and '.join(shape.keys_of(item))} to identify the item"
            yield from _unmergeable(shape.item, item, f"{path}[{index}]")
    elif isinstance(value, dict) and isinstance(shape, FieldsShape):
        for name, item in value.items():
            field = shape.typed(name)
            # As in Kubernetes, the value of a key in a map may be atomic.
            if field is not None and (item is None or not isinstance(shape, KeysShape)):
                yield from _unmergeable(field[1], item, f"{path}.{name}")


def _check_decoded(decoded: Decoded, *, prunes: bool) -> None:
    problems = [f"{error.field}: {error.message}" for error in decoded.errors if error.reason == WRONG_TYPE]
    if not prunes:
        problems += [f"{path}: field not declared in schema" for path in decoded.unknown]
    if problems:
        raise EvaluationError("; ".join(problems))


def _check_identity(before: Obj, after: Obj) -> None:
    metadata = after.get("metadata", {})
    if not isinstance(metadata, dict):
        raise EvaluationError("metadata must be an object")
    changed = [key for key in ("apiVersion", "kind") if before.get(key) != after.get(key)]
    changed += [f"metadata.{key}" for key in IDENTITY if before.get("metadata", {}).get(key) != metadata.get(key)]
    if changed:
        raise EvaluationError(f"a policy cannot change {', '.join(changed)}")


def _check_type_names(value: Any, expected: str) -> None:
    if isinstance(value, Constructed):
        if value.type_name != expected:
            raise EvaluationError(f'type mismatch: unexpected type name "{value.type_name}", expected "{expected}"')
        for name, item in value.items():
            _check_type_names(item, f"{expected}.{name}")
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            _check_type_names(item, expected)


def _as_json(value: Any, depth: int = 0) -> Any:
    if depth > MAX_DEPTH:
        raise EvaluationError("values are nested too deeply")
    if isinstance(value, dict):
        if not all(isinstance(key, str) for key in value):
            raise EvaluationError("the keys of a map must be strings")
        return {key: _as_json(item, depth + 1) for key, item in value.items()}
    if isinstance(value, list):
        return [_as_json(item, depth + 1) for item in value]
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, Uint):
        return int(value)
    if value is None or isinstance(value, str | int) or (isinstance(value, float) and math.isfinite(value)):
        return value
    raise EvaluationError(f"this {type_name(value)} has no JSON form; convert it to a string")

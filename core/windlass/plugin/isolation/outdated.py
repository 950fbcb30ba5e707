"""Keep objects usable that a plugin's strategy cannot handle, because they were stored under an earlier schema.

A strategy may rely on its schema: `obj["spec"]["host"]` is correct if `host` is required. When a method raises for an
object that does not satisfy the schema, the default `Strategy` is used instead. Metadata and status can then still
change. Any other change is rejected until it repairs the object, because it could not be validated.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.decoding.outdated import add_missing
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.schema import ObjectSchema
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, FieldError

REPAIR_FIRST = "the stored object must be repaired before its other fields can change"


def tolerant_method(schema: type[ObjectSchema], strategy: Strategy, name: str) -> Callable[..., Any]:
    """Return a strategy's method that does not fail on outdated objects."""
    if name == "validate_update":
        return partial(_validate_update, schema, strategy)
    if name == "selectable_fields":
        return partial(_call, schema, partial(_selectable_fields, strategy), lambda _: {})
    default = Strategy()
    default.has_generation = getattr(strategy, "has_generation", False)
    default.default_grace_period_seconds = getattr(strategy, "default_grace_period_seconds", None)
    return partial(_call, schema, getattr(strategy, name), getattr(default, name))


def tolerant_cell(schema: type[ObjectSchema], value: Callable[..., Any]) -> Callable[..., Any]:
    """Return a column's function that leaves the cell of an outdated object empty."""
    return partial(_call, schema, value, lambda *_: None)


def _call(schema: type[ObjectSchema], method: Callable[..., Any], fallback: Callable[..., Any], *arguments: Any) -> Any:
    try:
        result = method(*arguments)
        return list(result) if isinstance(result, Iterator) else result
    except ApiError:
        raise
    except Exception:
        if not any(
            isinstance(argument, dict) and argument.get("metadata") and decode(schema, argument).errors
            for argument in arguments
        ):
            raise
    return fallback(*arguments)


def _selectable_fields(strategy: Strategy, obj: Obj) -> Any:
    fields = strategy.selectable_fields(obj)
    if isinstance(fields, dict):  # the cache would reject the whole object for a value of another type
        return {name: value if isinstance(value, str) else str(value or "") for name, value in fields.items()}
    return fields


def _validate_update(schema: type[ObjectSchema], strategy: Strategy, new: Obj, old: Obj) -> Any:
    errors = decode(schema, new).errors
    if not errors:
        return _call(schema, strategy.validate_update, partial(_validate_repair, strategy), new, old)
    changed = any(new.get(key) != old.get(key) for key in (new.keys() | old.keys()) - {"metadata", "status"})
    try:
        if changed:
            list(strategy.validate(new))  # the registry has its errors, but not whether it could run
        return list(strategy.validate_update(new, old))
    except ApiError:
        raise
    except Exception:  # noqa: BLE001 - a plugin may raise anything
        return [_needs_repair(error) for error in errors] if changed else []


def _needs_repair(error: FieldError) -> FieldError:
    return replace(error, message=f"{error.message}: {REPAIR_FIRST}")


def _validate_repair(strategy: Strategy, new: Obj, old: Obj) -> list[FieldError]:
    """Compare a repaired object with the old one as if that had always had the added fields."""
    completed = deep_copy_json(old)
    add_missing(completed, new)
    with suppress(Exception):  # the old object has a value of another type
        return list(strategy.validate_update(new, completed))
    return []

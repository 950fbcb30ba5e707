"""Convert objects between the versions of their kind, which may take a call to a webhook.

Field ownership and admission policies are synchronous, and find out only while they run which conversions they need.
They call `convert_now`, which interrupts them if a webhook is involved. `with_conversions` then calls the webhook and
runs them again, so that neither the event loop nor a thread waits for it.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextvars import ContextVar
from typing import Any

import orjson

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, InternalServerError
from windlass.registry.plugin_kinds import add_defaults

MAX_CONVERSIONS = 256
"""Ends a step that needs other objects each time it runs."""
_RESULTS: ContextVar[Mapping[bytes, list[Obj] | ApiError]] = ContextVar("conversions")


class ConversionNeededError(Exception):
    """Interrupts a step, which `with_conversions` must run again."""

    def __init__(self, key: bytes, run: Callable[[], Awaitable[list[Obj]]]) -> None:
        super().__init__("a conversion webhook must be called first")
        self.key = key
        self.run = run


async def convert(objects: Sequence[Obj], source: KindDefinition | None, target: KindDefinition) -> list[Obj]:
    """Return objects in another version. `source` is None for stored objects. Raises ApiError.

    The results may share parts with a cache, so do not change them.
    """
    if source is not None:
        objects = [_defaulted(source, obj) for obj in objects]
        if source.conversion is not None:
            await source.conversion.prepare(objects, for_storage=True)
        objects = _mapped(source.to_storage, objects)
    if target.conversion is not None:
        await target.conversion.prepare(objects)
    return _mapped(target.from_storage, objects)


def convert_now(objects: Sequence[Obj], source: KindDefinition | None, target: KindDefinition) -> list[Obj]:
    """Like `convert`, for synchronous code that is safe to repeat. Also raises ConversionNeededError."""
    if target.conversion is None and (source is None or source.conversion is None):
        if source is not None:
            objects = _mapped(source.to_storage, [_defaulted(source, obj) for obj in objects])
        return _mapped(target.from_storage, objects)
    key = orjson.dumps([target.api_version, objects], option=orjson.OPT_SORT_KEYS)
    result = _RESULTS.get({}).get(key)
    if result is None:
        raise ConversionNeededError(key, lambda: convert(objects, source, target))
    if isinstance(result, ApiError):
        raise result
    return [deep_copy_json(obj) for obj in result]


async def with_conversions[T](step: Callable[[], Awaitable[T]]) -> T:
    """Run a step until it has all the results that it requests from `convert_now`."""
    results: dict[bytes, list[Obj] | ApiError] = {}
    token = _RESULTS.set(results)
    try:
        while len(results) <= MAX_CONVERSIONS:
            try:
                return await step()
            except ConversionNeededError as needed:
                try:
                    results[needed.key] = await needed.run()
                except ApiError as error:
                    results[needed.key] = error
    finally:
        _RESULTS.reset(token)
    raise InternalServerError(
        f"the request needs more than {MAX_CONVERSIONS} calls to a conversion webhook; change fewer fields at once"
    )


def with_changes(value: Any, before: Any, after: Any) -> Any:
    """Make the changes from `before` to `after` in `value`, so that it keeps what a round trip would lose."""
    if before == after:
        return value
    if not all(isinstance(part, Mapping) for part in (value, before, after)):
        return after
    kept = {key: item for key, item in value.items() if key in after or key not in before}
    changed = (key for key in after if before.get(key) != after[key])
    return kept | {key: with_changes(value.get(key), before.get(key), after[key]) for key in changed}


def _defaulted(kind: KindDefinition, obj: Obj) -> Obj:
    """Return a copy with its defaults. Conversions rely on them, and an apply or a patch has not added them yet."""
    copy: Obj = deep_copy_json(obj)
    add_defaults(kind, copy)
    return copy


def _mapped(function: Callable[[Obj], Obj] | None, objects: Sequence[Obj]) -> list[Obj]:
    return list(objects) if function is None else [function(obj) for obj in objects]

"""Run marshmallow's fields and hooks inside the compiled decoder, and report their errors with field paths."""

import copy
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import marshmallow
import orjson
from marshmallow.error_store import ErrorStore
from marshmallow.exceptions import SCHEMA

from windlass.apimachinery import field_errors
from windlass.apimachinery.decoding.leaves import Decoder
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.plain.values import (
    Declaration,
    TranslatedSchema,
    default_of,
    loaded_class,
    loaded_object,
    stored,
)
from windlass.apimachinery.report import Node, Report, path_of
from windlass.apimachinery.schema import ApiField, ListOf, MapOf, Nested, ObjectSchema
from windlass.errors import ApiError, FieldError

ObjectDecoder = Callable[[Any, Report, Node], Any]
_ALREADY_REPORTED = object()
"""The key of a placeholder error. It makes marshmallow skip the hooks that need valid fields."""


def field_decoder(field: ApiField, origin: marshmallow.fields.Field[Any], container: Decoder | None) -> Decoder:
    """Return the decoder of a marshmallow field. `container` decodes its members, if it has any."""
    container_type = list if isinstance(field, ListOf) else dict
    checks_container = bool(origin.validators or getattr(origin, "key_field", None))

    def decode(value: Any, report: Report, node: Node, step: Any) -> Any:
        if container is not None and type(value) is container_type:
            before = len(report.errors)
            value = container(value, report, node, step)
            if checks_container and len(report.errors) == before:
                with _reporting(field, value, report, (node, step)):
                    origin.deserialize(deep_copy_json(value))
            return value
        with _reporting(field, value, report, (node, step)):
            return stored(field, origin.deserialize(deep_copy_json(value), origin.name, {}), deep_copy_json(value))
        return deep_copy_json(value)

    return decode


def filler(
    name: str, field: ApiField, origin: marshmallow.fields.Field[Any], decoder: Decoder
) -> Callable[[dict[str, Any], Report, Node], None]:
    """Return the handler for an absent marshmallow field."""
    message = str(origin.error_messages["required"])
    detail = "" if message == marshmallow.fields.Field.default_error_messages["required"] else message

    def fill(decoded: dict[str, Any], report: Report, node: Node) -> None:
        if origin.required and not origin.allow_none:  # null counts as absent
            report.add(field_errors.required(path_of((node, name)), detail))
            return
        with _reporting(field, None, report, (node, name)):
            default = default_of(field)
            if default is not None:
                # A default object gets its own defaults. It may lack required fields: a status update needs no spec.
                decoded[name] = decoder(default, Report(name), node, name)

    return fill


def hooks_decoder(schema: type[TranslatedSchema], inner: ObjectDecoder) -> ObjectDecoder:
    """Return a decoder that runs a schema's hooks around `inner`, which decodes its fields."""

    def decode(value: Any, report: Report, node: Node) -> Any:
        if type(value) is not dict or (report.is_partial and not schema.has_pre_load):
            return inner(value, report, node)
        if report.is_partial:
            return _decode_partial(inner, value, report, node)
        return _Load(schema, inner, report, node).run(schema.origin, value)

    return decode


def _decode_partial(inner: ObjectDecoder, value: dict[str, Any], report: Report, node: Node) -> Any:
    """Keep what only `pre_load` can read. It runs on the merged object, because it may need all fields."""
    scratch = Report(report.root)
    scratch.is_partial = True
    inner(value, scratch, node)
    # The merge relies on the types of the metadata.
    report.errors += [error for error in scratch.errors if error.field.startswith("metadata")]
    return deep_copy_json(value)


class _Load:
    """One call of `Schema.load`, in which the compiled decoder replaces marshmallow's loop over the fields."""

    def __init__(self, schema: type[ObjectSchema], inner: ObjectDecoder, report: Report, node: Node) -> None:
        self._schema = schema
        self._inner = inner
        self._report = report
        self._node = node
        self._decoded: dict[str, Any] | None = None

    def run(self, origin: marshmallow.Schema, value: dict[str, Any]) -> Any:
        loader = copy.copy(origin)  # requests are decoded in several threads
        vars(loader).update(_deserialize=self._decode_fields, object_checks=())
        try:
            result = loader.load(deep_copy_json(value), many=False)
            if result is None:
                raise TypeError("a post_load hook must return the data")  # noqa: TRY301
            changed = stored(self._schema, result, self._decoded)
        except ApiError:
            raise
        except Exception as error:  # noqa: BLE001 - a hook may raise anything
            return self._rejected(value, error)
        return self._decoded if changed == self._decoded else self._inner(changed, self._report, self._node)

    def _decode_fields(self, data: Any, *, error_store: ErrorStore, unknown: str, **_options: Any) -> Any:
        if not isinstance(data, Mapping):
            raise TypeError("a pre_load hook must return the data")
        before = len(self._report.errors)
        self._decoded = decoded = self._inner(dict(data), self._report, self._node)
        paths = [f"{error.field}.".replace("[", ".") for error in self._report.errors[before:]]
        if paths:
            error_store.errors[_ALREADY_REPORTED] = []
        if unknown == marshmallow.RAISE:
            for key in sorted(data.keys() - self._schema.wire_fields().keys()):
                error_store.store_error(["Unknown field."], key)  # type: ignore[no-untyped-call]
        prefixes = {name: f"{path_of((self._node, name))}.".replace("[", ".") for name in decoded} if paths else {}
        invalid = [name for name, prefix in prefixes.items() if any(path.startswith(prefix) for path in paths)]
        return loaded_object(self._schema, decoded, invalid)

    def _rejected(self, value: dict[str, Any], error: Exception) -> Any:
        """Report a hook's error.

        The registry decodes the result again, so it keeps the fields that may be the cause.
        """
        decoded = self._inner(value, self._report, self._node) if self._decoded is None else self._decoded
        messages = error.messages if isinstance(error, marshmallow.ValidationError) else None
        if isinstance(messages, dict) and messages.keys() == {_ALREADY_REPORTED}:
            return decoded
        undeclared = value.keys() - self._schema.wire_fields().keys()
        result = decoded | {key: deep_copy_json(value[key]) for key in undeclared}
        _report(error, self._schema, result, self._report, self._node)
        return result


@contextmanager
def _reporting(declared: Declaration, value: Any, report: Report, node: Node) -> Iterator[None]:
    try:
        yield
    except ApiError:
        raise
    except Exception as error:  # noqa: BLE001 - a validator may raise anything
        _report(error, declared, value, report, node)


def _report(error: Exception, declared: Declaration, value: Any, report: Report, node: Node) -> None:
    """Report an exception as field errors. Even a bug is one, so that it cannot make a stored object unusable."""
    if isinstance(error, marshmallow.ValidationError):
        for found in _field_errors(error.messages, declared, value, node):
            report.add(found)
        return
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    own = [
        frame for frame in frames if not frame.f_globals.get("__name__", "").startswith(("windlass.", "marshmallow"))
    ]
    where = next(
        (frame.f_code.co_qualname for frame in own if frame.f_globals["__name__"] != "contextlib"), "the schema"
    )
    message = f"Internal error: {where.rpartition('<locals>.')[2]} raised {type(error).__name__}: {error}"
    report.add(FieldError(path_of(node), message, "InternalError"))


def _field_errors(messages: Any, declared: Declaration | None, value: Any, node: Node) -> Iterator[FieldError]:
    """Flatten marshmallow's nested messages."""
    if isinstance(declared, Nested):
        declared = declared.nested_schema
    if isinstance(messages, Mapping):
        for key, nested in messages.items():
            if key == SCHEMA:
                yield from _field_errors(nested, declared, value, node)
            elif key is not _ALREADY_REPORTED:
                yield from _member_errors(nested, declared, value, node, key)
    elif isinstance(messages, list):
        for message in messages:
            yield from _field_errors(message, declared, value, node)
    else:
        yield field_errors.invalid(path_of(node), _comparable(value, node), str(messages))


def _member_errors(
    messages: Any, declared: Declaration | None, value: Any, node: Node, key: Any
) -> Iterator[FieldError]:
    member: Declaration | None = None
    step = key if type(key) is int else str(key)
    if isinstance(declared, type):
        step = next((wire for wire, name in loaded_class(declared).attributes.items() if name == key), step)
        member = declared.wire_fields().get(str(step))
    elif isinstance(declared, ListOf):
        member = declared.item
    if isinstance(declared, MapOf):  # marshmallow reports {KEY: {"key": ..., "value": ...}}
        parts = messages.values() if isinstance(messages, Mapping) else [messages]
        return _field_errors(list(parts), declared.value, str(key), (node, (str(key),)))
    if type(value) is list:
        value = dict(enumerate(value))
    members = value if type(value) is dict else {}
    return _field_errors(messages, member, members.get(step), (node, step))


def _comparable(value: Any, node: Node) -> Any:
    """Return a value for a message.

    Ratcheting compares messages, so the order of keys and the metadata must not show.
    """
    if node is None and type(value) is dict:
        value = {key: item for key, item in value.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    return orjson.loads(orjson.dumps(value, default=str, option=orjson.OPT_SORT_KEYS))

"""Validation ratcheting: keep objects usable that were stored under more lenient rules.

An update is not rejected for an error that the stored object already has for the same value. A create is not rejected
for an error that the object's stored controller has in its template, so that a Deployment can still replace its pods.
Callers come here only after validation has failed, so valid writes pay nothing.
"""

import re
from collections.abc import Hashable
from typing import Any, NamedTuple

from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.decoding.outdated import decode_update
from windlass.apimachinery.meta import get_controller_of
from windlass.apimachinery.report import Report
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass.registry.backend import Backend

INDEX = re.compile(r"\[\d+\]")
KEY = re.compile(r"\[[^\]]*\]")
STEP = re.compile(r"\[([^\]]*)\]|([^.\[]+)")
WITHOUT_VALUE = frozenset({"FieldValueForbidden", "FieldValueTooLong", "FieldValueTooMany"})
"""The reasons whose message does not show the rejected value."""


class _Violation(NamedTuple):
    """An error, independent of the position of its list item."""

    path: str
    message: str
    value: Hashable


class _ExhaustiveReport(Report):
    """Hides errors from the decoder, which would otherwise skip the checks of an object that has an invalid field."""

    __slots__ = ("found",)

    def __init__(self) -> None:
        super().__init__("")
        self.found: list[FieldError] = []

    def add(self, error: FieldError) -> None:
        self.found.append(error)


def new_errors(
    backend: Backend, kind: KindDefinition, obj: Obj, old: Obj | None, errors: list[FieldError]
) -> list[FieldError]:
    """Return the errors of `obj` that it has not inherited from `old`, or from its controller if `old` is None."""
    errors = errors and _checked(kind, errors)
    return _without(errors, obj, _inherited(backend, kind, obj, old)) if errors else errors


def new_schema_errors(
    backend: Backend, kind: KindDefinition, obj: Obj, old: Obj | None, errors: list[FieldError]
) -> list[FieldError]:
    """Like `new_errors` for the decoder's errors. Also return those that an inherited error was hiding."""
    if not errors:
        return errors
    inherited = _inherited(backend, kind, obj, old)
    return _without(_checked(kind, errors), obj, inherited) or _without(_decoded(kind, obj)[1], obj, inherited)


def with_current_defaults(kind: KindDefinition, stored: Obj, trusted: Any = None) -> Obj:
    """Return a copy of a stored object with the current defaults, which an unchanged update of it would get."""
    if kind.third_party:
        obj = decode_update(kind.schema, stored, stored).obj
    else:
        obj = decode(kind.schema, stored, _ExhaustiveReport(), trusted=trusted).obj
    kind.strategy.default(obj)
    return obj


def _decoded(kind: KindDefinition, obj: Obj) -> tuple[Obj, list[FieldError]]:
    if kind.third_party:
        decoded = decode_update(kind.schema, obj, obj, exhaustive=True)
        return decoded.obj, _checked(kind, decoded.errors)
    report = _ExhaustiveReport()
    return decode(kind.schema, obj, report).obj, _checked(kind, report.found)


def _checked(kind: KindDefinition, errors: list[FieldError]) -> list[FieldError]:
    """Leave out the errors in fields that the kind does not check."""
    unchecked = tuple(f"{path}." for path in kind.strategy.unchecked_paths)
    return [error for error in errors if not f"{KEY.sub('', error.field)}.".startswith(unchecked)]


def _inherited(backend: Backend, kind: KindDefinition, obj: Obj, old: Obj | None) -> set[_Violation]:
    if old is not None:
        stored, errors = _stored_errors(kind, old)
        return {_violation(error, stored) for error in errors}
    reference = get_controller_of(obj) or {}
    owner_kind = backend.scheme.by_kind(reference.get("apiVersion", ""), reference.get("kind", ""))
    if owner_kind is None or owner_kind.custom:
        return set()
    namespace = obj["metadata"].get("namespace", "") if owner_kind.namespaced else ""
    owner = backend.reader.get(owner_kind.resource.qualified, namespace, reference.get("name", ""))
    if owner is None or owner["metadata"]["uid"] != reference.get("uid"):
        return set()
    stored, errors = _stored_errors(owner_kind, dict(owner))
    # A template's path is the created object's with a prefix, such as `spec.template.`.
    return {
        violation._replace(path=violation.path.split(".", depth)[-1])
        for violation in (_violation(error, stored) for error in owner_kind.strategy.inheritable(errors, stored))
        for depth in range(violation.path.count(".") + 1)
    }


def _stored_errors(kind: KindDefinition, stored: Obj) -> tuple[Obj, list[FieldError]]:
    obj, errors = _decoded(kind, stored)
    if not kind.custom:  # their strategy ratchets by their own schema
        kind.strategy.default(obj)
        errors += [*kind.strategy.validate(obj), *kind.strategy.validate_status(obj)]
    return obj, errors


def _without(errors: list[FieldError], obj: Obj, inherited: set[_Violation]) -> list[FieldError]:
    return [error for error in errors if _violation(error, obj) not in inherited] if inherited else errors


def _violation(error: FieldError, obj: Obj) -> _Violation:
    value = _value_at(obj, error.field) if error.reason in WITHOUT_VALUE else None
    return _Violation(INDEX.sub("[]", error.field), error.message, _frozen(value))


def _frozen(value: Any) -> Hashable:
    """Return a hashable form of a JSON value. Two are equal exactly if the values are."""
    if isinstance(value, dict):
        return frozenset((key, _frozen(item)) for key, item in value.items())
    return tuple(map(_frozen, value)) if isinstance(value, list) else value


def _value_at(value: Any, path: str) -> Any:
    for key, name in STEP.findall(path):
        if isinstance(value, list) and key.isdecimal() and int(key) < len(value):
            value = value[int(key)]
        else:
            value = value.get(key or name) if isinstance(value, dict) else None
    return value

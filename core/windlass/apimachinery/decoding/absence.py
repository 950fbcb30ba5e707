"""Which values count as an absent field, and what an absent field becomes.

In a built-in kind, the field's Go type decides. A field that is not a pointer has one value for absent, null and zero.
That value gets the default, if there is one. Otherwise it is checked like any other, and then stored or omitted as
Go's encoder does it. The result is the object's normal form. Where Go writes null, the field stays absent,
except for the few lists whose default is `[]`: OpenAPI requires them, so generated clients fail on null.
"""

from collections.abc import Callable
from typing import Any

import orjson

from windlass.apimachinery import field_errors
from windlass.apimachinery.decoding import translated
from windlass.apimachinery.decoding.gotypes import GoField
from windlass.apimachinery.decoding.leaves import Decoder
from windlass.apimachinery.report import Node, Report, path_of
from windlass.apimachinery.schema import ApiField
from windlass.apimachinery.types import Obj

Filler = Callable[[Obj, Report, Node], None]
"""Handles an absent field. Takes the decoded object that lacks it, the report, and the object's path."""


def absent_type(field: ApiField, go: GoField | None) -> type | None:
    """Return the Python type whose empty value counts as an absent field; None if only null does."""
    if go is None or field.keeps_empty:
        return None
    if go.omitted is not None:
        return type(go.omitted)
    if go.type == "string" or (go.written is not None and field.default_value is not None):
        return type(go.written)
    return None


def filler(name: str, field: ApiField, go: GoField | None, decoder: Decoder) -> Filler | None:
    """Return the handler for a field that is absent; None if the field just stays absent."""
    if field.origin is not None:
        return translated.filler(name, field, field.origin, decoder)
    default = field.default_value
    if go is None:
        if default is None:
            return _missing(name, None) if field.required else None
        # A default object gets its own defaults. It may lack required fields: a status update needs no spec.
        return _constant(name, decoder(default, Report(name), None, name) if _is_container(default) else default)
    if default is not None and not (go.omitempty and default == go.omitted):
        return _decoded(name, default, decoder)
    if field.required and not field.allow_empty and go.type not in ("int", "bool") and go.written != {}:
        return _missing(name, go.omitted if go.written is None else go.written)
    if go.written is None:
        return None
    return _constant(name, "") if go.written == "" and not field.checks else _decoded(name, go.written, decoder)


def _is_container(value: Any) -> bool:
    return isinstance(value, dict | list)


def _missing(name: str, zero: Any) -> Filler:
    """Report the field.

    It gets its zero value, because an update is accepted if the stored object has the same error.
    """
    fill = None if zero is None else _constant(name, zero)

    def report_missing(decoded: Obj, report: Report, node: Node) -> None:
        report.add(field_errors.required(path_of((node, name))))
        if fill is not None:
            fill(decoded, report, node)

    return report_missing


def _decoded(name: str, value: Any, decoder: Decoder) -> Filler:
    """Fill in a value as if it had been sent. A valid one is decoded only once."""
    trial = Report(name)
    result = decoder(value, trial, None, name)

    def fill_invalid(decoded: Obj, report: Report, node: Node) -> None:
        decoded[name] = decoder(value, report, node, name)

    return fill_invalid if trial.errors else _constant(name, result)


def _constant(name: str, value: Any) -> Filler:
    encoded = orjson.dumps(value)

    def fill_copy(decoded: Obj, _report: Report, _node: Node) -> None:
        decoded[name] = orjson.loads(encoded)

    def fill(decoded: Obj, _report: Report, _node: Node) -> None:
        decoded[name] = value

    return fill_copy if _is_container(value) else fill

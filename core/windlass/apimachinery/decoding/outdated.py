"""Decode objects of plugins' kinds that were stored under an earlier schema.

Unlike a built-in kind, a plugin's kind may lose a field or change its type between two starts. An update is not
rejected for such a value while it leaves the value as it is.
"""

from typing import Any

from windlass.apimachinery.decoding.decode import Decoded, decode
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.report import Node, Report
from windlass.apimachinery.schema import ObjectSchema
from windlass.apimachinery.structural.correlation import ABSENT, is_unchanged
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError

_KEPT = FieldError("", "")
"""Takes the place of a kept value's error, so that the decoder does not pass the value to a schema's checks."""


class _KeepingReport(Report):
    """Keeps the unchanged values of a wrong type, and does not report unchanged unknown fields."""

    __slots__ = ("_exhaustive", "_new", "_old", "found")

    def __init__(self, root: str, new: Obj, old: Obj, *, exhaustive: bool) -> None:
        super().__init__(root)
        self._new = new
        self._old = old
        self._exhaustive = exhaustive
        self.found: list[FieldError] = []

    def add(self, error: FieldError) -> None:
        self.found.append(error)
        if not self._exhaustive:
            super().add(error)

    def add_unknown(self, node: Node) -> None:
        if not self._is_unchanged(node):
            super().add_unknown(node)

    def mistyped(self, value: Any, node: Node, wanted: str) -> Any:
        return self._keep(node) if self._is_unchanged(node) else super().mistyped(value, node, wanted)

    def unreadable(self, node: Node, message: str) -> Any:
        return self._keep(node) if self._is_unchanged(node) else super().unreadable(node, message)

    def _is_unchanged(self, node: Node) -> bool:
        old = _value_at(self._old, node)
        return old is not ABSENT and is_unchanged(_value_at(self._new, node), old)

    def _keep(self, node: Node) -> Any:
        self.errors.append(_KEPT)
        return deep_copy_json(_value_at(self._new, node))


def _value_at(obj: Obj, node: Node) -> Any:
    if node is None:
        return obj
    parent = _value_at(obj, node[0])
    step = node[1]
    if type(step) is int:
        return parent[step] if type(parent) is list and step < len(parent) else ABSENT
    key = step[0] if type(step) is tuple else step
    return parent.get(key, ABSENT) if type(parent) is dict else ABSENT


def decode_update(schema: type[ObjectSchema], new: Obj, old: Obj, *, exhaustive: bool = False) -> Decoded:
    """Like `decode`, for an object that replaces `old`. With `exhaustive`, checks also run on invalid values."""
    report = _KeepingReport(schema.__name__.removesuffix("Schema"), new, old, exhaustive=exhaustive)
    try:
        decoded = decode(schema, new, report)
    except Exception:
        if not exhaustive:
            raise
        return decode_update(schema, new, old)  # a plugin's check may rely on valid values
    return decoded._replace(errors=report.found)


def add_missing(value: Any, source: Any) -> None:
    """Copy into `value` the fields that only `source` has, at any depth."""
    if type(value) is dict and type(source) is dict:
        for key, item in source.items():
            if value.get(key) is None:
                value[key] = deep_copy_json(item)
            else:
                add_missing(value[key], item)
    elif type(value) is list and type(source) is list and len(value) == len(source):
        for own, item in zip(value, source, strict=True):
            add_missing(own, item)

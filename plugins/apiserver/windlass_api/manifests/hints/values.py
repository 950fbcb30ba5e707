"""Hints for a value that its field cannot take."""

import base64
import json
import re
import shlex
from contextlib import suppress
from typing import Any, NamedTuple

from windlass.apimachinery.parsing.scalars import plain_value
from windlass.apimachinery.quantity import QuantityError, parse_quantity
from windlass_api.manifests.hints.schemas import Schema
from windlass_api.manifests.hints.spelling import nearest

_PLACEHOLDER = re.compile(r"\$\{?\w+\}?|\{\{.*\}\}")
_AMOUNT = re.compile(r"([0-9]+(?:[.,][0-9]{1,2}|\.[0-9]+)?) *([a-z]*)", re.IGNORECASE)
_BYTE_UNIT = re.compile(r"([kmgtp])(i?)(b|o|bytes?)?|(?=[kmgt])(.)(?:ilo|ega|iga|era|eg|ig)(?:byte)?s?")
_OTHER_UNITS = {
    **dict.fromkeys(("", "b", "byte", "bytes", "cpu", "cpus", "vcpu", "vcpus", "core", "cores"), ""),
    **dict.fromkeys(("m", "mcpu", "mcore", "mcores", "milli", "millicpu", "millicore", "millicores"), "m"),
}
_EXPECTED = {
    "integer": "a whole number",
    "number": "a number",
    "boolean": "true or false",
    "int-or-string": "a whole number or a string",
}


class Written(NamedTuple):
    """A value, its key ('' for a list's item), and its text in the file."""

    key: str
    value: Any
    text: str

    @property
    def subject(self) -> str:
        """How a hint refers to the value."""
        return f"`{self.key}`" if self.key else "this item"

    def instead(self, text: str) -> str:
        """Return the line with another value."""
        return f"`{self.key}: {text}`" if self.key else f"`{text}`"


def value_hint(written: Written, schema: Schema) -> str:
    """Return how to correct a value, or '' if it fits. The members of a list or mapping are not checked."""
    if written.value is None:
        return ""
    if schema.type == "quantity":
        hint = _quantity(written)
    elif schema.has_type_of(written.value):
        hint = _text(written, schema) if isinstance(written.value, str) else ""
    else:
        advise = {"string": _to_string, "array": _to_list, "object": _to_mapping}.get(schema.type, _to_scalar)
        hint = advise(written, schema)
    if hint and isinstance(written.value, str) and _PLACEHOLDER.fullmatch(written.text):
        return f"`{written.text}` is a placeholder that nothing has replaced; render the file first, as envsubst does"
    return hint


def _to_string(written: Written, _schema: Schema) -> str:
    if isinstance(written.value, list):
        return f"{written.subject} must be one string, not a list"
    if written.key == "matchLabels":
        return "this selector takes the labels directly, without `matchLabels`"
    if isinstance(written.value, dict):
        block = f", or start a block with {written.instead('|')}" if written.key else ""
        return f"{written.subject} must be a string, not a mapping; put text that contains `: ` in quotes{block}"
    kind = "a boolean" if isinstance(written.value, bool) else "a number"
    return f"quote the value, or YAML reads it as {kind}: {written.instead(json.dumps(written.text))}"


def _to_scalar(written: Written, schema: Schema) -> str:
    unquoted = plain_value(written.value) if isinstance(written.value, str) else None
    if unquoted is not None and schema.has_type_of(unquoted):
        return f"remove the quotes: {written.instead(written.text)}"
    return f"{written.subject} must be {_EXPECTED[schema.type]}"


def _to_list(written: Written, schema: Schema) -> str:
    problem = f"{written.subject} must be a list"
    value = written.value
    if isinstance(value, dict) and value:
        first = next(iter(value))[:40]
        if first not in schema.item.fields and {"name", "value"} <= set(schema.item.fields):
            return f"{problem}; write each entry as `- name: {first}` with `value:` on the next line"
        return f"{problem}; start each item with a dash, as in `- {first}:`"
    if schema.item.type == "string" and not isinstance(value, dict):
        with suppress(ValueError):
            words = shlex.split(written.text) if written.key in ("command", "args") else [written.text]
            return f"{problem}: {written.instead(json.dumps(words, ensure_ascii=False))}"
    return f"{problem} of items such as `- {schema.item.fields[0]}: ...`" if schema.item.fields else problem


def _to_mapping(written: Written, schema: Schema) -> str:
    problem = f"{written.subject} must be a mapping"
    value = written.value
    if isinstance(value, list):
        has_dashes = value and isinstance(value[0], dict)
        advice = "remove the dashes" if has_dashes else "write `key: value` lines without dashes"
        return f"{problem}, not a list; {advice}"
    missing = re.fullmatch(r"([a-zA-Z][\w./-]*):(\S+)", written.text)
    if missing and schema.member(missing[1]):
        return f"put a space after the colon: `{missing[1]}: {missing[2]}`"
    fields = schema.fields[:3]
    if fields:
        return f"{problem} with fields such as {', '.join(f'`{name}`' for name in fields)}"
    return f"{problem} of `key: value` lines"


def _text(written: Written, schema: Schema) -> str:
    """Check a string in a field that takes strings."""
    value = written.value
    allowed = [choice for choice in schema.body.get("enum", ()) if isinstance(choice, str)]
    if schema.type == "int-or-string" and value.isdecimal():
        return f"remove the quotes: {written.instead(written.text)}"
    if allowed and value and value not in allowed:
        close = nearest(value, allowed)
        if close:
            return f"did you mean {written.instead(close)}?"
        return f"{written.subject} must be one of {', '.join(sorted(allowed))}"
    if schema.body.get("format") == "byte":
        try:
            base64.b64decode("".join(value.split()), validate=True)
        except ValueError:
            return f"{written.subject} must be base64; a Secret takes plain text under `stringData`"
    return ""


def _quantity(written: Written) -> str:
    with suppress(QuantityError):
        parse_quantity(str(written.value).strip())
        return ""
    is_cpu = "cpu" in written.key
    amount = _AMOUNT.fullmatch(written.text)
    if amount and written.text == written.value:
        number = amount[1].replace(",", ".")
        unit = amount[2].lower()
        found = _BYTE_UNIT.fullmatch(unit)
        if found and not is_cpu:
            letter = (found[1] or found[4]).upper()
            units = [f"{letter}i"] if found[2] else [letter.replace("K", "k"), f"{letter}i"]
            return f"write {' or '.join(written.instead(number + unit) for unit in units)}"
        if unit in _OTHER_UNITS:
            return f"write {written.instead(number + _OTHER_UNITS[unit])}"
    return f"{written.subject} must be a quantity such as {'`2` or `500m`' if is_cpu else '`128Mi` or `2G`'}"

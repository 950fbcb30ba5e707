"""Parse YAML into the JSON values that kubectl would send: plain data only, within limits, with line numbers.

Scalars follow kubectl's YAML library, which is neither YAML 1.2 nor PyYAML's 1.1: `no` is false, `012` is ten, `1e3` is
1000, `1:30` and dates are strings, and keys become strings.

Values are built from the parser's events rather than by PyYAML's composer. The composer rejects a redefined anchor,
which YAML allows, and it cannot stop at a limit. Here every node is charged to a budget as it is read, and an alias
costs as much as the node it refers to.
"""

import math
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

import orjson
import yaml

from windlass.apimachinery.parsing.jsonparse import MAX_DEPTH, MAX_DUPLICATES, Parsed
from windlass.config.text import EncodingError, decode_text, paste_hint
from windlass.errors import BadRequestError, TooLargeError

# kube-apiserver's default limit on a request body.
MAX_BYTES = 3 * 1024 * 1024
MAX_NODES = 200_000

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_MAX_PATH_LENGTH = 512
_TAG = "tag:yaml.org,2002:"
_BOOLEANS = {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"), False),
}
_TAGGED_TYPES: dict[str, tuple[type, ...]] = {
    "int": (int,),
    "float": (int, float),
    "bool": (bool,),
    "null": (type(None),),
}
_NULLS = frozenset({"", "~", "null", "Null", "NULL"})
_FLOAT = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_INTEGER = re.compile(r"[-+]?(0[xX][0-9a-fA-F]+|0[bB][01]+|0[oO]?[0-7]+|[1-9][0-9]*|0)")
_NOT_FINITE = re.compile(r"[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)")


class CharacterError(BadRequestError):
    """A stream has a control character. The parser reads ahead, so it may be in a later document than the current one."""


class Position(NamedTuple):
    """The line of a value, counted from 1, and the positions of its members by key or index."""

    line: int
    members: "dict[str | int, Position] | None" = None


class Document(NamedTuple):
    """One document of a stream. `duplicates` lists the paths of repeated keys; the last value wins."""

    value: Any
    position: Position
    duplicates: list[str]


@dataclass(slots=True)
class Budget:
    """How much more may be parsed, with aliases expanded. Several streams may share one budget."""

    nodes: int = MAX_NODES
    characters: int = MAX_BYTES


def parse_yaml(body: bytes) -> Parsed:
    """Parse a single mapping or sequence. Empty documents, as after a closing `---`, are ignored.

    Raises BadRequestError, which names the line, and TooLargeError.
    """
    if len(body) > MAX_BYTES:
        raise TooLargeError(f"the YAML body is longer than {MAX_BYTES} bytes")
    try:
        documents = parse_documents(decode_text(body), Budget())
    except EncodingError as error:
        raise BadRequestError(str(error)) from None
    first = next(documents, None)
    if first is None or not isinstance(first.value, dict | list):
        raise BadRequestError("the YAML body must be one mapping")
    if (second := next(documents, None)) is not None:
        raise BadRequestError(
            f"line {second.position.line}: found a second YAML document where only one is allowed; "
            "`windlass apply` and /apis/windlass.dev/v1/manifests accept several"
        )
    return Parsed(first.value, first.duplicates)


def parse_documents(text: str, budget: Budget) -> Iterator[Document]:
    """Yield the documents of a stream that are not empty.

    Raises BadRequestError and TooLargeError, whose messages start with the line.
    """
    if len(text) > budget.nodes:
        _reject_too_many_nodes(text, budget.nodes)
    events = yaml.parse(text, Loader=_LOADER)
    document = None
    try:
        for event in events:
            # A document is complete only when the next one starts: text that trails it is an error of its own.
            if document and document.value is not None and not isinstance(event, yaml.DocumentEndEvent):
                yield document
            if isinstance(event, yaml.DocumentStartEvent):
                document = _Builder(events, budget).document()
    except yaml.MarkedYAMLError as error:
        raise BadRequestError(_describe_syntax_error(error, text)) from None
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, max(text.find(chr(error.character)), 0)) + 1
        raise CharacterError(f"line {line}: invalid YAML: character U+{error.character:04X} is not allowed") from None


def _reject_too_many_nodes(text: str, limit: int) -> None:
    """Count nodes without building them, which is far cheaper. Other errors are left to the builder."""
    depth = 0
    with suppress(yaml.YAMLError):
        for event in yaml.parse(text, Loader=_LOADER):
            if isinstance(event, yaml.NodeEvent):
                limit -= 1
            if isinstance(event, yaml.CollectionStartEvent):
                depth += 1
            elif isinstance(event, yaml.CollectionEndEvent):
                depth -= 1
            if limit < 0:
                raise TooLargeError(f"{_place(event)}: the YAML has too many values")
            if depth > MAX_DEPTH:
                return


def _describe_syntax_error(error: yaml.MarkedYAMLError, text: str) -> str:
    mark = error.problem_mark
    line, column = (mark.line, mark.column) if mark is not None else (0, 0)
    message = f"line {line + 1} column {column + 1}: invalid YAML: {error.problem}"
    if (start := error.context_mark) is not None:
        message += f" ({error.context} that starts on line {start.line + 1})"
    source = "".join(text.split("\n", line + 1)[line : line + 1])
    if "\t" in source[: len(source) - len(source.lstrip())]:
        message += "; indent with spaces, not tabs"
    return message + paste_hint(text, line + 1)


class _Node(NamedTuple):
    value: Any
    position: Position
    height: int = 0


class _Anchor(NamedTuple):
    node: _Node
    nodes: int
    characters: int


class _Builder:
    """Builds one document from its events."""

    def __init__(self, events: Iterator[Any], budget: Budget) -> None:
        self._events = events
        self._budget = budget
        self._anchors: dict[str, _Anchor] = {}
        self._duplicates: list[str] = []

    def document(self) -> Document:
        """Read the root node."""
        root = self._node(next(self._events), "", 0)
        # Callers change values in place, so an alias must not share its value with the anchor.
        value = orjson.loads(orjson.dumps(root.value)) if self._anchors else root.value
        return Document(value, root.position, sorted(self._duplicates))

    def _node(self, event: Any, path: str, depth: int) -> _Node:
        if isinstance(event, yaml.AliasEvent):
            return self._alias(event, depth)
        nodes, characters = self._budget.nodes, self._budget.characters
        position = Position(event.start_mark.line + 1)
        if isinstance(event, yaml.ScalarEvent):
            self._charge(event, 1, len(event.value))
            node = _Node(_scalar(event), position)
        else:
            self._charge(event, 1, 0)
            _check_depth(event, depth + 1)
            read = self._mapping if isinstance(event, yaml.MappingStartEvent) else self._sequence
            node = read(event, path[:_MAX_PATH_LENGTH], depth + 1)
        if event.anchor is not None:
            self._anchors[event.anchor] = _Anchor(
                node, nodes - self._budget.nodes, characters - self._budget.characters
            )
        return node

    def _alias(self, event: Any, depth: int) -> _Node:
        anchor = self._anchors.get(event.anchor)
        if anchor is None:
            raise _invalid(event, f"alias *{event.anchor} refers to no earlier anchor in this document")
        self._charge(event, anchor.nodes, anchor.characters)
        _check_depth(event, depth + anchor.node.height)
        return anchor.node

    def _charge(self, event: Any, nodes: int, characters: int) -> None:
        budget = self._budget
        budget.nodes -= nodes
        budget.characters -= characters
        if budget.nodes < 0 or budget.characters < 0:
            raise TooLargeError(f"{_place(event)}: the YAML is too large, counting each alias as a copy of its anchor")

    def _sequence(self, start: Any, path: str, depth: int) -> _Node:
        _check_tag(start, "seq")
        items: list[_Node] = []
        while not isinstance(event := next(self._events), yaml.SequenceEndEvent):
            items.append(self._node(event, f"{path}[{len(items)}]", depth))
        position = Position(start.start_mark.line + 1, {index: item.position for index, item in enumerate(items)})
        return _Node([item.value for item in items], position, 1 + max((item.height for item in items), default=0))

    def _mapping(self, start: Any, path: str, depth: int) -> _Node:
        _check_tag(start, "map")
        values: dict[str, Any] = {}
        merged: dict[str, Any] = {}
        positions: dict[str | int, Position] = {}
        height = 0
        while not isinstance(event := next(self._events), yaml.MappingEndEvent):
            key = _key(event, self._node(event, path, depth).value)
            inner = f"{path}.{key}" if path else key
            node = self._node(next(self._events), inner, depth)
            height = max(height, node.height)
            if key == "<<" and isinstance(event, yaml.ScalarEvent) and not event.style:
                for source in _merge_sources(event, node.value):
                    merged.update({name: value for name, value in source.items() if name not in merged})
                continue
            if key in values and len(self._duplicates) < MAX_DUPLICATES:
                self._duplicates.append(inner)
            values[key] = node.value
            positions[key] = Position(event.start_mark.line + 1, node.position.members)
        return _Node(merged | values, Position(start.start_mark.line + 1, positions), height + 1)


def _place(event: Any) -> str:
    return f"line {event.start_mark.line + 1} column {event.start_mark.column + 1}"


def _invalid(event: Any, problem: str) -> BadRequestError:
    return BadRequestError(f"{_place(event)}: invalid YAML: {problem}")


def _check_depth(event: Any, depth: int) -> None:
    if depth > MAX_DEPTH:
        raise _invalid(event, f"nested deeper than {MAX_DEPTH} levels")


def _check_tag(event: Any, expected: str) -> None:
    if event.tag not in (None, "!", _TAG + expected):
        raise _invalid(event, f"the tag {event.tag!r} is not supported")


def _merge_sources(event: Any, value: Any) -> list[dict[str, Any]]:
    sources = value if isinstance(value, list) else [value]
    if not all(isinstance(source, dict) for source in sources):
        raise _invalid(event, "<< takes a mapping or a list of mappings")
    return sources


def _key(event: Any, value: Any) -> str:
    if isinstance(value, dict | list):
        raise _invalid(event, "a key must be a scalar; if this is a {{ template }}, render it first")
    if isinstance(value, str) and value.startswith("\u00a0") and not getattr(event, "style", None):
        raise _invalid(event, "the line is indented with no-break spaces (U+00A0); use ordinary spaces")
    if isinstance(value, bool):
        return "true" if value else "false"
    return "null" if value is None else str(value)


def _scalar(event: Any) -> Any:
    text: str = event.value
    if "\0" in text:
        raise _invalid(event, "a string contains a NUL character")
    untagged = event.tag in (None, "!")
    if event.tag == _TAG + "str" or (untagged and not event.implicit[0]):
        return text
    value = plain_value(text)
    if isinstance(value, float) and not math.isfinite(value):
        raise _invalid(event, f"the number {text[:40]} is not finite; quote it if it is a string")
    if not untagged and not isinstance(value, _TAGGED_TYPES.get(event.tag.removeprefix(_TAG), ())):
        raise _invalid(event, f"the tag {event.tag!r} is not supported for this value")
    return value


def plain_value(text: str) -> Any:
    """Return the value of a scalar that is written without quotes."""
    if text in _NULLS:
        return None
    if text in _BOOLEANS:
        return _BOOLEANS[text]
    if _NOT_FINITE.fullmatch(text):
        return math.inf
    bare = text.replace("_", "") if text[:1] in "+-0123456789" else text
    if _INTEGER.fullmatch(bare) and len(bare) <= 70:
        return _integer(bare)
    if not _FLOAT.fullmatch(bare):
        return text
    number = float(bare)
    return int(number) if number.is_integer() and abs(number) < 2**63 else number  # Go writes 1000.0 as 1000


def _integer(text: str) -> int | float:
    digits = text.lstrip("+-").lower()
    if digits.startswith("0") and len(digits) > 1 and digits[1] not in "xbo":
        digits = f"0o{digits[1:]}"
    value = int(digits, 0) * (-1 if text.startswith("-") else 1)
    return value if -(2**63) <= value < 2**63 else float(value)

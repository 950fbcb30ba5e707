"""Parse YAML into the JSON values that kubectl would send: plain data only, within limits, with line numbers.

Values are built from the parser's events rather than by PyYAML's composer. The composer rejects a redefined anchor,
which YAML allows, and it cannot stop at a limit. Here every node is charged to a budget as it is read, and an alias
costs as much as the node it refers to.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

import orjson
import yaml

from windlass.apimachinery.parsing.jsonparse import MAX_DEPTH, MAX_DUPLICATES, Parsed
from windlass.apimachinery.parsing.scalars import TAG, scalar_value
from windlass.config.text import EncodingError, decode_text, paste_hint
from windlass.errors import BadRequestError, TooLargeError

# kube-apiserver's default limit on a request body.
MAX_BYTES = 3 * 1024 * 1024
MAX_NODES = 200_000

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_MAX_PATH_LENGTH = 512
_QUOTE_ESCAPE = r"(\\\\)|\\(?=')"
_BACKSLASH = "\ue000"
"""Replaces the backslash of `\\'` during parsing. kubectl allows that escape in double quotes, and libyaml does not."""


class CharacterError(BadRequestError):
    """A stream has a control character.

    The parser reads ahead, so it may be in a later document than the current one.
    """


class Position(NamedTuple):
    """The line of a value, counted from 1, and the positions of its members by key or index."""

    line: int
    members: dict[str | int, Position] | None = None
    text: str = ""
    """A scalar as it was written, such as `yes` or `1.10`."""
    tag: str = ""
    """Only from `parse_untyped_documents`: the value's tag, `!` for a quoted scalar, or ''."""
    key_tag: str = ""
    """The same for the key that the value belongs to."""


class Document(NamedTuple):
    """One document of a stream. `duplicates` lists the paths of repeated keys; the last value wins."""

    value: Any
    position: Position
    duplicates: list[str]
    duplicate_lines: tuple[tuple[int, str], ...] = ()
    """The line and the name of each repeated key."""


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
    second = next(documents, None)
    if second is not None:
        raise BadRequestError(
            f"line {second.position.line}: found a second YAML document where only one is allowed; "
            "`windlass apply` and /apis/windlass.dev/v1/manifests accept several"
        )
    return Parsed(first.value, first.duplicates, first.duplicate_lines)


def parse_documents(text: str, budget: Budget) -> Iterator[Document]:
    """Yield the documents of a stream that are not empty.

    Raises BadRequestError and TooLargeError, whose messages start with the line.
    """
    return _documents(text, budget, _Builder)


def parse_untyped_documents(text: str, budget: Budget) -> Iterator[Document]:
    """Yield the documents of a format that has its own types and tags. Errors are those of `parse_documents`.

    Every scalar stays text, and its position has its tag. Unlike in kubectl, `<<` never replaces a mapping's own keys.
    """
    return _documents(text, budget, _UntypedBuilder)


def _documents(text: str, budget: Budget, builder: type[_Builder]) -> Iterator[Document]:
    if len(text) > budget.nodes:
        _reject_too_many_nodes(text, budget.nodes)
    events = _events(text)
    document = None
    try:
        for event in events:
            # A document is complete only when the next one starts: text that trails it is an error of its own.
            if document and document.value is not None and not isinstance(event, yaml.DocumentEndEvent):
                yield document
            if isinstance(event, yaml.DocumentStartEvent):
                document = builder(events, budget).document()
    except yaml.MarkedYAMLError as error:
        raise BadRequestError(_describe_syntax_error(error, text)) from None
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, max(text.find(chr(error.character)), 0)) + 1
        raise CharacterError(f"line {line}: invalid YAML: character U+{error.character:04X} is not allowed") from None


def _events(text: str) -> Iterator[Any]:
    if "\\'" not in text or _BACKSLASH in text:
        return iter(yaml.parse(text, Loader=_LOADER))
    return map(_restored, yaml.parse(re.sub(_QUOTE_ESCAPE, lambda found: found[1] or _BACKSLASH, text), Loader=_LOADER))


def _restored(event: Any) -> Any:
    if isinstance(event, yaml.ScalarEvent):
        event.value = (
            event.value.replace(_BACKSLASH + "'", "'") if event.style == '"' else event.value.replace(_BACKSLASH, "\\")
        )
    return event


def _reject_too_many_nodes(text: str, limit: int) -> None:
    """Count nodes without building them, which is far cheaper. Other errors are left to the builder."""
    depth = 0
    with suppress(yaml.YAMLError):
        for event in _events(text):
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
    start = error.context_mark
    if start is not None:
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
        self._duplicate_lines: list[tuple[int, str]] = []

    def document(self) -> Document:
        """Read the root node."""
        root = self._node(next(self._events), "", 0)
        # Callers change values in place, so an alias must not share its value with the anchor.
        value = orjson.loads(orjson.dumps(root.value)) if self._anchors else root.value
        return Document(value, root.position, sorted(self._duplicates), tuple(self._duplicate_lines))

    def _node(self, event: Any, path: str, depth: int) -> _Node:
        if isinstance(event, yaml.AliasEvent):
            return self._alias(event, depth)
        nodes = self._budget.nodes
        characters = self._budget.characters
        line = event.start_mark.line + 1
        if isinstance(event, yaml.ScalarEvent):
            self._charge(event, 1, len(event.value))
            node = self._scalar(event, line)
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

    def _scalar(self, event: Any, line: int) -> _Node:
        try:
            value = scalar_value(event.value, event.tag, is_plain=not event.style)
        except ValueError as error:
            raise _invalid(event, str(error)) from None
        return _Node(value, Position(line, None, event.value))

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
        tag = self._collection_tag(start, "seq")
        items: list[_Node] = []
        for event in self._events_until(yaml.SequenceEndEvent):
            items.append(self._node(event, f"{path}[{len(items)}]", depth))
        members: dict[str | int, Position] = {index: item.position for index, item in enumerate(items)}
        position = Position(start.start_mark.line + 1, members, "", tag)
        return _Node([item.value for item in items], position, 1 + max((item.height for item in items), default=0))

    def _events_until(self, end: type) -> Iterator[Any]:
        """Yield the first event of each member of a collection. The caller consumes the member's other events."""
        for event in self._events:
            if isinstance(event, end):
                return
            yield event

    def _mapping(self, start: Any, path: str, depth: int) -> _Node:
        self._collection_tag(start, "map")
        values: dict[str, Any] = {}
        positions: dict[str | int, Position] = {}
        height = 0
        for event in self._events_until(yaml.MappingEndEvent):
            key = _key(event, self._node(event, path, depth).value)
            inner = f"{path}.{key}" if path else key
            node = self._node(next(self._events), inner, depth)
            height = max(height, node.height)
            if key == "<<" and _is_merge_key(event):
                # kubectl lets a merge replace the keys before it. YAML does not, so those count as repeated.
                merged = {
                    name: merged
                    for source in reversed(_merge_sources(event, node.value))
                    for name, merged in source.items()
                }
                for name in (name for name in merged if name in positions and merged[name] != values[name]):
                    self._note_duplicate(event, name, f"{path}.{name}" if path else name)
                values |= merged
                continue
            if key in positions:
                self._note_duplicate(event, key, inner)
            values[key] = node.value
            positions[key] = Position(event.start_mark.line + 1, node.position.members, node.position.text)
        return _Node(values, Position(start.start_mark.line + 1, positions), height + 1)

    def _collection_tag(self, start: Any, expected: str) -> str:
        if start.tag not in (None, "!", TAG + expected):
            raise _invalid(start, f"the tag {start.tag!r} is not supported")
        return ""

    def _note_duplicate(self, event: Any, key: str, path: str) -> None:
        if len(self._duplicates) < MAX_DUPLICATES:
            self._duplicates.append(path)
            self._duplicate_lines.append((event.start_mark.line + 1, key))


class _UntypedBuilder(_Builder):
    """Leaves scalars and tags to the caller, and rejects a repeated key."""

    def _scalar(self, event: Any, line: int) -> _Node:
        return _Node(event.value, Position(line, None, event.value, event.tag or ("!" if event.style else "")))

    def _collection_tag(self, start: Any, expected: str) -> str:  # noqa: ARG002
        return str(start.tag or "")

    def _mapping(self, start: Any, path: str, depth: int) -> _Node:
        members: dict[str, _Node] = {}
        own_keys: set[str] = set()
        for event in self._events_until(yaml.MappingEndEvent):
            key_node = self._node(event, path, depth)
            key = _key(event, key_node.value)
            if key in own_keys:
                raise _invalid(event, f"the key {key[:80]!r} is repeated; join the two entries or remove one")
            own_keys.add(key)
            node = self._node(next(self._events), path, depth)
            if key == "<<" and _is_merge_key(event):
                members = _merged_members(event, node) | members
            else:
                position = node.position._replace(line=key_node.position.line, key_tag=key_node.position.tag)
                members[key] = node._replace(position=position)
        values = {key: node.value for key, node in members.items()}
        positions: dict[str | int, Position] = {key: node.position for key, node in members.items()}
        height = 1 + max((node.height for node in members.values()), default=0)
        return _Node(values, Position(start.start_mark.line + 1, positions, "", start.tag or ""), height)


def _merged_members(event: Any, merged: _Node) -> dict[str, _Node]:
    """Return the members that `<<` adds. The first mapping that has a key wins."""
    sources = _merge_sources(event, merged.value)
    positions = (merged.position.members or {}).values() if isinstance(merged.value, list) else [merged.position]
    members: dict[str, _Node] = {}
    for source, position in zip(sources, positions, strict=True):
        for key, member in (position.members or {}).items():
            members.setdefault(str(key), _Node(source[str(key)], member, merged.height - 1))
    return members


def _place(event: Any) -> str:
    return f"line {event.start_mark.line + 1} column {event.start_mark.column + 1}"


def _invalid(event: Any, problem: str) -> BadRequestError:
    return BadRequestError(f"{_place(event)}: invalid YAML: {problem}")


def _check_depth(event: Any, depth: int) -> None:
    if depth > MAX_DEPTH:
        raise _invalid(event, f"nested deeper than {MAX_DEPTH} levels")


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


def _is_merge_key(event: Any) -> bool:
    is_plain = isinstance(event, yaml.ScalarEvent) and not event.style and event.tag is None
    return is_plain or getattr(event, "tag", None) == TAG + "merge"

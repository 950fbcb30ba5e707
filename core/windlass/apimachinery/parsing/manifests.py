"""Split a manifest file into its objects, and remember where each one is.

A file is a YAML stream, or one or more JSON values. A `List`, or a plain array, stands for its items.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.parsing.jsonparse import parse_object
from windlass.apimachinery.parsing.scalars import as_go_writes
from windlass.apimachinery.parsing.yamlparse import Budget, CharacterError, Document, Position, parse_documents
from windlass.apimachinery.types import Obj
from windlass.config.text import EncodingError, decode_text
from windlass.errors import BadRequestError, TooLargeError

_NOT_SPACE = re.compile(r"\S")
_MAY_HAVE_FLOATS = re.compile(r"[0-9][.eE][-+0-9]")
_API_VERSION = re.compile(r"([a-z0-9][-a-z0-9.]*/)?[a-z0-9][-a-z0-9]*")
_LIST_KEY = re.compile(r"\[(?:([0-9]{1,9})|[^\]]*)\]")


@dataclass(frozen=True, slots=True)
class Manifest:
    """One object of a file. `document` counts the file's non-empty documents from 1."""

    obj: Obj
    file: str
    document: int
    position: Position
    duplicates: tuple[str, ...] = ()

    @property
    def api_version(self) -> str:
        """The object's `apiVersion`."""
        return str(self.obj["apiVersion"])

    @property
    def kind(self) -> str:
        """The object's `kind`."""
        return str(self.obj["kind"])

    @property
    def name(self) -> str:
        """The object's `metadata.name`."""
        return str(self.obj["metadata"]["name"])

    @property
    def namespace(self) -> str:
        """The object's `metadata.namespace`, or '' if it has none."""
        return str(self.obj["metadata"].get("namespace") or "")

    def namespace_in(self, required: str) -> str:
        """Return the object's namespace, or else `required`. Raises BadRequestError if both are set and differ."""
        if required and self.namespace not in ("", required):
            raise BadRequestError(
                f'the object is in the namespace "{self.namespace}", not in "{required}"; change it, or leave out -n'
            )
        return self.namespace or required

    def line_of(self, field: str = "") -> int:
        """Return the line of a field such as `spec.containers[0].image`, or of its nearest ancestor in the file."""
        position = self.position
        rest = field.removeprefix(".")
        while rest and position.members:
            step = _next_step(position.members, rest)
            if step is None:
                break
            position = position.members[step[0]]
            rest = rest[step[1] :].removeprefix(".")
        return position.line

    def locate(self, field: str = "") -> str:
        """Return `app.yaml: document 2, line 14`, for the start of an error message. Line 0 stands for none."""
        if not self.position.line:
            return f'{self.kind} "{self.name}"'
        return f"{_document_name(self.file, self.document)}, line {self.line_of(field)}"


def parse_manifests(data: bytes, budget: Budget, file: str = "") -> list[Manifest]:
    """Return the objects of a file, each with an apiVersion, a kind and a name.

    Raises BadRequestError and TooLargeError, which name the file, the document and the line.
    """
    return [_checked(manifest) for manifest in split_manifests(data, budget, file)]


def split_manifests(data: bytes, budget: Budget, file: str = "", *, ends_line: bool = True) -> list[Manifest]:
    """Like `parse_manifests`, but check only the syntax: `obj` may be any value.

    `ends_line` adds a missing final line break, which a `|` block keeps. kubectl does that, and the kubelet does not.
    """
    documents: list[Document] = []
    try:
        text = decode_text(data)
        documents.extend(_documents(text.removesuffix("\n") + "\n" if ends_line else text, budget))
    except (EncodingError, CharacterError, TooLargeError) as error:
        kind = TooLargeError if isinstance(error, TooLargeError) else BadRequestError
        raise kind(f"{file}: {error}" if file else str(error)) from None
    except BadRequestError as error:
        raise BadRequestError(f"{_document_name(file, len(documents) + 1)}, {error}") from None
    return [
        Manifest(value, file, number, position, duplicates)
        for number, document in enumerate(documents, 1)
        for value, position, duplicates in _objects(document.value, document.position, tuple(document.duplicates))
    ]


def _document_name(file: str, number: int) -> str:
    return f"{file}: document {number}" if file else f"document {number}"


def _next_step(members: dict[str | int, Position], path: str) -> tuple[str | int, int] | None:
    """Return the member that a path starts with, and how many characters name it. Keys may contain dots."""
    if bracket := _LIST_KEY.match(path):
        key = bracket[0][1:-1] if bracket[1] is None else int(bracket[1])
        return (key, bracket.end()) if key in members else None
    ends = [match.start() for match in re.finditer(r"[.\[]|$", path[:512])]
    return next(((path[:end], end) for end in reversed(ends) if path[:end] in members), None)


def _documents(text: str, budget: Budget) -> Iterator[Document]:
    """Read JSON as JSON, since YAML lacks some of its escapes and cannot separate values by white space alone."""
    spans = _json_spans(text)
    if spans is None:
        yield from parse_documents(text, budget)
        return
    line = 1
    counted = 0
    for start, end in spans:
        line += text.count("\n", counted, start)
        counted = start
        yield _json_document(text[start:end], line, budget)


def _json_spans(text: str) -> list[tuple[int, int]] | None:
    """Return where each JSON object or array of a text is, or None if the text is anything else."""
    decoder = json.JSONDecoder()
    spans = []
    end = 0
    while found := _NOT_SPACE.search(text, end):
        if found[0] not in "{[":
            return None
        try:
            _, end = decoder.raw_decode(text, found.start())
        except ValueError, RecursionError:
            return None
        spans.append((found.start(), end))
    return spans


def _json_document(text: str, line: int, budget: Budget) -> Document:
    try:
        position = _shifted(next(parse_documents(text, budget)).position, line - 1)
    except BadRequestError:
        position = Position(line)  # JSON parsers report no positions, and this JSON is not also YAML
    try:
        parsed = parse_object(text.encode())
    except BadRequestError as error:
        raise BadRequestError(f"line {line}: {error}") from None
    value = _with_whole_numbers(parsed.value) if _MAY_HAVE_FLOATS.search(text) else parsed.value
    return Document(value, position, parsed.duplicates)


def _with_whole_numbers(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _with_whole_numbers(member) for key, member in value.items()}
    if isinstance(value, list):
        return list(map(_with_whole_numbers, value))
    return as_go_writes(value) if isinstance(value, float) else value


def _shifted(position: Position, lines: int) -> Position:
    if not lines:
        return position
    members = position.members and {key: _shifted(member, lines) for key, member in position.members.items()}
    return Position(position.line + lines, members, position.text)


def _objects(
    value: Any, position: Position, duplicates: tuple[str, ...]
) -> Iterator[tuple[Any, Position, tuple[str, ...]]]:
    """Yield a value, or the items of a list, recursively."""
    prefix = ""
    defaults = {}
    if isinstance(value, dict) and "items" in value and str(value.get("kind")).endswith("List"):
        if value["kind"] != "List":  # the API omits the type of a PodList's items
            defaults = {"apiVersion": value.get("apiVersion"), "kind": value["kind"].removesuffix("List")}
        prefix = "items"
        position = (position.members or {}).get("items", position)
        value = value["items"] or []
    if not isinstance(value, list):
        yield value, position, duplicates
        return
    for index, item in enumerate(value):
        start = f"{prefix}[{index}]."
        yield from _objects(
            defaults | item if isinstance(item, dict) else item,
            (position.members or {}).get(index, position),
            tuple(path.removeprefix(start) for path in duplicates if path.startswith(start)),
        )


def _checked(manifest: Manifest) -> Manifest:
    obj: Any = manifest.obj
    if not isinstance(obj, dict):
        raise BadRequestError(f"{manifest.locate()}: expected an object with apiVersion, kind and metadata")
    metadata = obj["metadata"] if isinstance(obj.get("metadata"), dict) else {}
    fields = {"apiVersion": obj.get("apiVersion"), "kind": obj.get("kind"), "metadata.name": metadata.get("name")}
    if metadata.get("namespace") not in (None, ""):
        fields["metadata.namespace"] = metadata["namespace"]
    for field, value in fields.items():
        if value in (None, ""):
            generated = field == "metadata.name" and metadata.get("generateName")
            hint = "; an object with generateName can only be created, not applied" if generated else ""
            raise BadRequestError(f"{manifest.locate(field)}: {field} is required{hint}")
        if not isinstance(value, str):
            raise BadRequestError(f"{manifest.locate(field)}: {field} must be a string; put it in quotes")
    if not _API_VERSION.fullmatch(manifest.api_version):
        raise BadRequestError(
            f"{manifest.locate('apiVersion')}: "
            f"apiVersion {manifest.api_version[:100]!r} is not of the form v1 or apps/v1"
        )
    for field in ("apiVersion", "kind", "metadata"):
        if field in manifest.duplicates:  # the last value would win, and a whole object would be dropped
            raise BadRequestError(
                f"{manifest.locate(field)}: {field} appears twice; separate objects with a `---` line"
            )
    return manifest

"""Parse a Compose file into typed, interpolated values."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from windlass.documents import Document, Position, parse_untyped_documents
from windlass.errors import BadRequestError, TooLargeError
from windlass_compose.loading.interpolation import interpolate
from windlass_compose.loading.scalars import typed_value
from windlass_compose.loading.session import InvalidKeyError, Keys, Session, blaming
from windlass_compose.loading.source import ComposeError

_RESET = "!reset"
_OVERRIDE = "!override"
Resets = dict[str | int, "Resets | None"]
"""A tree of keys. None marks one with `!reset` or `!override`, which discards the earlier value."""


@dataclass(frozen=True, slots=True)
class File:
    """A parsed Compose file. Each of its documents overrides those before it."""

    path: str
    name: str
    """The path as messages show it."""
    documents: list[Document]


def parse_file(path: str, name: str, content: bytes, session: Session) -> File:
    """Parse a file. Raises ComposeError."""
    try:
        documents = list(parse_untyped_documents(session.decode(name, content), session.budget))
    except (BadRequestError, TooLargeError) as error:
        raise ComposeError(f"{name}: {error}") from None
    session.charge_documents(name, len(documents))
    for document in documents:
        if not isinstance(document.value, dict):
            raise ComposeError(
                f"{name}: line {document.position.line}: expected a mapping with the key `services`; "
                "if the document is empty, remove its `---`"
            )
    return File(path, name, documents)


@dataclass(slots=True)
class Evaluation:
    """Turns a document's text into values."""

    variables: Mapping[str, str]
    session: Session
    resets: Resets = field(default_factory=dict)

    def value(self, written: Any, position: Position, keys: Keys = ()) -> Any:
        """Return a value with its types, and its variables substituted. Raises InvalidKeyError."""
        if isinstance(written, str):
            with blaming(keys):
                value = typed_value(written, position.tag)
                return self._interpolated(value, keys) if isinstance(value, str) else value
        members = {}
        for key, member in (position.members or {}).items():
            inner = (*keys, key)
            if member.tag in (_RESET, _OVERRIDE):
                self._note_reset(inner)
            if isinstance(key, str):
                _check_key(key, member, inner)
            if member.tag != _RESET:
                members[key] = self.value(written[key], member, inner)
        return members if isinstance(written, dict) else list(members.values())

    def _interpolated(self, text: str, keys: Keys) -> str:
        self.session.unset.clear()
        result = interpolate(text, self.variables, self.session)
        if self.session.unset and len(keys) > 1 and keys[0] == "services":
            self.session.unset_by_service.setdefault(str(keys[1]), set()).update(self.session.unset)
        return result

    def _note_reset(self, keys: Keys) -> None:
        parent = self.resets
        for key in keys[:-1]:
            child = parent.setdefault(key, {})
            if child is None:
                return  # an enclosing key is reset already
            parent = child
        parent[keys[-1]] = None


def _check_key(key: str, member: Position, keys: Keys) -> None:
    with blaming(keys):
        is_text = isinstance(typed_value(key, member.key_tag), str)
    if not is_text:
        raise InvalidKeyError(keys, "a key must be a string; put it in quotes")

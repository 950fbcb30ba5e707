"""What all steps of one load share: the source, the limits, the warnings and the lines of the keys."""

import posixpath
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass.documents import Budget, EncodingError, Position, decode_text
from windlass.errors import ConfigError
from windlass_compose.loading.source import ComposeError, Source

Keys = tuple[str | int, ...]
"""The path to a value, such as `("services", "web", "ports", 0)`."""
NEEDS_LOCAL_FILES = "needs files of your machine, which the server cannot read; use `windlass apply -f FILE`"
# These limits bound the time and memory of a load, because the API server loads files from its users.
MAX_BYTES = Budget().characters
_MAX_READS = 2000
_MAX_DOCUMENTS = 2000
_MAX_COPIED_BYTES = 2 * MAX_BYTES
_MAX_WARNINGS = 100
_MAX_KEY_LENGTH = 80


class InvalidKeyError(Exception):
    """A key has an invalid value. `Session.locating` turns it into a ComposeError with the file and line."""

    def __init__(self, keys: Keys, problem: str) -> None:
        super().__init__(problem)
        self.keys = keys


def dotted(keys: Keys) -> str:
    """Return keys as messages show them: `services.web.ports[0]`."""
    return "".join(f"[{key}]" if isinstance(key, int) else f".{shown(key)}" for key in keys).removeprefix(".")


def shown(text: str) -> str:
    """Return a user's text shortened, and without characters that control a terminal."""
    return text if text.isprintable() and len(text) <= _MAX_KEY_LENGTH else repr(text[:_MAX_KEY_LENGTH])


class Reading(NamedTuple):
    """A Compose file, with the directory and the variables that its paths depend on."""

    path: str
    directory: str
    variables: Mapping[str, str]


@dataclass(slots=True)
class Session:
    """The state of one load. All its files share one budget."""

    source: Source
    budget: Budget = field(default_factory=Budget)
    warnings: list[str] = field(default_factory=list)
    unset: list[str] = field(default_factory=list)
    """The variables without a value that the last interpolated text refers to."""
    unset_by_service: dict[str, set[str]] = field(default_factory=dict)
    documents: list[tuple[str, Position]] = field(default_factory=list)
    """The name and the lines of every document. Later ones override earlier ones."""
    included_variables: dict[str, str] = field(default_factory=dict)
    """The values that the secrets and configs of included projects take from their own `.env`."""
    paths: set[str] = field(default_factory=set)
    """The absolute path of every file of the project."""
    reads: int = 0
    parsed_documents: int = 0
    copied_bytes: int = 0

    def warn(self, message: str) -> None:
        """Record a warning once."""
        if len(self.warnings) < _MAX_WARNINGS and message not in self.warnings:
            self.warnings.append(message)

    def charge(self, *, nodes: int = 0, characters: int = 0) -> None:
        """Count what an expansion adds to the project. Raises ValueError above the limit."""
        self.budget.nodes -= nodes
        self.budget.characters -= characters
        if self.budget.nodes < 0 or self.budget.characters < 0:
            raise ValueError("the project is too large with its variables and short syntax expanded; split it")

    def charge_copy(self, size_bytes: int) -> None:
        """Count a part that `extends` or an override processes again. Raises ValueError above the limit."""
        self.copied_bytes += size_bytes
        if self.copied_bytes > _MAX_COPIED_BYTES:
            raise ValueError("the project is too large with its overrides and `extends` expanded; split it")

    def charge_documents(self, name: str, count: int) -> None:
        """Count a file's documents, since each is searched for every message. Raises ComposeError above the limit."""
        self.parsed_documents += count
        if self.parsed_documents > _MAX_DOCUMENTS:
            raise ComposeError(f"{name}: the project has more than {_MAX_DOCUMENTS} YAML documents; join them")

    def name_of(self, path: str) -> str:
        """Return an absolute path as messages show it."""
        return path.removeprefix(posixpath.join(self.source.directory, ""))

    def read(self, path: str, *, required: bool = True) -> bytes | None:
        """Return a file's content, or None if it is optional and missing. Raises ValueError."""
        if self.source.files is None:
            raise ValueError(NEEDS_LOCAL_FILES)
        self.paths.add(path)
        self.reads += 1
        if self.reads > _MAX_READS:
            raise ValueError(f"the project reads more than {_MAX_READS} files; split it")
        try:
            return self.source.files.read(path, MAX_BYTES + 1)
        except OSError as error:
            if not required and isinstance(error, FileNotFoundError | NotADirectoryError | IsADirectoryError):
                return None
            raise ValueError(f"cannot read {path!r}: {error.strerror}; create the file or correct the path") from None
        except ConfigError as error:
            raise ValueError(str(error)) from None

    def decode(self, name: str, content: bytes) -> str:
        """Return the text of a file. Raises ComposeError."""
        if len(content) > MAX_BYTES:
            raise ComposeError(f"{name}: the file is longer than {MAX_BYTES} bytes; split it")
        try:
            return decode_text(content)
        except EncodingError as error:
            raise ComposeError(f"{name}: {error}") from None

    def locate(self, keys: Keys, document: tuple[str, Position] | None = None) -> str:
        """Return the file and line of a key or its closest parent: in one document, or in the last that has it."""
        best_depth = -1
        place = ""
        for name, root in [document] if document else self.documents:
            position = root
            depth = 0
            for key in keys:
                members = position.members or {}
                if key not in members:
                    break
                position = members[key]
                depth += 1
            if depth >= best_depth:
                best_depth = depth
                place = f"{name}: line {position.line}"
        return place

    @contextmanager
    def locating(self, document: tuple[str, Position] | None = None) -> Iterator[None]:
        """Turn an InvalidKeyError into a ComposeError that has the file and line."""
        try:
            yield
        except InvalidKeyError as error:
            parts = (self.locate(error.keys, document), dotted(error.keys), str(error))
            raise ComposeError(": ".join(part for part in parts if part)) from None


@contextmanager
def blaming(keys: Keys) -> Iterator[None]:
    """Attribute a ValueError to a key."""
    try:
        yield
    except ValueError as error:
        raise InvalidKeyError(keys, str(error)) from None

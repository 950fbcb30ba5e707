"""What the translation needs besides the model, and what it returns."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from windlass import Obj, WindlassError


class TranslationError(WindlassError):
    """A project cannot run in a cluster. Each line of the message names a key and what to do."""


@dataclass(frozen=True, slots=True)
class LocalFile:
    """A regular file. `name` is its path in the directory that was read, or '' if the file itself was read."""

    name: str
    content: bytes
    is_executable: bool = False


@dataclass(frozen=True, slots=True)
class LocalTree:
    """A file or a directory. `files` is empty if it `is_too_large`."""

    is_directory: bool
    files: Sequence[LocalFile] = ()
    is_too_large: bool = False


class LocalReader(Protocol):
    """The user's files and variables. `directory` is the absolute path of the project."""

    directory: str

    def variable(self, name: str) -> str | None:
        """Return a variable's value, or None if it is not set."""
        ...

    def read(self, path: str, max_bytes: int) -> LocalTree | None:
        """Return a file, or the files below a directory. Return None if the path does not exist. Raises OSError."""
        ...


@dataclass(frozen=True, slots=True)
class Deployed:
    """The project's workloads in the cluster, and the claims of its namespace by name."""

    workloads: Sequence[Obj] = ()
    claims: Mapping[str, Obj] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Survey:
    """What is known about the cluster. Without a client, as in the API server, nothing is."""

    deployed: Deployed = field(default_factory=Deployed)


@dataclass(frozen=True, slots=True)
class Translation:
    """The manifests in the order in which to apply them, and the warnings, each of which starts with a key."""

    manifests: list[Obj]
    warnings: list[str]

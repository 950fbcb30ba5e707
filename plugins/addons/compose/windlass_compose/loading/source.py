"""Where a project's files and variables come from. The loader reads nothing except through a `Source`."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from windlass.documents import decrypted
from windlass.errors import WindlassError


class ComposeError(WindlassError):
    """A Compose file cannot be used. The message names the file, the line or key, and what to do."""


class Files(Protocol):
    """Read access to the machine that the Compose files are on."""

    def read(self, path: str, max_bytes: int) -> bytes:
        """Return at most `max_bytes` of the file at an absolute path. Raises OSError and ConfigError."""


@dataclass(frozen=True, slots=True)
class Source:
    """The surroundings of a project. The default has no files and no variables, as on the API server."""

    files: Files | None = None
    variables: Mapping[str, str] = field(default_factory=dict)
    directory: str = "/"
    """The absolute path that the names of the given files are relative to."""


class _Disk:
    """The files of this machine."""

    def read(self, path: str, max_bytes: int) -> bytes:
        """Return at most `max_bytes` of a file, decrypted if sops has encrypted it. Raises OSError and ConfigError."""
        with open(path, "rb") as file:  # noqa: PTH123
            return decrypted(path, file.read(max_bytes))


def local_source() -> Source:
    """Return the files, variables and working directory of this process."""
    variables = {name: os.fsencode(value).decode(errors="replace") for name, value in os.environ.items()}
    return Source(_Disk(), variables, os.getcwd())  # noqa: PTH109

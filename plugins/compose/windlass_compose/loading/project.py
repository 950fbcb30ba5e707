"""Load a project from its files."""
# ruff: noqa: ARG001

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from windlass_compose.loading.source import ComposeError, Source


@dataclass(frozen=True, slots=True)
class Project:
    """A loaded project."""

    model: dict[str, Any]
    """What `docker compose config --format json` prints, except that `$` is not doubled and all `x-` keys are kept."""
    directory: str
    """The absolute path that relative paths were resolved against."""
    variables: Mapping[str, str]
    """The source's variables and those of `.env`. A secret or config with `environment` takes its value from here."""
    warnings: Sequence[str]

    def locate(self, *keys: str | int) -> str:
        """Return where a key of the model was written, such as `compose.yaml: line 7`, or its closest parent."""
        raise NotImplementedError


def load_project(
    files: Mapping[str, bytes],
    source: Source,
    *,
    name: str = "",
    default_name: str = "",
    profiles: Sequence[str] = (),
    env_files: Sequence[str] = (),
) -> Project:
    """Load Compose files, given by path and content. Later files override earlier ones. Raises ComposeError."""
    raise ComposeError("Compose files cannot be loaded yet")

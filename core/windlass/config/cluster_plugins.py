"""The plugins that a machine has installed from its cluster. A file in the data directory lists them."""

import json
import os
import sys
from pathlib import Path
from typing import Any, TypedDict

from windlass.errors import ConfigError

# The path of that file, and in a host agent the name of its node.
FILE_VARIABLE = "WINDLASS_CLUSTER_PLUGINS"
NODE_VARIABLE = "WINDLASS_CLUSTER_PLUGINS_NODE"


class Entry(TypedDict):
    """One distribution. `paths` are relative to the file. The host agents of `skipped_nodes` do not load it."""

    name: str
    version: str
    entry_points: list[str]
    paths: list[str]
    config: dict[str, dict[str, Any]]
    skipped_nodes: list[str]
    hooks: list[str]


def read_entries(path: Path | None = None) -> list[Entry]:
    """Return the entries of a file, by default this process's. Raises ConfigError."""
    name = path or os.environ.get(FILE_VARIABLE)
    try:
        return list(json.loads(Path(name).read_bytes())) if name else []
    except FileNotFoundError:
        return []
    except (OSError, ValueError, TypeError) as error:
        raise ConfigError(f"{name} is damaged ({error}); delete it, and run `windlass restart`") from error


def extend_path() -> None:
    """Make the plugins importable. They come last, so that none can hide one of Windlass's own libraries."""
    paths = [str(Path(os.environ[FILE_VARIABLE]).parent / path) for entry in read_entries() for path in entry["paths"]]
    sys.path += [path for path in dict.fromkeys(paths) if path not in sys.path]

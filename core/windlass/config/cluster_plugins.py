"""The plugins that a machine has installed from its cluster. A file in the data directory lists them."""

import json
import os
import sys
from pathlib import Path
from typing import Any, TypedDict

from windlass.errors import ConfigError
from windlass.parts import current_part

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


def own_node() -> str:
    """Return the node of the host agent that calls, or '' in another server, which may share the agent's process."""
    part = current_part()
    return os.environ.get(NODE_VARIABLE, "") if part is None or part.name == "hostagent" else ""


def read_entries(path: Path | None = None) -> list[Entry]:
    """Return the entries of a file, by default this process's. Raises ConfigError."""
    name = path or os.environ.get(FILE_VARIABLE)
    try:
        return list(json.loads(Path(name).read_bytes())) if name else []
    except FileNotFoundError:
        return []
    except (OSError, ValueError, TypeError) as error:
        raise ConfigError(f"{name} is damaged ({error}); delete it, and run `windlass restart`") from error


def read_paths(path: Path) -> list[str]:
    """Return the directories of the wheels that a file lists. Raises ConfigError."""
    paths = [str(path.absolute().parent / name) for entry in read_entries(path) for name in entry["paths"]]
    return list(dict.fromkeys(paths))


def extend_path() -> None:
    """Make the plugins importable, here and in children of `sys.executable`.

    They come last, so that none can hide one of Windlass's own libraries.
    """
    name = os.environ.get(FILE_VARIABLE)
    paths = read_paths(Path(name)) if name else []
    if not name or not paths:
        return
    from windlass.config.helper_environment import use_helper_environment  # noqa: PLC0415 - slow, and rarely needed

    sys.path += [path for path in paths if path not in sys.path]
    use_helper_environment(Path(name), paths)

"""Recall how the local cluster was started, so that a command loads the same plugins."""

import json
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.cli.local.datadir import DataDir
from windlass.config import INHERITED_VARIABLE, PLUGINS_VARIABLE


def recorded_options(data_dir: DataDir) -> dict[str, Any]:
    """Return the options of the last `up` or `join`. Empty if they are unreadable, which `windlass status` reports."""
    with suppress(OSError, ValueError, TypeError):
        return with_current_paths(dict(json.loads(data_dir.cluster_file.read_bytes())), data_dir)
    return {}


def with_current_paths(options: Mapping[str, Any], data_dir: DataDir) -> dict[str, Any]:
    """Return recorded options whose paths into the data directory have followed a move or a copy of it."""
    paths = {name: data_dir.follow(options[name]) for name in ("config", "inherited") if options.get(name)}
    if directories := options.get("plugins_dirs"):
        paths["plugins_dirs"] = os.pathsep.join(map(data_dir.follow, str(directories).split(os.pathsep)))
    return {**options, **paths}


def plugins_dirs_now() -> str:
    """Return the directories of one-file plugins that are configured for this process."""
    directories = os.environ.get(PLUGINS_VARIABLE, "").split(os.pathsep)
    return os.pathsep.join(str(Path(directory).resolve()) for directory in directories if directory)


def recall_plugins(data_dir: DataDir, config_path: Path | None = None) -> Path | None:
    """Use the local cluster's plugins in this process, unless others are configured.

    Return the configuration's path.
    """
    options = recorded_options(data_dir)
    if options.get("plugins_dirs") and not plugins_dirs_now():
        os.environ[PLUGINS_VARIABLE] = options["plugins_dirs"]
    if options.get("inherited"):
        os.environ[INHERITED_VARIABLE] = options["inherited"]
    recorded = Path(options.get("config", ""))
    return recorded if config_path is None and os.access(recorded, os.F_OK) and recorded.is_file() else config_path

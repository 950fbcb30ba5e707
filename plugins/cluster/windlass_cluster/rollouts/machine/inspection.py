"""`python -m windlass_cluster.rollouts.machine.inspection RESULT [CONFIG]`: `plugins check` for a new set of plugins.

It writes the hooks of each loaded third-party distribution to RESULT, as JSON. An upgrade or a restart gives the
null device instead, and then the machine is also checked against this release's defaults.
"""

import json
import os
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from packaging.utils import canonicalize_name

from windlass.cli.commands.plugins import find_problems
from windlass.cli.local.datadir import DataDir
from windlass.cli.process_commands import process_commands
from windlass.config import load_config
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass.config.option_files import read_options
from windlass.errors import ConfigError, WindlassError
from windlass.logs import silenced
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.mistakes import name_mistakes
from windlass_cluster.lifecycle.mount_caches import reject_mount_caches
from windlass_cluster.rollouts.upgrade.defaults.conflicts import find_conflicts


def main(result: str, config: str = "") -> None:
    """Exit with the problems, if there are any."""
    config_path = Path(config) if config else None
    try:
        manager = PluginManager(replace(load_config(config_path).plugins, on_contract_error="skip"))
        with silenced():
            manager.load()
            problems = find_problems(manager)
        if result == os.devnull:
            reject_mount_caches(_data_dir())
            problems += _option_problems(manager, config_path)
            problems += find_conflicts(_data_dir())
    except WindlassError as error:
        sys.exit(str(error))
    # `allowed` and `blocked` may name plugins that the cluster does not have yet, or any longer.
    harmless = name_mistakes(manager.config, manager.records)
    problems = [problem for problem in problems if problem not in harmless]
    if problems:
        sys.exit("\n".join(problems))
    hooks: dict[str, list[str]] = {}
    for record in manager.records.values():
        if record.is_third_party:
            hooks.setdefault(canonicalize_name(record.distribution), []).extend(record.hooks)
    Path(result).write_text(json.dumps(hooks))


def _option_problems(manager: PluginManager, config_path: Path | None) -> Iterator[str]:
    """Yield the errors in sections such as `[hostagent]`, with which that process would not start again."""
    with silenced():
        commands = process_commands(manager) if load_config(config_path).processes else {}
    for command in commands.values():
        try:
            read_options(command, config_path)
        except ConfigError as error:
            yield str(error)


def _data_dir() -> DataDir:
    """Return the machine's data directory, which no release passes as an argument."""
    return DataDir(Path(os.environ[FILE_VARIABLE]).parents[1])


if __name__ == "__main__":
    main(*sys.argv[1:])

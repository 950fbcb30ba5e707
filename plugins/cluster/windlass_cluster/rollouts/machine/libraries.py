"""Check that a rollout keeps the libraries of every plugin of a machine, which the command that planned it cannot see.

It reads only metadata, because the helper runs no third-party code.
"""

import sys
from collections.abc import Sequence
from pathlib import Path

from windlass.cli.machine_plugins import find_cluster_files
from windlass.config import load_config
from windlass.config.cluster_plugins import read_paths
from windlass.plugin.loading.requirements import describe_unmet, find_newly_unmet, read_packages
from windlass.plugin.loading.shared_modules import find_shared_modules
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError


def own_path(directory: RolloutDir) -> list[str]:
    """Return the module path without the cluster's plugins, which a command has on it."""
    return [path for path in sys.path if not Path(path).is_relative_to(directory.root)]


def current_path(host: Host) -> list[str]:
    """Return the module path of the machine's processes."""
    return [*own_path(RolloutDir(host.data_dir)), *read_paths(host.data_dir.cluster_plugins)]


def check_change(host: Host, new_path: Sequence[str]) -> None:
    """Raise RolloutError if a new module path has conflicts that the current one has not."""
    config = load_config(Path(host.cluster.config) if host.cluster.config else None).plugins
    files = find_cluster_files(config, host.cluster.plugins_dirs)
    before = read_packages(current_path(host), files)
    after = read_packages(new_path, files)
    conflicts = [describe_unmet(need, after, "would have") for need in find_newly_unmet(before, after)]
    known = {shared.names for shared in find_shared_modules(before.values())}
    conflicts += [str(shared) for shared in find_shared_modules(after.values()) if shared.names not in known]
    if conflicts:
        raise RolloutError(f"{'; '.join(conflicts)}. Upgrade or uninstall the affected plugin first")

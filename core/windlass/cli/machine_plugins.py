"""Everything that this machine's processes load as a plugin, however it was installed."""

import os
import site
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.cli.local.recall import recorded_options
from windlass.config import PluginsConfig, load_config
from windlass.config.cluster_plugins import FILE_VARIABLE, read_paths
from windlass.errors import ConfigError
from windlass.plugin.files import PluginFile, find_files
from windlass.plugin.loading.requirements import Package, read_packages


@dataclass(frozen=True, slots=True)
class MachinePlugins:
    """The plugins besides those in Windlass's environment, and the configuration that selects among all.

    `unread` explains why some of them may be missing.
    """

    config: PluginsConfig
    cluster_paths: Sequence[str] = ()
    files: Sequence[PluginFile] = ()
    unread: str = ""

    @classmethod
    def of_config(cls, config: PluginsConfig) -> Self:
        """Return the plugins that this process loads with a configuration."""
        listing = os.environ.get(FILE_VARIABLE)
        return cls(config, read_paths(Path(listing)) if listing else (), find_files(config.directories))

    @classmethod
    def of_local_cluster(cls) -> Self:
        """Return the plugins of this process, and those of the cluster in the default data directory."""
        data_dir = DataDir(default_data_dir())
        options = recorded_options(data_dir)
        unread = describe_unread(data_dir)
        try:
            config = load_config(Path(options["config"]) if options.get("config") else None).plugins
        except ConfigError as error:
            unread = unread or str(error)
            config = load_config(None).plugins
        files = find_cluster_files(config, options.get("plugins_dirs", ""))
        return replace(cls.of_config(config), files=files, unread=unread)

    def why_excluded(self, plugin: str) -> str:
        """Return why the configuration keeps a third-party plugin from loading, or ''."""
        if plugin in self.config.blocked:
            return "it is in [plugins] blocked"
        if self.config.allowed is not None and plugin not in self.config.allowed:
            return "it is not in [plugins] allowed"
        return ""

    def in_environment(self) -> dict[str, Package]:
        """Return what Windlass's own environment has now."""
        return read_packages(self._own_path())

    def from_cluster(self) -> dict[str, Package]:
        """Return the cluster's plugins and their libraries, including those that the environment hides."""
        return read_packages(self.cluster_paths)

    def packages(self) -> dict[str, Package]:
        """Return what a process that starts now would import."""
        return read_packages([*self._own_path(), *self.cluster_paths], self.files)

    def _own_path(self) -> list[str]:
        path = [entry for entry in sys.path if entry not in self.cluster_paths]
        if site.ENABLE_USER_SITE:  # pip may have created it since this process started
            path.append(site.getusersitepackages())
        return path


def find_cluster_files(config: PluginsConfig, plugins_dirs: str) -> list[PluginFile]:
    """Return the plugin files of a cluster with this configuration and this `--plugins-dir`."""
    remembered = filter(None, plugins_dirs.split(os.pathsep))
    return find_files(dict.fromkeys((*config.directories, *remembered)))


def describe_unread(data_dir: DataDir) -> str:
    """Return why the options or the configuration file of this machine's cluster are unknown, or ''.

    A machine without a cluster has nothing to read.
    """
    try:
        data_dir.cluster_file.read_bytes()
    except FileNotFoundError:
        return ""
    except OSError as error:
        return f"cannot read {data_dir.cluster_file} ({error.strerror}); run this command as the cluster's user"
    options = recorded_options(data_dir)
    if not options:
        return f"{data_dir.cluster_file} is damaged; see `windlass status`"
    config = options.get("config")
    if config and not (os.access(config, os.F_OK) and Path(config).is_file()):
        return f"the cluster's configuration file {config} is missing or out of this user's reach"
    return ""

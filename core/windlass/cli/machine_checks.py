"""The parts of `windlass plugins check` that concern the machine and not a plugin's code."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from windlass.cli.machine_plugins import MachinePlugins
from windlass.config import PLUGINS_DIRECTORY, PluginsConfig
from windlass.errors import PluginError
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.requirements import Package, describe_unmet, find_unmet
from windlass.plugin.loading.shared_modules import find_shared_modules


def find_library_problems(manager: PluginManager) -> list[str]:
    """Return the unmet requirements of Windlass and of the plugins that may load, and the modules that clash."""
    machine = MachinePlugins.of_config(manager.config)
    packages = machine.packages()
    for name, package in packages.items():
        if package.is_third_party_plugin and all(map(machine.why_excluded, package.plugins)):
            packages[name] = replace(package, plugins=())
    advice = "install versions that agree with `windlass plugins install`, or uninstall a plugin"
    problems = [f"{describe_unmet(need, packages)}; {advice}" for need in find_unmet(packages)]
    advice = "uninstall one, and reinstall the other"
    problems += [f"{shared}, so one copy is lost; {advice}" for shared in find_shared_modules(packages.values())]
    for file in machine.files:
        try:
            Package.of_file(file)
        except PluginError as error:
            problems.append(str(error))
    return problems


def find_hidden_copies(config: PluginsConfig) -> list[str]:
    """Describe the cluster's distributions of which Windlass's environment has another version."""
    machine = MachinePlugins.of_config(config)
    from_cluster = machine.from_cluster()
    own = machine.in_environment() if from_cluster else {}
    return [
        f"{own[name].title} in Windlass's environment hides {package.title}, which was installed with --cluster, so "
        "this machine rejects changes of the cluster's plugins; uninstall it, or install the cluster's version"
        for name, package in from_cluster.items()
        if name in own and own[name].version != package.version
    ]


def find_unreadable_directories(directories: Iterable[str]) -> list[str]:
    """Describe the directories of plugin files that loading skips."""
    found = []
    for directory in directories:
        try:
            os.scandir(directory).close()
        except OSError as error:
            is_optional = directory == PLUGINS_DIRECTORY and isinstance(error, FileNotFoundError)
            if not is_optional:
                found.append(f"the plugin files in {directory} are not checked: {error.strerror}")
    return found


def selected_drivers(config: PluginsConfig, options: Mapping[str, Any]) -> set[str]:
    """Return the runtimes, the network driver and the store that a configuration and a cluster's options name."""
    extra = config.config.get("windlass-hostagent", {}).get("extra_runtimes")
    selected = {f"runtimes/{name}" for name in extra} if isinstance(extra, list) else set()
    for option, group in (("runtime", "runtimes"), ("network", "network_drivers"), ("store", "stores")):
        name = str(options.get(option, "")).partition("://")[0]
        if name:
            selected.add(f"{group}/{name}")
    return selected

"""What would break if a plugin's distribution were uninstalled."""

import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from packaging.utils import canonicalize_name

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.cli.connection import connect
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.recall import recorded_options
from windlass.cli.machine_plugins import MachinePlugins
from windlass.cli.plugin_uses import USED_BY_OBJECTS, Provided, find_objects, find_uses, read_reports, split_entries
from windlass.client.client import Client
from windlass.config import Config
from windlass.errors import PluginError, WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.files import module_name
from windlass.plugin.introspection import REGISTERING_HOOKS, SPECS
from windlass.plugin.loading.dependencies import ATTRIBUTE, requirements_of
from windlass.plugin.loading.installation import check_removable
from windlass.plugin.loading.manager import Owned, PluginManager
from windlass.plugin.loading.records import FILE, PluginState, label
from windlass.plugin.loading.requirements import find_needs
from windlass.plugin.loading.selection import full_name
from windlass.plugin.loading.shared_modules import find_shared_modules

SELECTING_KEYS = {
    "runtime": "runtimes",
    "extra_runtimes": "runtimes",
    "network": "network_drivers",
    "proxy": "service_proxies",
    "network_policies": "policy_drivers",
    "controllers": "controllers",
    "plugins": "scheduler_plugins",
}
"""The type of registration that a setting names."""


def distribution_of(manager: PluginManager, name: str) -> str:
    """Return the installed distribution that has this name, or a plugin of this name, which has priority.

    Raises PluginError if there is none that is safe to uninstall.
    """
    record = manager.records.get(name)
    # A package has no record if another one has taken the names of its plugins.
    package = MachinePlugins.of_config(manager.config).in_environment().get(canonicalize_name(name))
    is_built_in = record is not None and not record.is_third_party
    if (record is None or is_built_in) and package and package.is_third_party_plugin and package.distribution:
        check_removable(name)
        return package.distribution.name
    if record is None or not record.module:
        raise PluginError(f"no plugin named {name!r}; `windlass plugins list` shows them all")
    if not record.is_third_party:
        raise PluginError(f"{name} is built in; add it to `blocked` in [plugins] to turn it off")
    if record.distribution == FILE:
        raise PluginError(f"{name} is a single-file plugin; delete its file from the plugins directory")
    check_removable(record.distribution)
    return record.distribution


def find_obstacles(
    manager: PluginManager, config: Config, names: Collection[str], data_dir: DataDir, kubeconfig: Path | None
) -> list[str]:
    """Return why the cluster still needs these plugins.

    Without the API, only their own kinds are an obstacle. Other uses get a warning, since most plugins have none.
    """
    found = [f"{name} is `required` in the configuration" for name in names if name in manager.config.required]
    sections = {manager.section_name(name) for name in names} & manager.config.config.keys()
    found += [f"the configuration has the section [plugins.config.{section}]" for section in sorted(sections)]
    drivers = _drivers_of(manager, names)
    # A stopped cluster can be started with another runtime or network, but its objects are in its store.
    store = recorded_options(data_dir).get("store", "").partition("://")[0]
    if f"stores/{store}" in drivers:
        found.append(f"the cluster uses stores/{store}")
    found += _find_settings(config, drivers)
    kinds = manager.registrations(hookspecs.register_kinds)
    found += [
        f"{name} is not loaded, so its kinds are unknown"
        for name in names
        if manager.records[name].state is not PluginState.LOADED
    ]
    own = _resources_of(kinds, names)
    others = []
    if any(hook not in SPECS for name in names for hook in manager.records[name].hooks):
        third_party = {name for name, record in manager.records.items() if record.is_third_party}
        others = _resources_of(kinds, third_party.difference(names))
    unknown = [resource.qualified for resource in (*own, *others)]
    if Provided.of([], drivers).names(*USED_BY_OBJECTS):
        unknown.append("objects that have its finalizers or use its drivers")
    if not unknown:
        return found

    async def check(client: Client) -> list[str]:
        obstacles = await find_objects(client, own, others, names)
        removed, kept = split_entries(await read_reports(client), names)
        if any(entry.get("fromCluster") for entry in removed):  # the cluster keeps its own copy
            return obstacles
        return [*obstacles, *await find_uses(client, Provided.of(removed, drivers), Provided.of(kept), own)]

    try:
        return [*found, *connect(data_dir, kubeconfig).run(check)]
    except WindlassError as error:
        unchecked = f"cannot check for {', '.join(unknown)}: {error}"
    if own:
        return [*found, unchecked]
    warn(unchecked)
    return found


def _find_settings(config: Config, drivers: Collection[str]) -> Iterator[str]:
    """Describe the settings of built-in plugins and of processes that select one of these registrations."""
    sections = {
        f"plugins.config.{name}": section
        for name, section in config.plugins.config.items()
        if name.startswith("windlass-")
    }
    for section, values in {**config.processes, **sections}.items():
        for path, name in _names_in(values):
            driver = f"{SELECTING_KEYS.get(path[-1])}/{name}"
            if driver in drivers:
                yield f"the configuration selects {driver} in [{section}] {'.'.join(path)}"


def _names_in(table: Mapping[str, Any], parents: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the path of each setting with each name in its text, its list or the keys of its table."""
    for key, value in table.items():
        path = (*parents, key)
        for name in value if isinstance(value, list | dict) else str(value).replace(",", " ").split():
            yield path, name
        if isinstance(value, dict):
            yield from _names_in(value, path)


def _resources_of(kinds: Sequence[Owned[KindDefinition]], owners: Collection[str]) -> list[Resource]:
    """Return one served version of each kind of these plugins."""
    served = [kind.value.resource for kind in kinds if kind.owner in owners and kind.value.served]
    return list({resource.qualified: resource for resource in reversed(served)}.values())


def find_dependents(
    manager: PluginManager, machine: MachinePlugins, distribution: str, names: Collection[str]
) -> list[str]:
    """Return why other plugins of this machine need a distribution, whose plugins are `names`."""
    name = canonicalize_name(distribution)
    packages = machine.packages()
    shared = find_shared_modules(machine.in_environment().values())
    found = [f"{module}, which would be deleted" for module in shared if name in module.names]
    if name in machine.from_cluster():  # that copy takes its place
        return found
    found += [str(need) for need in find_needs(packages, replaced=[name]) if need.name == name]
    provided = {*names, *_drivers_of(manager, names)}
    for other, needed in _declared_needs(manager):
        if other not in names and needed in provided:
            found.append(f"the plugin {other} needs {needed}")
    return list(dict.fromkeys(found))


def _declared_needs(manager: PluginManager) -> Iterator[tuple[str, str]]:
    """Yield each loaded third-party plugin with each name in its `windlass_requires` and its `requires`."""
    loaded = [name for name, record in manager.records.items() if record.state is PluginState.LOADED]
    others = [name for name in loaded if manager.records[name].is_third_party]
    for name in others:
        module = sys.modules.get(module_name(manager.records[name].module))
        for needed in getattr(module, ATTRIBUTE, ()):
            yield name, needed
    for hook in REGISTERING_HOOKS:
        for owned in manager.registrations(hook, guarded=False):
            if owned.owner in others:
                for needed in requirements_of(owned.value):
                    yield owned.owner, needed


def _drivers_of(manager: PluginManager, names: Collection[str]) -> set[str]:
    """Return the registrations of these plugins, apart from those whose names a built-in one then has again."""
    found = set()
    for hook in REGISTERING_HOOKS:
        own = {label(owned.value) for owned in manager.registrations(hook, guarded=False) if owned.owner in names}
        if own:
            built_in = {label(value) for value in manager.built_in_registrations(hook)}
            found |= {full_name(hook.__name__, name) for name in own - built_in}
    return found


def find_leftovers(manager: PluginManager, names: Collection[str], data_dir: DataDir) -> list[str]:
    """Return the settings that refer to these plugins, but will not keep a cluster from working."""
    config = manager.config
    drivers = {driver for name in names for driver in manager.records[name].drivers}
    drivers |= {driver for name in names for driver in manager.records[name].disabled}
    lists = {
        "allowed": config.allowed or (),
        "blocked": config.blocked,
        "disabled": config.disabled,
    }
    found = [
        f"[plugins] {key} still names {name}; remove it there"
        for key, listed in lists.items()
        for name in listed
        if name in names or name in drivers
    ]
    options = recorded_options(data_dir)
    for option, group in (("runtime", "runtimes"), ("network", "network_drivers")):
        if f"{group}/{options.get(option)}" in drivers:
            found.append(f"the cluster was started with --{option} {options[option]}; give `windlass up` another")
    return found

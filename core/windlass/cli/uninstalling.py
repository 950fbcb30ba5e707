"""What would break if a plugin's distribution were uninstalled."""

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from windlass.apimachinery.scheme import Resource
from windlass.cli.connection import connect
from windlass.cli.local.datadir import DataDir
from windlass.errors import NotFoundError, PluginError, WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.loading.installation import check_removable
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import FILE, PluginState

if TYPE_CHECKING:
    from windlass.client.client import Client


def plugin_named(manager: PluginManager, name: str) -> str:
    """Return a plugin of the third-party package with this name. A plugin's own name has priority."""
    if name not in manager.records:
        for record in manager.records.values():
            if record.is_third_party and _normalized(record.distribution) == _normalized(name):
                return record.name
    return name


def _normalized(distribution: str) -> str:
    return re.sub(r"[-_.]+", "-", distribution).lower()


def distribution_of(manager: PluginManager, name: str) -> str:
    """Return the installed distribution of a plugin. Raises PluginError if there is none that is safe to uninstall."""
    record = manager.records.get(name)
    if record is None or not record.module:
        raise PluginError(f"no plugin named {name!r}; `windlass plugins list` shows them all")
    if not record.is_third_party:
        raise PluginError(f"{name} is built in; add it to `blocked` in [plugins] to turn it off")
    if record.distribution == FILE:
        raise PluginError(f"{name} is a single-file plugin; delete its file from the plugins directory")
    check_removable(record.distribution)
    return record.distribution


def find_obstacles(
    manager: PluginManager, names: Collection[str], data_dir: DataDir, kubeconfig: Path | None
) -> list[str]:
    """Return why the cluster still needs these plugins."""
    found = [f"{name} is `required` in the configuration" for name in names if name in manager.config.required]
    sections = {manager.section_name(name) for name in names} & manager.config.config.keys()
    found += [f"the configuration has the section [plugins.config.{section}]" for section in sorted(sections)]
    kinds = manager.registrations(hookspecs.register_kinds)
    found += [
        f"{name} is not loaded, so its kinds are unknown"
        for name in names
        if manager.records[name].state is not PluginState.LOADED
    ]
    served = [kind.value.resource for kind in kinds if kind.owner in names and kind.value.served]
    resources = {resource.qualified: resource for resource in reversed(served)}
    if not resources:
        return found
    try:
        stored = connect(data_dir, kubeconfig).run(lambda client: with_objects(client, list(resources.values())))
    except WindlassError as error:
        return [*found, f"cannot check for {', '.join(resources)}: {error}"]
    return [*found, *stored]


async def with_objects(client: "Client", resources: Sequence[Resource]) -> list[str]:
    """Return an obstacle for each resource that has objects."""
    found = []
    for resource in resources:
        with suppress(NotFoundError):  # the cluster has not loaded the plugin
            if (await client.list(resource, limit=1, metadata_only=True))["items"]:
                found.append(
                    f"{resource.qualified} exist (`kubectl delete {resource.qualified} --all --all-namespaces`)"
                )
    return found

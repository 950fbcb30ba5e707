"""What core's `windlass plugins` calls through the entry point `windlass.cluster_plugins`."""

import asyncio
import re
import tomllib
from collections.abc import Sequence
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from pkgutil import resolve_name

import click
from packaging.utils import canonicalize_name

from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.cli.local.datadir import DataDir
from windlass.cli.running_plugins import RESPONSE_SECONDS, read_cluster
from windlass.client import Client
from windlass.config.cluster_plugins import read_entries
from windlass.errors import ConfigError, NotFoundError, PluginError, WindlassError
from windlass.plugin.loading.records import PluginRecord
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.plugins.overview import Overview, overview_of


def command(name: str) -> click.Command:
    """Import `install` or `uninstall`. The other subcommands do not need the resolver."""
    found: click.Command = resolve_name(f"windlass_cluster.commands.cluster_wide.plugins:{name}")
    return found


def add_to_inventory(inventory: list[Obj], data_dir: DataDir, kubeconfig: Path | None) -> tuple[list[str], list[str]]:
    """Give each of the cluster's plugins an entry with `status.cluster`. Return the lines and warnings to print."""
    overview = None
    with suppress(WindlassError, OSError):  # no rollouts or no administrator; `list` reports a lost connection
        overview = read_cluster(data_dir, kubeconfig, _read)
    if overview is None:
        return [], []
    entries = {entry["metadata"]["name"]: entry for entry in inventory}
    for plugin in overview.rollout.installed:
        for name in plugin.entry_points:
            if name not in entries:
                record = PluginRecord(name, "-", plugin.name, plugin.version, reason="on the cluster, but not here")
                entries[name] = record.as_dict()
                inventory.append(entries[name])
            entries[name]["status"]["cluster"] = overview.describe_plugin(plugin)
    return overview.lines(), list(overview.warnings())


async def _read(client: Client, node: str = "") -> Overview:
    async with asyncio.timeout(RESPONSE_SECONDS):
        rollout = await client.get(wire.ROLLOUTS, wire.NAME)
        if node:  # it may read only its own objects
            return overview_of(rollout, [await client.get(wire.REPORTS, node)], [await client.get(NODES, node)])
        nodes = []
        with suppress(NotFoundError):  # a cluster need not serve Nodes
            nodes = (await client.list(NODES))["items"]
        return overview_of(rollout, (await client.list(wire.REPORTS))["items"], nodes)


def check_local(action: str, arguments: Sequence[str], data_dir: DataDir) -> None:
    """Raise PluginError if the arguments name a plugin that this machine has from its cluster."""
    entries = []
    with suppress(ConfigError):  # another user's cluster
        entries = read_entries(data_dir.cluster_plugins)
    names = {canonicalize_name(_name_in(argument)) for argument in arguments} if entries else set()
    for entry in entries:
        if names.isdisjoint(map(canonicalize_name, (entry["name"], *entry["entry_points"]))):
            continue
        if action == "install" or not _has_local_copy(entry["name"], data_dir):
            raise PluginError(
                f"{entry['name']} {entry['version']} is installed on the whole cluster; "
                f"change it with `windlass plugins {action} --cluster`"
            )


def _name_in(argument: str) -> str:
    """Return the distribution that one of pip's arguments names, as far as that is known without building it."""
    path = Path(argument.partition("[")[0])
    with suppress(OSError, ValueError, KeyError):
        return str(tomllib.loads((path / "pyproject.toml").read_text())["project"]["name"])
    if path.name.endswith((".whl", ".tar.gz")):
        return re.split(r"-\d", path.name)[0]
    return re.split(r"[^\w.-]", argument)[0]


def _has_local_copy(name: str, data_dir: DataDir) -> bool:
    locations = (Path(str(found.locate_file(""))) for found in metadata.distributions(name=name))
    return any(not location.is_relative_to(data_dir.cluster_plugins.parent) for location in locations)

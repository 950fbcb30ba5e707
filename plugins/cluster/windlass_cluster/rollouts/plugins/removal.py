"""What would break if a plugin were removed from the cluster.

It is read from the API, because the plugin need not be installed on this machine.
"""

from collections.abc import Sequence

from packaging.utils import canonicalize_name, parse_wheel_filename

from windlass.apimachinery.types import Obj
from windlass.cli.plugin_uses import Provided, find_objects, find_uses, read_reports, split_entries
from windlass.client import Client
from windlass.client.discovery import discover
from windlass.errors import ApiError, PluginError
from windlass.plugin.loading.in_use import CHOSEN
from windlass_cluster.rollouts.model import Plugin
from windlass_cluster.rollouts.plugins.transfer import all_files


def find_plugin(plugins: Sequence[Plugin], name: str) -> Plugin | None:
    """Return the distribution that has this name, or a plugin of this name."""
    return next(
        (found for found in plugins if found.name == canonicalize_name(name) or name in found.entry_points), None
    )


def check_unneeded(removed: Sequence[Plugin], remaining: Sequence[Plugin]) -> None:
    """Raise PluginError if a remaining plugin depends on a removed one, which would therefore stay."""
    for other in remaining:
        needed = {parse_wheel_filename(file.name)[0] for file in all_files([other])}
        for plugin in removed:
            if plugin.name in needed:
                raise PluginError(f"nothing was changed: {other.name} depends on {plugin.name}; uninstall both")


async def find_obstacles(client: Client, plugin: Plugin) -> list[str]:
    """Return why the cluster still needs a plugin."""
    try:
        reports = await read_reports(client)
        removed, kept = map(Provided.of, split_entries(reports, plugin.entry_points))
        obstacles = _needed_by_processes(reports, plugin)
        served = (await discover(client)).resources
        own = [found.resource for found in served if found.kind in removed.names("kinds")]
        others = [found.resource for found in served if found.kind in kept.names("kinds")]
        obstacles += await find_objects(client, own, others, plugin.entry_points)
        obstacles += await find_uses(client, removed, kept, own)
    except ApiError as error:
        return [f"cannot check whether {plugin.name} is in use: {error}"]
    return obstacles


def _needed_by_processes(reports: Sequence[Obj], plugin: Plugin) -> list[str]:
    obstacles = []
    for report in reports:
        spec = report["spec"]
        for entry in spec.get("plugins") or ():
            if entry["name"] not in plugin.entry_points:
                continue
            chosen = [driver for driver in entry.get("drivers") or () if driver.startswith((*CHOSEN, "stores/"))]
            obstacles += [f"{spec['instance']} uses {driver}" for driver in chosen]
            if spec["process"] == "apiserver" and entry["state"] != "loaded":
                obstacles.append(f"{entry['name']} is not loaded, so its kinds are unknown")
    return list(dict.fromkeys(obstacles))

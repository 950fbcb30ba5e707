"""The checks that drivers contribute."""

from collections.abc import Iterator
from dataclasses import replace

from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.plugin.loading.manager import DriverHook
from windlass.plugin.loading.records import PluginState
from windlass.plugin.loading.selection import full_name
from windlass_cluster.cluster import Cluster
from windlass_cluster.planning.drivers import Drivers, drivers_of


def check_drivers(cluster: Cluster | None, drivers: Drivers) -> Iterator[Finding]:
    """Check the drivers that a cluster uses.

    Without a cluster, check every runtime, and only warn, because any of them may be chosen.
    """
    if cluster is not None:
        for name in (*drivers_of(cluster), *_node_drivers(drivers, cluster)):
            yield from drivers.check(name, cluster)
    else:
        for name in (*drivers.runtimes, *_with_checks(drivers, hookspecs.register_device_drivers)):
            for finding in drivers.check(name, None):
                yield replace(finding, level=Level.WARNING) if finding.level is Level.FAILED else finding
    for record in drivers.plugins.records.values():
        if record.state is PluginState.FAILED:
            yield Finding(Level.WARNING, "plugins", record.describe(), f"see `windlass plugins info {record.name}`")


def _node_drivers(drivers: Drivers, cluster: Cluster) -> list[str]:
    if cluster.runtime == "hollow":
        return []
    hooks = (hookspecs.register_volume_drivers, hookspecs.register_device_drivers)
    return [name for hook in hooks for name in _with_checks(drivers, hook)]


def _with_checks(drivers: Drivers, hook: DriverHook) -> list[str]:
    """Return a hook's drivers that have checks of their own, and not those of a driver that they have replaced."""
    with silenced():
        prerequisites = drivers.plugins.drivers(hookspecs.register_prerequisites)
        checks = {name: check.owner for name, check in prerequisites.items()}
        found = drivers.plugins.drivers(hook)
    owners = {full_name(hook.__name__, name): driver.owner for name, driver in found.items()}
    return [name for name, owner in owners.items() if checks.get(name) == owner]

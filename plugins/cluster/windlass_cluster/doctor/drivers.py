"""The checks that drivers contribute."""

from collections.abc import Iterator
from dataclasses import replace

from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.plugin.loading.records import PluginState
from windlass_cluster.cluster import Cluster
from windlass_cluster.planning.drivers import Drivers, drivers_of


def check_drivers(cluster: Cluster | None, drivers: Drivers) -> Iterator[Finding]:
    """Check the drivers that a cluster uses. Without one, check every runtime, and only warn, because any may be chosen."""
    if cluster is not None:
        for name in drivers_of(cluster):
            yield from drivers.check(name, cluster)
    else:
        for name in drivers.runtimes:
            for finding in drivers.check(name, None):
                yield replace(finding, level=Level.WARNING) if finding.level is Level.FAILED else finding
    for record in drivers.plugins.records.values():
        if record.state is PluginState.FAILED:
            yield Finding(Level.WARNING, "plugins", record.describe(), f"see `windlass plugins info {record.name}`")

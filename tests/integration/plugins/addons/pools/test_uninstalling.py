"""A provider's plugin stays installed while a pool names it."""

from tests.support.machine_pools import pool_manifest
from windlass_cluster.rollouts.model import Plugin
from windlass_cluster.rollouts.plugins.removal import find_obstacles


def test_a_pool_needs_the_plugin_of_its_provider(pooled):
    cluster = pooled.start(pool_manifest("web"))
    plugin = Plugin("memory", "1", entry_points=("tests-support-machine-pools",))
    obstacles = cluster.run(lambda client: find_obstacles(client, plugin))
    assert obstacles == ["it is needed by machinepools.pools.windlass.dev web"]

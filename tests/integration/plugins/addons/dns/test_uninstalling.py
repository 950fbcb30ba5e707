"""A provider's plugin stays installed while a zone names it."""

from tests.support.dns_zones import DOMAIN, zone
from windlass_cluster.rollouts.model import Plugin
from windlass_cluster.rollouts.plugins.removal import find_obstacles


def obstacles(world):
    plugin = Plugin("memory", "1", entry_points=("memory-provider",))
    return world.cluster.run(lambda client: find_obstacles(client, plugin))


def test_a_zone_needs_the_plugin_of_its_provider(world):
    world.apply(zone())
    assert obstacles(world) == [f"it is needed by dnszones.dns.windlass.dev {DOMAIN}"]


def test_a_zone_releases_the_plugin_of_its_previous_provider(world):
    world.apply(zone())
    world.apply(zone(provider="rfc2136"))
    assert obstacles(world) == []

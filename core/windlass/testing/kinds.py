"""The kinds that the built-in plugins register, for tests that run without a plugin manager."""

from functools import cache
from importlib.metadata import distribution

from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.registry.plugin_kinds import in_discovery_order
from windlass.version import OWN_DISTRIBUTION


@cache
def _registered_kinds() -> tuple[KindDefinition, ...]:
    plugins = PluginManager(probes_imports=False)
    plugins.load(distribution(OWN_DISTRIBUTION).entry_points.select(group=GROUP))
    kinds = plugins.registrations(hookspecs.register_kinds)
    plugins.check()
    return tuple(in_discovery_order(owned.value for owned in kinds))


def builtin_kinds() -> list[KindDefinition]:
    """Return every built-in kind."""
    return list(_registered_kinds())


def builtin_scheme() -> Scheme:
    """Return a new scheme of the built-in kinds."""
    return Scheme(_registered_kinds())

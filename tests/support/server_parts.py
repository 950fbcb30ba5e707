"""An API server's application from parts that a test chooses, with the built-in features."""

from functools import cache
from importlib.metadata import entry_points

from windlass.apiserver.app import build_server
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.store.cache.watchcache import WatchCache
from windlass.testing.kinds import builtin_scheme

PACKAGES = ("windlass", "windlass_api", "windlass_kinds", "windlass_auth", "windlass_admission")


@cache
def server_entry_points():
    """Return the API server's plugins, except the metrics, which most tests do not need."""
    found = [entry for entry in entry_points(group=GROUP) if entry.module.partition(".")[0] in PACKAGES]
    return tuple(entry for entry in found if entry.name != "windlass-api-metrics")


@cache
def server_plugins():
    """Without the roles of Kubernetes' components, which would slow down every test."""
    plugins = PluginManager(PluginsConfig(disabled=("server_controllers/component-roles",)), probes_imports=False)
    plugins.load(server_entry_points())
    return plugins


def built_server(hooks=None, **parts):
    return build_server(hooks=hooks or server_plugins(), **parts)


def server_over(store, hooks=None):
    """Return a server without authentication or admission. Nothing runs yet."""
    scheme, clock = builtin_scheme(), SystemClock()
    parts = {"authenticators": (), "authorizers": (), "admission": ()}
    return built_server(hooks, scheme=scheme, store=store, cache=WatchCache(store, scheme, clock), clock=clock, **parts)


def build_app(**parts):
    return built_server(**parts).app

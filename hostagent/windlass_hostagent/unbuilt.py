"""Lets the agent start without a third-party network, proxy, policy, DNS or volume driver that cannot be built."""

from collections.abc import Callable
from typing import Any, NoReturn

from windlass import ConfigError, NetworkDriverError
from windlass.plugin.loading.manager import DriverHook, PluginManager
from windlass.plugin.loading.selection import full_name
from windlass_hostagent.extensions import note_unbuilt


class UnbuiltDriver:
    """Takes the place of the node's only driver of a kind. Each call fails, so the Node shows the reason."""

    def __init__(self, reason: str) -> None:
        self._reason = reason

    async def _fail(self, *_arguments: Any) -> NoReturn:
        raise NetworkDriverError(f"{self._reason}; repair the plugin, then restart the agent")

    setup = sync = apply = check = status = add = delete = gc = teardown = serve = _fail


def build_or_placeholder[T](plugins: PluginManager, hook: DriverHook, name: str, build: Callable[[], T]) -> T | Any:
    """Build the node's only driver of a kind, or return an UnbuiltDriver after an unexpected failure.

    Raises ConfigError and PluginError for what the administrator must correct, such as an unknown name.
    """
    try:
        return build()
    except ConfigError:
        raise
    except Exception as error:
        plugin = _third_party(plugins, hook, name)
        if not plugin:
            raise
        reason = note_unbuilt(plugins, plugin, full_name(hook.__name__, name), error)
        return UnbuiltDriver(f"plugin {plugin}: {reason}")


def build_or_skip[T](plugins: PluginManager, hook: DriverHook, name: str, build: Callable[[], T]) -> T | None:
    """Build one of several drivers, or return None if a third party's fails. Raises ConfigError and PluginError."""
    try:
        return build()
    except Exception as error:
        plugin = _third_party(plugins, hook, name)
        if not plugin:
            raise
        note_unbuilt(plugins, plugin, full_name(hook.__name__, name), error)
        return None


def _third_party(plugins: PluginManager, hook: DriverHook, name: str) -> str:
    """Return a driver's plugin, or '' if its failure stops the start, as a broken contract does."""
    owned = plugins.drivers(hook).get(name)
    if owned is None:
        return ""
    record = plugins.records[owned.owner]
    return record.name if record.is_third_party and not record.breaks_contract else ""

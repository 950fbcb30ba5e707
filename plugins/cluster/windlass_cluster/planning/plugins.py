"""Check that the plugins provide what a node needs."""

from collections.abc import Mapping

from windlass.cli.local.plugins import warn_about_plugins
from windlass.errors import PluginError
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager


def has_host_agent(plugins: PluginManager) -> bool:
    """Return whether a loaded plugin provides `windlass hostagent`."""
    with silenced():
        return "hostagent" in plugins.drivers(hookspecs.register_commands)


def check_drivers(plugins: PluginManager, chosen: Mapping[str, str]) -> None:
    """Warn about failed plugins. Raises PluginError if the chosen `runtime` or `network` is not installed."""
    with silenced():
        runtimes = plugins.drivers(hookspecs.register_runtimes)
        networks = plugins.drivers(hookspecs.register_network_drivers)
    warn_about_plugins(plugins)
    for option, installed in (("runtime", {"auto", *runtimes}), ("network", {"none", *networks})):
        if option in chosen and chosen[option] not in installed:
            choice = ", ".join(sorted(installed))
            raise PluginError(f"--{option} {chosen[option]}: no such {option} is installed; choose from {choice}")

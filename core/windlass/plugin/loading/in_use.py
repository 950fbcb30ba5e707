"""Record the drivers that a node has chosen, because only its agent knows what `auto` resolved to.

`plugins list` shows them. Cleanup builds the same drivers from the same settings, even if the configuration file
changed.
"""

import json
from collections.abc import Mapping
from dataclasses import asdict, fields
from pathlib import Path

from windlass.config import PluginsConfig
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically

NOTE = "drivers.json"
SETTINGS = "plugins.json"
CHOSEN = ("runtimes/", "network_drivers/", "service_proxies/", "policy_drivers/", "dns_drivers/")
"""Of these a node has one each, and its extra runtimes before the default one. Other drivers take part once loaded."""
log = get_logger(__name__)


def write_in_use(agent_dir: Path, built: Mapping[str, str], settings: PluginsConfig) -> None:
    """Record the chosen drivers from `PluginManager.built`.

    A full disk does not keep the agent from starting. Blocking.
    """
    chosen = {driver: plugin for driver, plugin in built.items() if driver.startswith(CHOSEN)}
    directories = [str(Path(directory).absolute()) for directory in settings.directories]
    try:
        write_atomically(
            agent_dir / SETTINGS, json.dumps({**asdict(settings), "directories": directories}, default=str)
        )
        write_atomically(agent_dir / NOTE, json.dumps(chosen))
    except OSError as error:
        log.warning("drivers_in_use_not_noted", error=str(error))


def read_in_use(agent_dir: Path) -> dict[str, str]:
    """Return the plugin of each chosen driver; empty if the agent has not recorded any."""
    try:
        return dict(json.loads((agent_dir / NOTE).read_text()))
    except FileNotFoundError, ValueError:
        return {}


def read_extra_runtimes(agent_dir: Path) -> dict[str, str]:
    """Return the plugin of each extra runtime that may still have pods, by the runtime's name."""
    runtimes = [
        (driver.removeprefix("runtimes/"), plugin)
        for driver, plugin in read_in_use(agent_dir).items()
        if driver.startswith("runtimes/")
    ]
    return dict(runtimes[:-1])


def read_settings(agent_dir: Path) -> PluginsConfig | None:
    """Return the settings with which the drivers were built; None if the agent has not recorded them."""
    try:
        recorded = dict(json.loads((agent_dir / SETTINGS).read_text()))
    except FileNotFoundError, ValueError, TypeError:
        return None
    known = {field.name for field in fields(PluginsConfig)}  # another release may have recorded others
    return PluginsConfig(**{name: value for name, value in recorded.items() if name in known})


def forget_in_use(agent_dir: Path) -> None:
    """Delete the record, once the drivers have left nothing on the host."""
    for name in (NOTE, SETTINGS):
        (agent_dir / name).unlink(missing_ok=True)

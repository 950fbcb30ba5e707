"""Which drivers a node has chosen: only its agent knows what came of `auto`, so it leaves a note for `plugins list`."""

import json
from collections.abc import Mapping
from pathlib import Path

from windlass.logs import get_logger

NOTE = "drivers.json"
CHOSEN = ("runtimes/", "network_drivers/", "service_proxies/", "policy_drivers/")
"""Of these a node has one each; other drivers take part once they are loaded."""
log = get_logger(__name__)


def write_in_use(agent_dir: Path, built: Mapping[str, str]) -> None:
    """Note the chosen ones of `PluginManager.built`. A full disk does not keep the agent from starting. Blocking."""
    chosen = {driver: plugin for driver, plugin in built.items() if driver.startswith(CHOSEN)}
    try:
        (agent_dir / NOTE).write_text(json.dumps(chosen))
    except OSError as error:
        log.warning("drivers_in_use_not_noted", error=str(error))


def read_in_use(agent_dir: Path) -> dict[str, str]:
    """Return the plugin of each chosen driver; nothing while the agent has not said."""
    try:
        return dict(json.loads((agent_dir / NOTE).read_text()))
    except (FileNotFoundError, ValueError):
        return {}

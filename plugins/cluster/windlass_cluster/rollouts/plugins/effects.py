"""Where a successful rollout would not have the effect that the user expects. Pure."""

from collections.abc import Iterator, Sequence

from windlass_cluster.rollouts.client import Machine
from windlass_cluster.rollouts.model import PLUGINS, Plugin
from windlass_cluster.rollouts.plugins.planning import is_for


def find_unloaded(plugin: Plugin, machines: Sequence[Machine]) -> Iterator[str]:
    """Describe the machines that install a plugin, but whose configuration keeps it from loading."""
    for machine in machines:
        if not is_for(plugin, machine):
            continue
        facts = machine.report.facts.get(PLUGINS, {})
        for name in plugin.entry_points:
            if name in facts.get("blocked", ()):
                yield f"{machine.name} does not load {name}, because it is in [plugins] blocked there"
            elif "allowed" in facts and name not in facts["allowed"]:
                yield f"{machine.name} does not load {name}, because it is not in [plugins] allowed there"


def find_settings(plugin: Plugin, machines: Sequence[Machine]) -> Iterator[str]:
    """Describe the machines whose lists of plugins name one that is removed. Other settings fail the rollout."""
    for machine in machines:
        for key, listed in machine.report.facts.get(PLUGINS, {}).items():
            for name in sorted(set(listed).intersection(plugin.entry_points)):
                yield f"[plugins] {key} on {machine.name} still names {name}; remove it there"


def find_local_copies(plugin: Plugin, machines: Sequence[Machine]) -> Iterator[str]:
    """Describe the machines that keep a plugin after its removal from the cluster."""
    for machine in machines:
        if plugin.name in machine.report.environment.get("distributions", ()):
            yield (
                f"{machine.name} keeps loading its own copy of {plugin.name}; "
                f"run `windlass plugins uninstall {plugin.name}` there"
            )

"""Safeguards: the plugins without which an API server would accept requests that it should reject or audit.

A distribution declares one by repeating the plugin's entry point in the group `windlass.safeguards`. The declaration
is metadata, because a module that cannot be imported declares nothing. A plugin that is not installed has no metadata
either: `[plugins] required` covers that case.

Core has safeguards itself, so if Windlass's metadata has none, it is stale. Every built-in plugin then counts as one.
"""

from collections.abc import Mapping
from functools import lru_cache
from importlib import metadata

from windlass.errors import PluginError
from windlass.plugin.loading.entry_points import PROJECT
from windlass.plugin.loading.records import PluginRecord, PluginState

GROUP = "windlass.safeguards"


def mark_safeguard(record: PluginRecord, distribution: metadata.Distribution) -> None:
    """Set `is_safeguard` from the plugin's own distribution, and note each declaration that names no plugin."""
    declared, unknown = _declarations(distribution)
    is_stale = not declared and not record.is_third_party
    record.is_safeguard = is_stale or record.name in declared
    record.note_mistakes(
        f"the entry point {name} in {GROUP} has no effect: the distribution has no plugin of that name"
        for name in sorted(unknown)
    )


@lru_cache
def _declarations(distribution: metadata.Distribution) -> tuple[set[str], set[str]]:
    """Return the names in the group, and those of them that are not among the distribution's plugins."""
    entry_points = distribution.entry_points
    declared = entry_points.select(group=GROUP).names
    return declared, declared - entry_points.select(group=PROJECT).names


def check_safeguards(records: Mapping[str, PluginRecord]) -> None:
    """Raise PluginError if a safeguard has failed. One that the configuration leaves out has not."""
    for record in records.values():
        if record.is_safeguard and record.state is PluginState.FAILED:
            raise PluginError(
                f"{record.describe()}. The API server needs this plugin to check requests. Repair the installation, "
                f'or add "{record.name}" to [plugins] blocked to run without those checks'
            )

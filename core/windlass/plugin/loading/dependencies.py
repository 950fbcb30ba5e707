"""Leave out the plugins whose dependencies are missing. A module declares them as `windlass_requires = (NAME, ...)`."""

from collections.abc import Iterable, Mapping, Sequence
from types import ModuleType

from windlass.logs import get_logger
from windlass.plugin.loading.installation import core_advice
from windlass.plugin.loading.mistakes import suggestion
from windlass.plugin.loading.records import PluginRecord, PluginState

ESSENTIAL = ("windlass-auth", "windlass-garbage-collection", "windlass-kinds", "windlass-stores")
"""The built-in plugins that are loaded whatever `[plugins] built_in` lists."""
BLOCKED_WITH = {"windlass-garbage-collection": "windlass-controllers"}
"""A configuration without the controllers must not have objects deleted by the garbage collector either."""
NOT_LISTED = "not in the configuration's built_in list"
ATTRIBUTE = "windlass_requires"
log = get_logger(__name__)


def requirements_of(registration: object) -> Sequence[str]:
    """Return a registration's `requires`. Like `replaces`, it may be a single name."""
    declared = getattr(registration, "requires", ())
    return (declared,) if isinstance(declared, str) else declared


def unmet_built_ins(listed: Iterable[str], records: Mapping[str, PluginRecord]) -> list[str]:
    """Describe the plugins in `[plugins] built_in` that were skipped for lack of another."""
    skipped = [records[name] for name in listed if name in records and records[name].state is PluginState.SKIPPED]
    return [f"[plugins] built_in: {record.name} {record.reason}" for record in skipped if not record.is_third_party]


def why_missing(name: str, records: Mapping[str, PluginRecord]) -> str:
    """Return why a plugin cannot be depended on, or '' if it is loaded."""
    if name not in records:
        advice = (name.startswith("windlass-") and core_advice()) or suggestion(name, records)
        return f"needs the plugin {name}, which is not installed; {advice}"
    state = records[name].state
    if records[name].reason == NOT_LISTED:
        return f"needs the plugin {name}, which is {NOT_LISTED}"
    return "" if state is PluginState.LOADED else f"needs the plugin {name}, which is {state}"


def drop_unsatisfied(records: Mapping[str, PluginRecord], modules: dict[str, ModuleType]) -> None:
    """Remove from `modules` the plugins that need a missing one, directly or not. A third party's counts as failed."""
    for name, module in modules.items():
        needed = getattr(module, ATTRIBUTE, ())
        if not isinstance(needed, tuple | list) or not all(isinstance(other, str) for other in needed):
            reasons = [f'{ATTRIBUTE} must be a tuple of plugin names, such as ("windlass-kinds",)']
        else:
            results = (why_missing(other, records) for other in needed)
            reasons = [reason for reason in results if reason]
        if not reasons:
            continue
        record = records[name]
        if record.is_third_party:
            record.fail(reasons[0])
        else:
            record.state = PluginState.SKIPPED
            record.reason = reasons[0]
            log.warning("plugin_skipped", plugin=name, reason=record.reason)
        del modules[name]
        drop_unsatisfied(records, modules)
        return

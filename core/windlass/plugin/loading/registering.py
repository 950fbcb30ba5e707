"""The special cases of registering plugins: their own hooks, wrong implementations, and the authors of results."""

from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import Any, NamedTuple

import pluggy

from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.introspection import SPECS, Implementation
from windlass.plugin.loading.contract import unknown_hook_error
from windlass.plugin.loading.dispatch import Dispatcher, Origins
from windlass.plugin.loading.mistakes import module_mistakes
from windlass.plugin.loading.records import PluginRecord, label


class Registered(NamedTuple):
    """A registration. `author` returned it, and it gets the section of `owner`; they differ only after a wrapper."""

    author: PluginRecord
    owner: PluginRecord
    value: Any


def declare_hooks(
    dispatcher: Dispatcher, records: Mapping[str, PluginRecord], found: Mapping[str, Sequence[Implementation]]
) -> list[str]:
    """Register and call only the plugins' `add_hooks`. Return the names of all hooks.

    Plugins declare their hooks first, so that a wrong implementation is blamed on the plugin that has it.
    """
    pm = dispatcher.pm
    for name, functions in found.items():
        declaring = [function for function in functions if SPECS.get(function.hook) is hookspecs.add_hooks]
        pm.register(dispatcher.guarded(records[name], declaring), name)
    pm.hook.add_hooks(pluginmanager=pm)
    added = [hook for hook, caller in vars(pm.hook).items() if caller.has_spec() and caller.name not in SPECS]
    return [*SPECS, *added]


def hook_error(record: PluginRecord, functions: Sequence[Implementation], declared: Sequence[str]) -> str:
    """Return how a plugin has broken the contract so far, as with an unknown hook, or ''."""
    return record.reason if record.breaks_contract else unknown_hook_error(functions, declared)


def reject(pm: pluggy.PluginManager, record: PluginRecord, reason: str) -> None:
    """Keep a plugin that breaks the contract out of all hook calls."""
    pm.set_blocked(record.name)
    record.fail(reason, breaks_contract=True)


def note_mistakes(record: PluginRecord, module: ModuleType, declared: Sequence[str]) -> None:
    """Record the mistakes in a third party's module that do not keep it from loading."""
    if record.is_third_party:
        # A plugin that declares a hook may have a function of that name which calls it.
        hooks = SPECS if hookspecs.add_hooks.__name__ in record.hooks else declared
        record.mistakes = module_mistakes(module, hooks)


def attribute(
    hook: str, items: Sequence[Any], origins: Origins, records: Mapping[str, PluginRecord]
) -> list[Registered]:
    """Return a hook's registrations with their plugins. Raises PluginError if one comes from no plugin's module."""
    # A wrapper may replace a registration with one of the same name, which still needs the original's section.
    kept = {id(item) for item in items}
    replaced = {label(item): plugin for item, plugin in reversed(origins) if id(item) not in kept}
    authors: dict[int, list[str]] = {}
    for item, plugin in origins:
        authors.setdefault(id(item), []).append(plugin)
    found = []
    for item in items:
        if id(item) not in authors:
            raise PluginError(
                f"{hook}: {label(item)} comes from an object passed to pluginmanager.register; "
                "define the hook at module level"
            )
        candidates = authors[id(item)]  # more than one if several plugins return the same object
        author = records[candidates.pop(0) if len(candidates) > 1 else candidates[0]]
        owner = replaced.get(label(item), author.name) if hook in author.wraps else author.name
        found.append(Registered(author, records[owner], item))
    return found

"""Register plugins' modules with pluggy, and attribute the results of a hook to their plugins."""

from collections.abc import Mapping
from types import ModuleType
from typing import Any, NamedTuple

from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.introspection import SPECS, implementations
from windlass.plugin.loading.contract import unknown_hook_error
from windlass.plugin.loading.dispatch import Dispatcher
from windlass.plugin.loading.mistakes import module_mistakes
from windlass.plugin.loading.records import PluginRecord, label


class Registered(NamedTuple):
    """A registration. `author` returned it, and it gets the section of `owner`; they differ only after a wrapper."""

    author: PluginRecord
    owner: PluginRecord
    value: Any


def register_modules(
    dispatcher: Dispatcher, records: Mapping[str, PluginRecord], modules: Mapping[str, ModuleType]
) -> list[str]:
    """Register the modules' hook implementations. Return the names of the plugins that break the contract."""
    # pluggy calls in reverse order of registration, and hooks are to run in load order.
    found = {name: implementations(module) for name, module in reversed(list(modules.items()))}
    pm = dispatcher.pm
    rejected = []
    # Plugins declare their hooks first, so that a wrong implementation is blamed on the plugin that has it.
    for name, functions in found.items():
        dispatcher.register(
            records[name],
            [implementation for implementation in functions if SPECS.get(implementation.hook) is hookspecs.add_hooks],
        )
    pm.hook.add_hooks(pluginmanager=pm)
    declared = [
        *SPECS,
        *(hook for hook, caller in vars(pm.hook).items() if caller.has_spec() and caller.name not in SPECS),
    ]
    for name, functions in found.items():
        record = records[name]
        pm.unregister(name=name)
        reason = record.reason if record.breaks_contract else unknown_hook_error(functions, declared)
        if not reason:
            try:
                dispatcher.register(record, functions)
            except Exception as error:  # noqa: BLE001 - a mismatch, or whatever a replayed historic hook raises
                reason = "; ".join(str(error).splitlines()) or repr(error)
        if reason:
            pm.set_blocked(name)
            rejected.append(name)
            record.fail(reason, breaks_contract=True)
        elif record.is_third_party:
            # A plugin that declares a hook may have a function of that name which calls it.
            hooks = SPECS if hookspecs.add_hooks.__name__ in record.hooks else declared
            record.mistakes = module_mistakes(modules[name], hooks)
    return rejected


def collect(dispatcher: Dispatcher, records: Mapping[str, PluginRecord], hook: str) -> list[Registered]:
    """Call a `register_*` hook. Raises PluginError for a registration that comes from no plugin's module."""
    items, origins = dispatcher.collect(hook)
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

"""The plugin loader: find the plugins, import them, register them with pluggy, and call a hook.

    loader = Loader(config, adopt)
    loader.load(loader.find())
    registrations, _ = loader.call("register_runtimes")

This file is the path of a plugin that works. Each special case is one call into another module of this package.
"""

from collections.abc import Iterable, Sequence
from types import ModuleType
from typing import Any

import pluggy

from windlass.config import PluginsConfig
from windlass.config.cluster_plugins import extend_path
from windlass.distributions import installed_entry_points
from windlass.plugin import hookspecs
from windlass.plugin.files import find_files
from windlass.plugin.introspection import Implementation, implementations
from windlass.plugin.loading import discovery, registering
from windlass.plugin.loading.discovery import Source
from windlass.plugin.loading.dispatch import Adopt, Dispatcher, Origins
from windlass.plugin.loading.records import PluginRecord


class Loader:
    """Owns the pluggy manager of a process. `records` has every plugin, and `modules` those that have loaded."""

    def __init__(self, config: PluginsConfig, adopt: Adopt, *, probes_imports: bool = True) -> None:
        self.pm = pluggy.PluginManager(hookspecs.PROJECT)
        self.pm.add_hookspecs(hookspecs)
        self.dispatcher = Dispatcher(self.pm, config.deadline_seconds, adopt)
        self.records: dict[str, PluginRecord] = {}
        self.modules: dict[str, ModuleType] = {}
        self._config = config
        self._probes_imports = probes_imports

    def find(self) -> list[Source]:
        """Return the entry points in the group `windlass`, and the files in `plugins.d` and the other directories."""
        extend_path()  # adds the plugins that were installed with `--cluster`
        return [*installed_entry_points(hookspecs.PROJECT), *find_files(self._config.directories)]

    def load(self, sources: Iterable[Source]) -> None:
        """Import and register plugins. If one does not load, its record has the reason, and the others still load."""
        self._import_plugins(sources)
        self._register_modules()

    def _import_plugins(self, sources: Iterable[Source]) -> None:
        found = discovery.identify(sources, self._config)
        wanted = discovery.select_allowed(found, self.records, self._config)
        if self._probes_imports:
            wanted = discovery.probe(wanted, self._config.deadline_seconds)
        for record, source in wanted:
            module = discovery.import_plugin(record, source, self._config, self.dispatcher)
            if module:
                self.modules[record.name] = module
        discovery.check_together(found, self.records, self.modules, self._config)

    def _register_modules(self) -> None:
        # pluggy calls in reverse order of registration, and hooks are to run in load order.
        found = {name: implementations(module) for name, module in reversed(self.modules.items())}
        declared = registering.declare_hooks(self.dispatcher, self.records, found)
        for name, functions in found.items():
            record = self.records[name]
            self.pm.unregister(name=name)  # `declare_hooks` has registered only its `add_hooks`
            error = registering.hook_error(record, functions, declared) or self._register(record, functions)
            if error:
                registering.reject(self.pm, record, error)
                del self.modules[name]
            else:
                registering.note_mistakes(record, self.modules[name], declared)

    def _register(self, record: PluginRecord, functions: Sequence[Implementation]) -> str:
        """Give a plugin's hook implementations to pluggy. Return why it rejects them, or ''."""
        try:
            self.pm.register(self.dispatcher.guarded(record, functions), record.name)
        except Exception as error:  # noqa: BLE001 - a mismatch, or whatever a replayed historic hook raises
            return "; ".join(str(error).splitlines()) or repr(error)
        return ""

    def call(self, hook: str) -> tuple[list[Any], Origins]:
        """Call a `register_*` hook. Return its registrations, and every one seen during the call with its plugin."""
        with self.dispatcher.tracking_origins() as origins:
            results = getattr(self.pm.hook, hook)()
        return [registration for result in results for registration in result], origins

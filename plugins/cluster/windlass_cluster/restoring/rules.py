"""Run the restore rules of all plugins."""

from collections.abc import Callable, Mapping
from pathlib import Path

from windlass.apis.resources import PLUGINREPORTS
from windlass.config import load_config
from windlass.errors import BackupError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.restore import Restore, RestoreRules
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState
from windlass.plugin.restoring import call_step, rules_of


def load_plugins(config: Path | None) -> PluginManager:
    """Load the plugins without validating their sections, which may name files that a new machine still lacks."""
    plugins = PluginManager(load_config(config).plugins)
    plugins.load()
    return plugins


class Rules:
    """The rules of some plugins. `saved` has their files in the backup."""

    def __init__(self, plugins: PluginManager, saved: Mapping[str, bytes]) -> None:
        self._all = rules_of(plugins)
        self._records = list(plugins.records.values())
        self._saved = saved

    def plan(self, restore: Restore, *, has_machines: bool) -> None:
        """Let every plugin edit a restore. Raises BackupError."""
        for rules in self._all:
            for resource in rules.of_machines:
                if has_machines:
                    restore.keep_present(resource)
                else:
                    restore.remove_all(resource)
            self._edit(rules, rules.keep, restore)
        if not has_machines:
            for rules in self._all:
                self._edit(rules, rules.forget_machines, restore)
        if restore.is_drill:
            for rules in self._all:
                self._edit(rules, rules.silence, restore)
        self._warn_of_missing_rules(restore)
        self._warn_of_missing_plugins(restore)

    def load(self, restore: Restore) -> list[str]:
        """Let every plugin write its files. Return a warning for each that has failed."""
        warnings = []
        for rules in self._all:
            try:
                self._call(rules, rules.load, restore)
            except Exception as error:  # noqa: BLE001 - the cluster comes back without them
                warnings.append(f"the files of {rules.name} were not restored: {type(error).__name__}: {error}")
        return warnings

    def _edit(self, rules: RestoreRules, step: Callable[[Restore], None] | str | None, restore: Restore) -> None:
        try:
            self._call(rules, step, restore)
        except Exception as error:
            raise BackupError(
                f"the restore rules {rules.name} failed, and nothing was changed: {type(error).__name__}: {error}. "
                f'To restore without them, add "restore_rules/{rules.name}" to [plugins] disabled in a --config file'
            ) from error

    def _call(self, rules: RestoreRules, step: Callable[[Restore], None] | str | None, restore: Restore) -> None:
        if step is None:
            return
        prefix = f"{rules.name}/"
        own = [name for name in self._saved if name.startswith(prefix)]
        restore.saved = {name.removeprefix(prefix): self._saved[name] for name in own}
        call_step(step, restore)

    def _warn_of_missing_rules(self, restore: Restore) -> None:
        group = hookspecs.register_restore_rules.__name__.removeprefix("register_")
        for record in self._records:
            has_rules = any(name.startswith(f"{group}/") for name in record.drivers)
            if record.state is PluginState.FAILED:
                restore.warnings.append(f"plugin {record.name} has no part in this plan: {record.reason}")
            elif restore.is_drill and record.state is PluginState.LOADED and record.is_third_party and not has_rules:
                restore.warnings.append(f"plugin {record.name} has no restore rules, so the drill does not silence it")
        loaded = tuple(f"{rules.name}/" for rules in self._all)
        for name in sorted({name.partition("/")[0] for name in self._saved if not name.startswith(loaded)}):
            restore.warnings.append(f"the files of {name} are not restored, because its plugin is not loaded")

    def _warn_of_missing_plugins(self, restore: Restore) -> None:
        """Name the control plane's local plugins that are lost. One of them may have enforced a policy."""
        former = set()
        for report in restore.backup.of(PLUGINREPORTS):
            if report["spec"]["process"] == "hostagent":
                continue
            for plugin in report["spec"].get("plugins") or ():
                is_local = "distribution" in plugin and not plugin.get("fromCluster")
                if is_local and plugin["state"] == PluginState.LOADED:
                    former.add(plugin["name"])
        for name in sorted(former.difference(record.name for record in self._records)):
            restore.warnings.append(f"the cluster had the plugin {name}, and runs without it unless you install it")

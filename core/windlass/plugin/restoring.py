"""Call the steps of plugins' restore rules."""

from collections.abc import Callable, Iterable
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from windlass.plugin import hookspecs
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.loading.manager import PluginManager


def rules_of(plugins: PluginManager) -> list[RestoreRules]:
    """Return the rules in call order. Raises PluginError if two have the same name."""
    found = []
    for owned in plugins.drivers(hookspecs.register_restore_rules).values():
        rules: object = owned.value
        if isinstance(rules, RestoreRules):
            found.append(rules)
        else:
            plugins.records[owned.owner].fail(f"register_restore_rules must return RestoreRules, got {rules!r:.100}")
    return found


def call_step(step: Callable[[Any], Any] | str, argument: object) -> Any:
    """Call a function, which may be given by its name."""
    function = resolve_name(step) if isinstance(step, str) else step
    return function(argument)


def collect_files(all_rules: Iterable[RestoreRules], data_dir: Path) -> tuple[dict[str, bytes], list[str]]:
    """Return what plugins save, by `RULES/NAME`, and a warning for each that has failed. Blocks."""
    files: dict[str, bytes] = {}
    warnings = []
    for rules in all_rules:
        if rules.save is None:
            continue
        try:
            saved = call_step(rules.save, data_dir)
            files |= {f"{rules.name}/{name}": bytes(content) for name, content in saved}
        except Exception as error:  # noqa: BLE001 - one plugin must not leave the cluster without a backup
            warnings.append(f"the backup lacks the files of {rules.name}: {type(error).__name__}: {error}")
    return files, warnings

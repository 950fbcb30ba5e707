"""Call the steps of plugins' restore rules."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from windlass.boundary.calls import Boundary, Errors
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.loading.manager import PluginManager

STEPS = ("save", "keep", "forget_machines", "silence", "load")
ERRORS = Errors(expected=(PluginError,), unchanged=(Exception,), raised=PluginError)


def rules_of(plugins: PluginManager) -> list[RestoreRules]:
    """Return the rules in call order. Raises PluginError if two have the same name."""
    found = []
    for owned in plugins.drivers(hookspecs.register_restore_rules).values():
        rules: object = owned.value
        if isinstance(rules, RestoreRules):
            is_third_party = plugins.records[owned.owner].is_third_party
            found.append(_guarded(rules, plugins.calls_of(owned.owner)) if is_third_party else rules)
        else:
            plugins.records[owned.owner].fail(f"register_restore_rules must return RestoreRules, got {rules!r:.100}")
    return found


def _guarded(rules: RestoreRules, boundary: Boundary) -> RestoreRules:
    steps: dict[str, Any] = {
        name: partial(_call_guarded, boundary, rules, name) for name in STEPS if getattr(rules, name) is not None
    }
    return replace(rules, **steps)


def _call_guarded(boundary: Boundary, rules: RestoreRules, step: str, argument: object) -> Any:
    with boundary.guard(f"restore_rules/{rules.name} {step}", ERRORS) as call:
        call.report_if_slow()
        result = call_step(getattr(rules, step), argument)
        # `save` is usually a generator, which runs only now.
        return [(name, bytes(content)) for name, content in result] if step == "save" else None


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

"""The plugin `windlass-pools`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any, ClassVar

from windlass import ControllerRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass_pools import provider
from windlass_pools.names import PLUGIN, SCHEDULER_PLUGIN

windlass_hookspec_versions = (1,)


class _Hooks:
    relay: ClassVar[Any] = None


def _registrations(relay: Any) -> list[provider.ProviderRegistration]:
    return [registration for result in relay.register_machine_providers() for registration in result]


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_machine_providers`."""
    pluginmanager.add_hookspecs(provider)
    _Hooks.relay = pluginmanager.hook


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register MachinePool."""
    return [resolve_name("windlass_pools.schemas:define_kind")(partial(_registrations, _Hooks.relay))]


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller."""
    relay = _Hooks.relay
    registrations = partial(_registrations, relay)

    def build(context: Any) -> Any:
        owners = resolve_name("windlass_pools.owners:find_owners")(relay.register_machine_providers)
        return resolve_name("windlass_pools.controller:PoolController")(context, registrations, owners)

    return [ControllerRegistration("pools", build)]


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the plugin through which the controller asks the scheduler."""
    return [
        SchedulerPluginRegistration(SCHEDULER_PLUGIN, lambda _options: resolve_name("windlass_pools.trials:Trials")())
    ]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of pools, and of the work that waits for one."""
    return list(resolve_name("windlass_pools.checks:CHECKS"))


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a restore from losing machines, and a drill from touching any."""
    steps = {step: f"windlass_pools.restoring:{step}" for step in ("keep", "forget_machines", "silence")}
    return [
        RestoreRules(PLUGIN, keep=steps["keep"], forget_machines=steps["forget_machines"], silence=steps["silence"])
    ]

"""The hooks. Every Windlass process imports this module, so each hook imports what only its own process needs."""

from collections.abc import Mapping
from functools import partial

from windlass import CommandRegistration, ControllerRegistration, DriverRegistration, Obj, hookimpl, hookspec
from windlass.plugin.apiserver import ServerRegistration


class Hooks:
    """The hook that this plugin offers to others."""

    @hookspec(firstresult=True)
    def choose_worker(self, run: Obj, free_slots: Mapping[str, int]) -> str | None:
        """Return one of the Workers in `free_slots`, which is never empty, or None to leave it to the next plugin."""


@hookimpl
def add_hooks(pluginmanager):
    pluginmanager.add_hookspecs(Hooks)
    Hooks.relay = pluginmanager.hook


@hookimpl(trylast=True)
def choose_worker(free_slots: Mapping[str, int]) -> str:
    """Spread the load: choose the Worker with the most free slots."""
    return max(sorted(free_slots), key=free_slots.get)


@hookimpl
def register_kinds():
    from windlass_scripts.api import KINDS

    return KINDS


@hookimpl
def register_api_resources():
    from windlass_scripts.api import build_trigger

    return [ServerRegistration("trigger", build_trigger, requires=["kinds/Script", "kinds/Run"])]


@hookimpl
def register_controllers():
    from windlass_scripts.controllers import ScriptController, WorkerController

    return [ControllerRegistration("scripts", ScriptController), ControllerRegistration("workers", WorkerController)]


@hookimpl
def register_schedulers():
    from windlass_scripts.scheduler import Scheduler

    return [DriverRegistration("run-scheduler", lambda _context: partial(Scheduler, Hooks.relay.choose_worker))]


@hookimpl
def register_commands():
    return [CommandRegistration("worker", "windlass_scripts.agent:worker", "Run scripts as a Worker.")]

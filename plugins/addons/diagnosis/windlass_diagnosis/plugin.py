"""Registers the diagnosis route, the permission to call it, the command `why`, and the hooks for checks and wording.

Everything else is imported by the first request, so an API server that is never asked pays nothing for it.
"""

import asyncio
import importlib
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first request
from windlass import CommandRegistration, DriverRegistration, hookimpl
from windlass.plugin.apiserver import ServerContext, ServerRegistration
from windlass.plugin.open_routes import OpenRoute
from windlass_diagnosis import hooks, scheduled_backups
from windlass_diagnosis.command_table import COMMANDS, PATH

windlass_hookspec_versions = (1,)


class _Hooks:
    relay: ClassVar[Any] = None


class DiagnosisRoute:
    """The Falcon resource."""

    def __init__(self, relay: Any, server: ServerContext) -> None:
        self._relay = relay
        self._server = server
        self._firewalls: Any = None
        self._diagnose: Any = None

    async def on_get(self, req: Any, resp: Any) -> None:
        """Diagnose the cluster, a namespace or one object, as the caller."""
        if self._diagnose is None:  # in a thread: with the API client, the import takes a few tenths of a second
            module = await asyncio.to_thread(importlib.import_module, "windlass_diagnosis.request")
            self._diagnose = module.diagnose
            self._firewalls = module.NodeFirewalls(self._server.reader)
        scope: dict[str, Any] = {name: req.get_param(name) or "" for name in ("namespace", "kind", "name")}
        scope["is_unlimited"] = req.get_param("all") == "true"
        scope["firewalls"] = self._firewalls
        resp.media = await self._diagnose(req.context.client, self._server.clock, self._relay, **scope)
        resp.cache_control = ["no-store"]


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_diagnosis_checks` and `diagnosis_wording`."""
    pluginmanager.add_hookspecs(hooks)
    _Hooks.relay = pluginmanager.hook


@hookimpl
def register_diagnosis_checks() -> Sequence[hooks.Check]:
    """Register the built-in checks."""
    from windlass_diagnosis.checks import BUILT_IN  # noqa: PLC0415 - see the module's docstring

    return BUILT_IN


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register the routes."""
    relay = _Hooks.relay

    def build(server: ServerContext) -> Mapping[str, DiagnosisRoute]:
        return {PATH: DiagnosisRoute(relay, server)}

    def build_backups(server: ServerContext) -> Mapping[str, object]:
        return {scheduled_backups.PATH: scheduled_backups.ScheduledBackupsRoute(server)}

    return [
        ServerRegistration("diagnosis", build, "explains why objects do not work"),
        ServerRegistration("windlass-scheduled-backups", build_backups, "reports the backups of all API servers"),
    ]


@hookimpl(trylast=True)
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the permission to call the route. It runs last, so only for requests that would be denied."""
    return [DriverRegistration("diagnosis", lambda _context: OpenRoute(PATH), "lets users request a diagnosis")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS

"""The built-in plugin `windlass-queues`.

Every process loads this module, so it imports the others when they are used.
"""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from windlass import CommandRegistration, DriverRegistration, SchedulerPluginRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerContext, ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.interfaces.scheduler import without_options
from windlass_queues.command_table import COMMANDS, PATH

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-batch",)


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register Queue."""
    from windlass_queues.kind import KIND  # noqa: PLC0415

    return [KIND]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the checks of queued Jobs and pods, and of members' work."""
    of_queues = builder("windlass_queues.admission:QueueAdmission", takes_context=False)
    of_members = builder("windlass_queues.member_admission:MemberAdmission", takes_context=False)
    return [
        DriverRegistration("QueueAdmission", of_queues, "limits work to the Queues of its namespace"),
        DriverRegistration("WindlassMembers", of_members, "keeps members from bypassing guarantees"),
    ]


class _OverviewRoute:
    authorizes_requests = True

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    async def on_get(self, req: Any, resp: Any) -> None:
        overview = await asyncio.to_thread(resolve_name, "windlass_queues.overview:overview")
        resp.media = await overview(self._server, req)
        resp.cache_control = ["no-store"]


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register the overview."""

    def build(server: ServerContext) -> Mapping[str, _OverviewRoute]:
        return {PATH: _OverviewRoute(server)}

    return [ServerRegistration("windlass-queues", build, "shows users the Queues and the free capacity")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `queues`."""
    return COMMANDS


def _build_scheduler_plugin() -> Any:
    from windlass_queues.gate import Queues  # noqa: PLC0415

    return Queues()


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the plugin that starts and preempts queued Jobs and pods."""
    return [without_options("Queues", _build_scheduler_plugin)]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of waiting Jobs and pods."""
    from windlass_queues.diagnosis import CHECKS  # noqa: PLC0415

    return CHECKS


@hookimpl(optionalhook=True)
def register_dashboard_pages() -> Sequence[Any]:
    """Register the page of Queues and waiting Jobs."""
    from windlass_dashboard import Page  # noqa: PLC0415

    return [Page("queues", "Job queues", Path(__file__).with_name("page"), "Batch", ("list", "jobs.batch"))]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep revoked grants from coming back."""
    return [RestoreRules("windlass-queues", keep="windlass_queues.restoring:keep")]

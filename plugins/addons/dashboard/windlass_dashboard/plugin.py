"""Registers the dashboard's route, the permission to read it, its command, and the hook for other plugins' pages."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from windlass import CommandRegistration, DriverRegistration, HttpContext, hookimpl
from windlass.plugin.open_routes import OpenRoute
from windlass_dashboard import hooks
from windlass_dashboard.command_table import COMMANDS
from windlass_dashboard.site import SITE_PATH, SiteArchive, read_pages

windlass_hookspec_versions = (1,)


class _Hooks:
    """Keeps the plugin manager's hooks from `add_hooks` for `register_routes`, which gets no manager."""

    relay: ClassVar[Any] = None


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_dashboard_pages`."""
    pluginmanager.add_hookspecs(hooks)
    _Hooks.relay = pluginmanager.hook


@hookimpl
def register_routes() -> Sequence[DriverRegistration]:
    """Register the archive of the dashboard's files."""
    pages_hook = _Hooks.relay.register_dashboard_pages

    def build(context: HttpContext) -> Mapping[str, SiteArchive]:
        report = context.report
        if report:
            _, errors = read_pages(pages_hook)
            for error in errors:
                report(f"dashboard: {error}")
        return {SITE_PATH: SiteArchive(pages_hook)}

    return [DriverRegistration("dashboard", build, "serves the files of the web dashboard")]


@hookimpl(trylast=True)
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the permission to read that archive. It runs last, so only for requests that would be denied."""
    return [DriverRegistration("dashboard", lambda _context: OpenRoute(SITE_PATH), "lets users load the web dashboard")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS

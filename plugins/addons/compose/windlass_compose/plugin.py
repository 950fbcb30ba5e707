"""The built-in plugin `windlass-compose`: Compose files as a manifest format, and controllers for their services."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePath
from types import MappingProxyType
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, HttpContext, Obj, SchedulerPluginRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.formats import Conversion, FormatRequest
from windlass.plugin.interfaces.controller import ControllerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.open_routes import OpenRoute
from windlass_compose import hooks
from windlass_compose.admission import ImageVolumeAdmission, VolumeNameAdmission
from windlass_compose.command_table import COMMANDS
from windlass_compose.dashboard.route import PATH, ProjectsRoute
from windlass_compose.format_options import OPTIONS
from windlass_compose.markers import PROJECT_LABEL

windlass_hookspec_versions = (1,)
_FILE_NAME = re.compile(r"(docker-)?compose\.ya?ml")
_BLOCK_KEY = re.compile(rb"""^["']?(services|include)["']? *:""", re.MULTILINE)
_FLOW_KEY = re.compile(rb"""\b(services|include)["']? *:""")


class ComposeFormat:
    """A `ManifestFormat` that imports its implementation on first use, since every API server builds it."""

    options: Mapping[str, str] = MappingProxyType(OPTIONS)

    def claims(self, name: str, content: bytes) -> bool:
        """Return whether a file has Compose's usual name, or a top-level key that defines services."""
        # Without its NUL bytes, the ASCII text of a UTF-16 file can be searched too.
        text = content.replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xfe\xff")
        key = _FLOW_KEY if text.lstrip().startswith(b"{") else _BLOCK_KEY
        return bool(_FILE_NAME.fullmatch(PurePath(name).name) or key.search(text))

    def files_in(self, directory: Path) -> Sequence[Path]:
        """Return the files that `docker compose` would use in the directory."""
        from windlass_compose import project_files  # noqa: PLC0415

        return project_files.files_in(directory)

    async def convert(self, request: FormatRequest) -> Conversion:
        """Return the manifests of the project."""
        from windlass_compose import conversion  # noqa: PLC0415

        return await conversion.convert(request)


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_compose_keys`."""
    pluginmanager.add_hookspecs(hooks)
    hooks.Hooks.relay = pluginmanager.hook


@hookimpl
def register_manifest_formats() -> Sequence[DriverRegistration]:
    """Register the format `compose`."""
    return [DriverRegistration("compose", lambda _context: ComposeFormat(), "Docker Compose files")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `windlass compose`."""
    return COMMANDS


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the protections of volumes."""
    description = "keeps the VOLUME of a Compose service mounted"
    return [
        DriverRegistration(ImageVolumeAdmission.name, lambda _context: ImageVolumeAdmission(), description),
        DriverRegistration(
            VolumeNameAdmission.name, lambda _context: VolumeNameAdmission(), "keeps a claim with its Compose volume"
        ),
    ]


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Return the controllers for `depends_on`, redeployments, holds on Docker's volumes and kept files."""
    targets = {
        "windlass-compose-undo": "windlass_compose.rollouts.undo:UndoController",
        "windlass-compose-gates": "windlass_compose.rollouts.gates:GateController",
        "windlass-compose-readiness": "windlass_compose.rollouts.readiness:ReadinessController",
        "windlass-compose-docker-holds": "windlass_compose.guard.controller:DockerHoldController",
        "windlass-compose-files": "windlass_compose.kept_files.controller:KeptFilesController",
        "windlass-compose-stop-order": "windlass_compose.rollouts.stop_order:StopOrderController",
    }
    return [ControllerRegistration(name, builder(target)) for name, target in targets.items()]


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the return of a service to the node with its files. Its weight outdoes all other scores."""
    build = builder("windlass_compose.kept_files.scheduling:KeptFilesPlacement", takes_context=False)  # it loads NumPy
    return [SchedulerPluginRegistration("ComposeFiles", build, weight=100.0)]


@hookimpl
def register_node_workers() -> Sequence[DriverRegistration]:
    """Register the guard of the services' data."""
    build = builder("windlass_compose.guard.worker:GuardWorker")
    return [DriverRegistration("compose-guard", build, "holds Docker volumes, and finds second writers")]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Let `windlass why` report a second writer, and a link that a volume cannot store."""
    from windlass_compose import link_diagnosis  # noqa: PLC0415 - it imports the diagnosis, which may be absent
    from windlass_compose.guard import diagnosis  # noqa: PLC0415 - as above

    return [diagnosis.CHECK, link_diagnosis.CHECK]


@hookimpl(optionalhook=True)
def register_dashboard_pages() -> Sequence[Any]:
    """Register the page of projects."""
    from windlass_dashboard import Page  # noqa: PLC0415

    directory = Path(__file__).parent / "dashboard" / "page"
    return [Page("windlass-compose", "Compose projects", directory, "Applications", ("list", "deployments.apps"))]


@hookimpl(optionalhook=True)
def diagnosis_wording(obj: Obj) -> Any:
    """Let `windlass why` name a project's services and keys."""
    if PROJECT_LABEL not in (obj["metadata"].get("labels") or ()):
        return None
    from windlass_compose.wording import wording_of  # noqa: PLC0415 - it imports the diagnosis, which may be absent

    return wording_of(obj)


@hookimpl
def register_routes() -> Sequence[DriverRegistration]:
    """Register the route that the page reads."""

    def build(context: HttpContext) -> Mapping[str, ProjectsRoute]:
        return {PATH: ProjectsRoute(context.clock)}

    return [DriverRegistration("windlass-compose", build, "describes Compose projects for the dashboard")]


@hookimpl(trylast=True)
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the permission to call the route. It runs last, so only for requests that would be denied."""
    description = "lets users list their Compose projects"
    return [DriverRegistration("windlass-compose", lambda _context: OpenRoute(PATH), description)]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Declare what projects have on a machine. The copies of their files are Secrets, which every backup has."""
    return [
        RestoreRules(
            "windlass-compose",
            keep="windlass_compose.restoring:keep",
            forget_machines="windlass_compose.restoring:forget_machines",
        )
    ]

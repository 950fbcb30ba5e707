"""Convert Compose files: load the project, build and inspect its images, and translate it."""

import json
import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import partial
from importlib.util import find_spec
from pathlib import Path

from windlass.client.manifests import ApplySet, apply_manifests
from windlass.plugin.formats import Conversion, FormatRequest
from windlass_compose.loading import ComposeError, Project, Source, find_files, load_project, local_source
from windlass_compose.local_files import LocalFiles
from windlass_compose.markers import VOLUME_LABEL
from windlass_compose.origin import origin_of
from windlass_compose.survey.deployed import read_deployed
from windlass_compose.survey.docker import survey_docker
from windlass_compose.survey.images import pull_images, resolve_images, services_in
from windlass_compose.survey.machine import find_node
from windlass_compose.survey.ports import read_host_ports
from windlass_compose.translation import (
    SERVICE_LABEL,
    Translation,
    TranslationError,
    namespace_of,
    service_label_value,
    translate,
)
from windlass_compose.translation.inputs import Survey
from windlass_compose.uploads import NOT_UPLOADED, upload

UNBUILT_IMAGE = "unbuilt"
NEEDS_IMAGES = "building needs the add-on windlass-images, which is not installed; install it, or use `image` instead"


def files_in(directory: Path) -> list[Path]:
    """Return the files that `docker compose` would use in a directory, relative to the working directory if possible."""
    source = local_source()
    paths = map(Path, find_files(str(directory), source))
    return [path.relative_to(source.directory) if path.is_relative_to(source.directory) else path for path in paths]


async def convert(request: FormatRequest) -> Conversion:
    """Return the manifests of a project. Raises WindlassError."""
    return await convert_project(load(request), request)


async def convert_project(
    project: Project, request: FormatRequest, *, only: Collection[str] = (), reused: Mapping[str, str] | None = None
) -> Conversion:
    """Return the manifests of a loaded project. Raises WindlassError.

    With `only`, the caller applies just these services, so the others are not built. `reused` has the images of earlier
    builds by service, which are not built again.
    """
    namespace = request.namespace or namespace_of(project.model)
    apply_set = f"compose-{namespace_of(project.model)}"
    if request.is_deletion:
        return Conversion((), namespace=namespace, apply_set=apply_set, origin=origin_of(project, request))
    survey = replace(await _survey(project, request, namespace), is_preliminary=True)
    if request.client is not None:
        prunes = bool(request.apply_set and request.apply_set.prune)
        ports = await read_host_ports(
            request.client, namespace, project.model, survey.deployed, only=only, prunes=prunes
        )
        survey = replace(survey, ports=ports)
    # A key that is rejected should not cost a build, or leave an image in the cluster.
    built = [name for name, service in project.model["services"].items() if service.get("build")]
    images = dict.fromkeys(built, UNBUILT_IMAGE)
    translation = _translate(project, request, survey, images)
    # Projects with equal files may still build different code.
    origin = origin_of(project, request, () if built else translation.manifests)
    if built and find_spec("windlass_images") is None:
        raise ComposeError(_located(project, f"services.{built[0]}.build: {NEEDS_IMAGES}"))
    conversion = Conversion(translation.manifests, (), namespace, apply_set, _enabled_services(project), origin)
    if built or not survey.deployed.workloads:
        await _prepare_namespace(request, conversion)
    if built:
        from windlass_compose.builds import build_images  # noqa: PLC0415 - the API server never builds

        skipped = {name: UNBUILT_IMAGE for name in built if only and name not in only} | dict(reused or {})
        images = await build_images(
            project, request.client, namespace, push=request.may_write, report=request.report, skipped=skipped
        )
        translation = _translate(project, request, survey, images)
    survey, unknown = await _with_images(project, request, survey, translation, only)
    translation = _translate(project, request, survey, images)
    warnings = [*project.warnings, *(_located(project, warning) for warning in (*unknown, *translation.warnings))]
    conversion = replace(conversion, objects=translation.manifests, warnings=warnings)
    return await _upload(request, conversion, translation) if translation.uploads else conversion


async def build(project: Project, request: FormatRequest, services: Collection[str] = ()) -> None:
    """Build the images of some services, or of all, and push them to the cluster. Raises WindlassError."""
    if find_spec("windlass_images") is None:
        raise ComposeError(NEEDS_IMAGES)
    from windlass_compose.builds import build_images  # noqa: PLC0415 - as above

    name = request.namespace or namespace_of(project.model)
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
    origin = origin_of(project, request)
    await _prepare_namespace(
        request, Conversion([namespace], (), name, f"compose-{namespace_of(project.model)}", origin=origin)
    )
    skipped = {service: UNBUILT_IMAGE for service in project.model["services"] if services and service not in services}
    await build_images(project, request.client, name, push=True, report=request.report, skipped=skipped)


async def pull(request: FormatRequest, services: Collection[str] = ()) -> None:
    """Pull the images of some services, or of all, on their nodes. Those with `build` are skipped. Raises WindlassError."""
    project = load(request, services)
    namespace = request.namespace or namespace_of(project.model)
    # Docker Compose may go on running the project while its images are pulled.
    survey = replace(await _survey(project, request, namespace), is_preliminary=True, docker=None)
    built = [name for name, service in project.model["services"].items() if service.get("build")]
    manifests = _translate(project, request, survey, dict.fromkeys(built, UNBUILT_IMAGE)).manifests
    origin = origin_of(project, request, () if built else manifests)
    apply_set = f"compose-{namespace_of(project.model)}"
    await _prepare_namespace(request, Conversion(manifests, (), namespace, apply_set, origin=origin))
    names = [name for name in services or project.model["services"] if name not in built]
    wanted = [
        one for one in services_in(manifests, names, survey.deployed) if one.container["imagePullPolicy"] != "Never"
    ]
    await pull_images(request, namespace, wanted, survey.deployed, "always")
    for service in wanted:
        for result in service.inspections:
            if not result.is_pulled:
                raise ComposeError(f"services.{service.name}.image: it was not pulled: {result.problem}")
            request.report(f"service {service.name}: pulled {service.container['image']} on node {result.node}")


async def _with_images(
    project: Project, request: FormatRequest, survey: Survey, preliminary: Translation, only: Collection[str]
) -> tuple[Survey, list[str]]:
    """Return the complete survey, and warnings. If the manifests will be applied, their images are pulled."""
    names = list(project.model["services"])
    renewed = request.options.get("renew-anon-volumes", ())
    if unknown := sorted({*renewed} - {"*", *names}):
        raise ComposeError(
            f"renew-anon-volumes: the project has no service {unknown[0]}; name one of its services, or *"
        )
    services = services_in(preliminary.manifests, names, survey.deployed)
    applied = [service for service in services if not only or service.name in only]
    if request.may_write and request.client is not None:
        namespace = request.namespace or namespace_of(project.model)
        await pull_images(request, namespace, applied, survey.deployed, request.options.get("pull", [""])[-1])
    images, warnings = resolve_images(services, applied)
    renewed = [service.name for service in applied if "*" in renewed or service.name in renewed]
    return replace(survey, images=images, renewed=renewed, is_preliminary=False), warnings


def load(request: FormatRequest, services: Collection[str] = ()) -> Project:
    """Load a request's files. The profiles of `services` are enabled. Raises ComposeError."""
    options = request.options
    return load_project(
        {name or "compose.yaml": content for name, content in request.files.items()},
        local_source() if request.is_local else Source(),
        name=options.get("project-name", [""])[-1],
        default_name="" if request.is_local else request.namespace,
        profiles=options.get("profile", ()),
        env_files=options.get("env-file", ()),
        directory=options.get("project-directory", [""])[-1],
        services=services,
    )


async def _survey(project: Project, request: FormatRequest, namespace: str) -> Survey:
    option = request.options.get("traefik", [""])[-1]
    if option not in ("", "true", "false"):
        raise ComposeError(f"the option traefik must be true or false, not {option!r}")
    traefik = option == "true" if option else None
    if request.client is None:
        return Survey(traefik=traefik)
    deployed = await read_deployed(request.client, namespace, project.model["name"])
    used = {storage.node for storage in deployed.storage.values()} | set(map(deployed.node_of, deployed.claims))
    node = await find_node(request.client, namespace, used)
    survey = Survey(deployed, node=node, is_take_over=bool(request.apply_set and request.apply_set.take_over))
    return replace(survey, traefik=traefik, docker=await survey_docker(request.client, project, survey.node))


def _translate(project: Project, request: FormatRequest, survey: Survey, images: dict[str, str]) -> Translation:
    local = LocalFiles(Path(project.directory), project.variables) if request.is_local else None
    try:
        return translate(project.model, namespace=request.namespace, images=images, local=local, survey=survey)
    except TranslationError as error:
        raise ComposeError("\n".join(_located(project, line) for line in str(error).splitlines())) from None


def _located(project: Project, message: str) -> str:
    """Put the file and the line before a message that starts with a key, such as `services.web.ports[0]: `."""
    steps = re.findall(r"[^.\[\]]+", message.partition(": ")[0])
    keys = [int(step) if step.isdecimal() else step for step in steps]
    return f"{project.locate(*keys)}: {message}"


async def _prepare_namespace(request: FormatRequest, unbuilt: Conversion) -> None:
    """Raise ApiError if the project would be rejected as a whole. Otherwise create the namespace for its images.

    The namespace becomes a member of the project, so that `delete --delete-data` deletes it. The failure of an object
    is not raised here, since the apply reports it.
    """
    if not request.may_write or request.client is None:
        return
    requested = request.apply_set or ApplySet("")
    name = requested.name or unbuilt.apply_set
    apply_set = replace(requested, name=name, selector=unbuilt.prune_selector, origin=unbuilt.origin)
    apply = partial(apply_manifests, request.client, namespace=unbuilt.namespace)
    namespace, *_ = await apply(json.dumps(unbuilt.objects), dry_run=True, apply_set=apply_set)
    if namespace.action == "created":
        (result,) = await apply(json.dumps(unbuilt.objects[0]), apply_set=ApplySet(name, origin=unbuilt.origin))
        if result.action == "created":
            request.report(f"{result.label} created")


async def _upload(request: FormatRequest, conversion: Conversion, translation: Translation) -> Conversion:
    if not request.may_write or request.client is None:
        return replace(conversion, warnings=[*conversion.warnings, NOT_UPLOADED])
    await _prepare_namespace(request, conversion)
    requested = request.apply_set or ApplySet("")
    apply_set = replace(requested, name=requested.name or conversion.apply_set, prune=False, delete_data=False)
    await upload(request.client, translation, conversion.namespace, replace(apply_set, origin=conversion.origin))
    return conversion


def _enabled_services(project: Project) -> str:
    """Return a selector that leaves out the services whose profiles are off, since the files still contain them.

    It then leaves out all volumes too, because the model does not have those that only such a service uses.
    """
    disabled = ",".join(map(service_label_value, project.disabled_services))
    return f"{SERVICE_LABEL} notin ({disabled}),!{VOLUME_LABEL}" if disabled else ""

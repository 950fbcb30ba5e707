"""Compose's `build`: the local Docker for a Dockerfile, and otherwise the builder for Python projects."""

import json
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass.client import Client
from windlass.errors import ApiError, NotFoundError, WindlassError
from windlass_compose.facts.inspection import Inspection
from windlass_compose.image_names import builders, built_names, canonical, name_of
from windlass_compose.loading import ComposeError, Project
from windlass_compose.local_files import LocalFiles
from windlass_compose.naming.catalog import LATEST, Catalog, Stored
from windlass_compose.naming.docker_tags import add_tag, docker_node, find_image, remove_tag, restoring_tags
from windlass_compose.translation.placement import required_labels
from windlass_images.public import Builder, Image, PushedReference, PythonBuild, archive_path, image_name, push_image

Table = Mapping[str, Any]
DOCKERFILE = "Dockerfile"
EXTENSION = "x-windlass"
SERVICE_CONTEXT = "service:"
REMOTE_CONTEXT = re.compile(r"[a-z][a-z0-9+.-]*://|git@|github\.com/")
COMPOSE_FILES = ("compose*.y*ml", "docker-compose*.y*ml")
PYTHON_KEYS = ("context", "dockerfile", "platforms", "pull", "no_cache", "tags")
VALUE_OPTIONS = {"target": "--target", "network": "--network", "shm_size": "--shm-size"}
LIST_OPTIONS = {
    "cache_from": "--cache-from",
    "cache_to": "--cache-to",
    "entitlements": "--allow",
    "extra_hosts": "--add-host",
    "ssh": "--ssh",
}
MAPPING_OPTIONS = {"args": "--build-arg", "labels": "--label"}
SWITCHES = {"no_cache": "--no-cache", "pull": "--pull", "privileged": "--allow=security.insecure"}


async def build_images(  # noqa: PLR0913 - most by keyword
    project: Project,
    client: Client | None,
    namespace: str,
    *,
    push: bool,
    report: Callable[[str], None],
    skipped: Mapping[str, str] | None = None,
    inspections: dict[str, Inspection] | None = None,
    adopted: Collection[str] = (),
) -> dict[str, str]:
    """Build the services that have `build`, and return a reference by digest for each service that runs such an image.

    Without `push`, the references are the same, but nothing in the cluster changes and `client` may be None. Nothing is
    pushed unless all builds succeed. `skipped` has references that take the place of builds. `inspections` receives
    what each built image declares, by its reference. The services in `adopted` get the image that Docker already has.
    Raises ComposeError and ApiError.
    """
    model = project.model
    services = model["services"]
    names = sorted(name for name, service in services.items() if service.get("build"))
    node = await docker_node(client) if client else ""
    # A preview must not leave Docker's tags on its images, or the next `up` would run them.
    previewed = []
    if node and not push:
        previewed = [image for name in names for image in built_names(model, name)]
    with Builder.opened(client, report) as builder, restoring_tags(previewed):
        builds = _Builds(project, builder, report, namespace if push else "", adopted, skipped or ())
        built = {name: await builds.image_of(name) for name in names if name not in (skipped or ())}
        # A repository for each service keeps its reference unchanged when a service with the same build is removed.
        references = dict(skipped or {})
        for name, image in built.items():
            references[name] = str(PushedReference(namespace, image_name(name), digest=image.digest))
        if inspections is not None:
            inspections |= {references[name]: _inspect(image, references[name]) for name, image in built.items()}
        if push:
            assert client is not None
            for name, image in built.items():
                pushed = await push_image(client, namespace, image_name(name), image, tag=LATEST, create_namespace=True)
                report(f"service {name}: pushed {pushed.reference}, sent {pushed.sent_bytes / 1e6:.2f} MB")
                stored = Stored(namespace, image_name(name), image.digest)
                if name in adopted:
                    await _record_names(client, stored, built_names(model, name)[:1], "", report)
                else:
                    # Docker has already tagged an image that it built itself.
                    node_to_tag = "" if needs_docker(services[name]["build"]) else node
                    await _record_names(client, stored, built_names(model, name), node_to_tag, report)
    return {name: references[builder] for name, builder in builders(model).items()}


async def _record_names(
    client: Client, image: Stored, names: Iterable[str], node: str, report: Callable[[str], None]
) -> None:
    """Name a pushed image in the cluster, and in the Docker of `node` if there is one."""
    catalog = await Catalog.read(client, image.namespace)
    for name in names:
        await catalog.assign(name, image, image.repository)
        await catalog.share(name, image)
        if node:
            await add_tag(client, node, image, name, report)


async def copy_image(
    catalog: Catalog, name: str, image: Stored, repository: str, report: Callable[[str], None]
) -> None:
    """Copy another namespace's image, since a pod can run only those of its own. Raises WindlassError."""
    with Builder.opened(catalog.client, report) as builder:
        copy = await builder.from_cluster(image.reference)
        await push_image(catalog.client, catalog.namespace, repository, copy, create_namespace=True)
    await catalog.assign(name, Stored(catalog.namespace, repository, copy.digest), repository)


def _inspect(image: Image, reference: str) -> Inspection:
    """Return what a node would report about a built image, so that no pod has to be started to inspect it."""
    config = json.loads(image.blobs[0].path.read_bytes()).get("config") or {}
    description = {"Config": {key: value for key, value in config.items() if value}, "RepoDigests": [reference]}
    return Inspection(id=image.blobs[0].digest, description=description)


def repository_of(service: str) -> str:
    """Return the repository of a service's images."""
    return image_name(service)


async def last_build(client: Client, namespace: str, service: str) -> Stored | None:
    """Return a service's latest image, or None if the cluster has none. Raises ApiError."""
    try:
        response = await client.raw("HEAD", _tag_path(namespace, service))
    except NotFoundError:
        return None
    return Stored(namespace, image_name(service), response.headers["docker-content-digest"])


async def forget_builds(
    client: Client, namespace: str, model: Table, services: Iterable[str], report: Callable[[str], None]
) -> None:
    """Delete the images of services. One that is in use only loses its name. Raises ApiError."""
    catalog = await Catalog.read(client, namespace)
    node = await docker_node(client)
    for service in services:
        name = built_names(model, service)[0]
        await catalog.forget(name)
        await forget_latest(client, namespace, service)
        if node:
            remove_tag(name, report)


async def forget_latest(client: Client, namespace: str, service: str) -> None:
    """Keep `up` from returning to a service's latest build, if that has no name. Raises ApiError."""
    with suppress(NotFoundError):
        await client.raw("DELETE", _tag_path(namespace, service))


def _tag_path(namespace: str, service: str) -> str:
    return f"/v2/{namespace}/{image_name(service)}/manifests/{LATEST}"


@dataclass(slots=True)
class _Builds:
    """The images of one project. Services with equal settings share a build. Without `namespace`, it is a preview."""

    project: Project
    builder: Builder
    report: Callable[[str], None]
    namespace: str
    adopted: Collection[str]
    skipped: Collection[str]
    _images: dict[str, Image] = field(default_factory=dict)
    _placed_platforms: dict[str, str] = field(default_factory=dict)

    async def image_of(self, name: str, dependents: tuple[str, ...] = ()) -> Image:
        """Return a service's image, and first build those that it may start from."""
        if name in dependents:
            raise ComposeError(f"services.{name}.build: the builds form a cycle: {' -> '.join([*dependents, name])}")
        await self._find_platforms()
        if self._key(name) not in self._images:
            for prerequisite in self._prerequisites(name):
                await self.image_of(prerequisite, (*dependents, name))
            try:
                self._images[self._key(name)] = await self._build(name)
            except ApiError:
                raise
            except WindlassError as error:
                raise ComposeError(f"services.{name}.build: {error}") from error
        return self._images[self._key(name)]

    async def _find_platforms(self) -> None:
        """Find those of all builds before the first, which is tagged for every service that shares it."""
        for name, service in self.project.model["services"].items():
            if service.get("build") and name not in self._placed_platforms:
                self._placed_platforms[name] = await self._platform_of_placement(name)

    async def _platform_of_placement(self, name: str) -> str:
        """Return the platform of the nodes that a service's constraints choose, or '' if it makes no difference."""
        labels = required_labels(self.project.model["services"][name])
        architecture = await self.builder.architecture_for(labels) if labels else ""
        return f"linux/{architecture}" if architecture else ""

    def _key(self, name: str) -> str:
        """Return a key that is equal for the services that can share one build."""
        if name in self.adopted or name in self.skipped:
            return name
        service = self.project.model["services"][name]
        platform = service.get("platform") or self._placed_platforms.get(name, "")
        return json.dumps([service.get("build"), platform], sort_keys=True)

    def _prerequisites(self, name: str) -> Iterator[str]:
        """Yield the services whose images must be built before this one's."""
        if name in self.adopted:
            return
        services = self.project.model["services"]
        for context in services[name]["build"].get("additional_contexts", {}).values():
            if context.startswith(SERVICE_CONTEXT):
                other = context.removeprefix(SERVICE_CONTEXT)
                if not needs_docker(services.get(other, {}).get("build")):
                    raise ComposeError(f"services.{name}.build.additional_contexts: {other} has no Dockerfile to build")
                yield other
        # A Dockerfile may start `FROM` the image of a service that it depends on.
        for other in services[name].get("depends_on", ()):
            has_dockerfile = needs_docker(services.get(other, {}).get("build"))
            if has_dockerfile and (other not in self.skipped or self._is_missing_base(other, services[name]["build"])):
                yield other

    def _is_missing_base(self, other: str, build: Table) -> bool:
        """Return whether a build mentions a service's image, which Docker lacks. Nothing else may move that tag."""
        image = name_of(self.project.model, other)
        text = json.dumps(build)
        with suppress(OSError):
            text += Path(build["context"], build.get("dockerfile", DOCKERFILE)).read_text(errors="replace")
        repository = canonical(image).rpartition("/")[2].partition(":")[0]
        return repository in text and find_image(image) is None

    async def _build(self, name: str) -> Image:
        service = self.project.model["services"][name]
        if name in self.adopted:
            return await self.builder.from_docker(
                built_names(self.project.model, name)[0], service.get("platform") or ""
            )
        build = service["build"]
        platform = _platform_of(service) or self._placed_platforms[name]
        if not needs_docker(build):
            return await self.builder.from_python(self._python_build(name, build), platform)
        if EXTENSION in build:
            raise ComposeError(f"{EXTENSION} applies only without a Dockerfile; set the base image with FROM")
        self.report(f"service {name}: building with Docker")
        secrets, variables = self._secret_options(build)
        arguments = [*_options(build), *self._name_options(name), *secrets, "--", build["context"]]
        text = build.get("dockerfile_inline", "")
        return await self.builder.from_dockerfile(arguments, platform, text=text, variables=variables)

    def _python_build(self, name: str, build: Table) -> PythonBuild:
        directory = Path(build["context"]).resolve()
        for key in sorted(build):
            if key not in PYTHON_KEYS and not key.startswith("x-"):
                self.report(f"warning: services.{name}.build.{key} has no effect without a Dockerfile")
        settings = build.get(EXTENSION) or {}
        base = settings.get("base", "") if isinstance(settings, dict) else None
        if not isinstance(base, str):
            raise ComposeError(f"{EXTENSION} must be a mapping, such as `{{base: IMAGE}}`")
        return PythonBuild(
            directory,
            archive_path(base, directory) or base,
            pull=build.get("pull", False),
            no_cache=build.get("no_cache", False),
            excluded=private_files(self.project),
            settings={key: value for key, value in settings.items() if key != "base"},
            namespace=self.namespace,
            create_namespace=True,
            is_preview=not self.namespace,
        )

    def _name_options(self, name: str) -> Iterator[str]:
        """Yield the options that tag a build for all services that share it, and that name its other contexts."""
        for other in self.project.model["services"]:
            if self._key(other) == self._key(name):
                yield from (f"--tag={image}" for image in built_names(self.project.model, other))
        for alias, context in self.project.model["services"][name]["build"].get("additional_contexts", {}).items():
            if context.startswith(SERVICE_CONTEXT):
                image = name_of(self.project.model, context.removeprefix(SERVICE_CONTEXT))
                yield f"--build-context={alias}=docker-image://{image}"
            else:
                yield f"--build-context={alias}={context}"

    def _secret_options(self, build: Table) -> tuple[list[str], dict[str, str]]:
        """Return the options for a build's secrets, and the variables that they refer to."""
        options = []
        variables = {}
        local = LocalFiles(Path(self.project.directory), {})
        for number, use in enumerate(build.get("secrets", ())):
            secret = self.project.model["secrets"][use["source"]]
            # Under its own name, a variable such as DOCKER_HOST would change what the command does.
            variable = f"WINDLASS_BUILD_SECRET_{number}"
            if secret.get("file") and Path(secret["file"]).is_file() and local.is_encrypted(secret["file"]):
                variables[variable] = os.fsdecode(local.decrypt(secret["file"]))
                if "\0" in variables[variable]:
                    raise ComposeError(f"the secret {use['source']} is encrypted and binary; a build takes only text")
                source = f"env={variable}"
            elif secret.get("file"):
                source = f"src={secret['file']}"
            elif secret.get("environment") in self.project.variables:
                variables[variable] = self.project.variables[secret["environment"]]
                source = f"env={variable}"
            else:
                raise ComposeError(f"the secret {use['source']} needs a `file`, or an `environment` that is set")
            fields = (f"id={use.get('target') or use['source']}", source)
            options.append("--secret=" + ",".join(map(_csv_field, fields)))
        return options, variables


def private_files(project: Project) -> list[Path]:
    """Return the files that no image may have. Compose files beside the project's, as for another stage, count too.

    A changed Compose file should restart only the services that it changes, and it may have passwords.
    """
    services = project.model["services"].values()
    directories = {Path(service["build"]["context"]) for service in services if service.get("build")}
    directories |= {Path(path).parent for path in project.paths}
    others = {str(path) for directory in directories for pattern in COMPOSE_FILES for path in directory.glob(pattern)}
    return [Path(path) for path in project.private_paths(others)]


def _csv_field(text: str) -> str:
    return '"' + text.replace('"', '""') + '"'


def needs_docker(build: Table | None) -> bool:
    """Return whether a service's `build` has a Dockerfile."""
    if not build:
        return False
    if build.get("dockerfile_inline") or build.get("dockerfile", DOCKERFILE) != DOCKERFILE:
        return True
    context = build["context"]
    has_dockerfile = any(os.path.lexists(Path(context, name)) for name in (DOCKERFILE, DOCKERFILE.lower()))
    return has_dockerfile or bool(REMOTE_CONTEXT.match(context))


def _platform_of(service: Table) -> str:
    platforms = [service["platform"]] if service.get("platform") else service["build"].get("platforms") or [""]
    if len(platforms) > 1:
        raise ComposeError("an image is built for only one of its `platforms`; choose it with the service's `platform`")
    return str(platforms[0])


def _options(build: Table) -> Iterator[str]:
    """Yield the options of `docker build` for the keys that need nothing else from the project."""
    dockerfile = build.get("dockerfile", DOCKERFILE)
    if build.get("dockerfile_inline"):
        yield "--file=-"
    elif dockerfile != DOCKERFILE:
        is_remote = REMOTE_CONTEXT.match(build["context"])
        yield f"--file={dockerfile if is_remote else Path(build['context'], dockerfile)}"
    yield from (f"{option}={build[key]}" for key, option in VALUE_OPTIONS.items() if build.get(key))
    yield from (option for key, option in SWITCHES.items() if build.get(key))
    for key, option in LIST_OPTIONS.items():
        yield from (f"{option}={value}" for value in build.get(key, ()))
    for key, option in MAPPING_OPTIONS.items():
        yield from (f"{option}={name}={value}" for name, value in build.get(key, {}).items() if value is not None)
    for name, limit in build.get("ulimits", {}).items():
        value = f"{limit.get('soft', 0)}:{limit.get('hard', 0)}" if isinstance(limit, dict) else limit
        yield f"--ulimit={name}={value}"

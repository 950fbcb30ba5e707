"""Convert Compose files: load the project, build and inspect its images, and translate it.

The translation is a pure function of the project and the `Facts` that were read from the cluster, from Docker
and from the images. It runs up to three times: with placeholders for the images, to reject an invalid project early;
with the built images, to learn what to pull; and finally with what the images declare.
"""

import asyncio
import json
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from importlib.util import find_spec
from pathlib import Path

from windlass import Obj
from windlass.client.manifests import ApplySet, ReleaseOptions, apply_manifests
from windlass.objects import annotations_of
from windlass.plugin.formats import Conversion, FormatRequest
from windlass.plugin.interfaces.compose_keys import ComposeKey
from windlass_compose.facts.images import pull_images, resolve_images, services_in
from windlass_compose.facts.inspection import Inspection
from windlass_compose.facts.neighbours import Neighbourhood, read_neighbourhood
from windlass_compose.facts.ports import read_host_ports, without_ports_of
from windlass_compose.facts.project import gather_facts
from windlass_compose.image_names import builders
from windlass_compose.loading import ComposeError, Project
from windlass_compose.local_files import LocalFiles
from windlass_compose.markers import FOLLOWS, VOLUME_LABEL
from windlass_compose.names import apply_set_of, object_name
from windlass_compose.naming.catalog import Catalog
from windlass_compose.neighbours import NeighbourCheck
from windlass_compose.option_volumes import create_option_volumes
from windlass_compose.origin import origin_of
from windlass_compose.project_files import load
from windlass_compose.shared_images import shared_images
from windlass_compose.spare_copies import describe_dependence, fill_spares
from windlass_compose.translation import SERVICE_LABEL, Translation, TranslationError, namespace_of, translate
from windlass_compose.translation.inputs import Facts
from windlass_compose.translation.plugin_keys import has_plugin_keys
from windlass_compose.translation.takeover.containers import as_if_stopped, way_back
from windlass_compose.translation.warnings import record_warnings
from windlass_compose.uploads import NOT_UPLOADED, upload

UNBUILT_IMAGE = "unbuilt"
NEEDS_IMAGES = "building needs the add-on windlass-images, which is not installed; install it, or use `image` instead"


async def convert(request: FormatRequest) -> Conversion:
    """Return the manifests of a project. Raises WindlassError."""
    converter = Converter(load(request), request, wants_spares=True)
    if not request.may_write or request.cleanup is None or request.client is None:
        return await converter.convert()
    from windlass_compose.locking import lock_of_command  # noqa: PLC0415 - the API server has no command

    model = converter.project.model
    lock = lock_of_command(request.namespace or namespace_of(model), model["name"], request.report)
    return await request.cleanup.enter_context(lock).convert(request.client, converter.convert)


@dataclass(frozen=True, slots=True)
class Rehearsal:
    """What an apply would do. The `facts` have Docker's containers as they are now."""

    conversion: Conversion
    facts: Facts
    neighbours: NeighbourCheck


@dataclass(frozen=True)
class Converter:
    """Converts a loaded project, or prepares its images. With `only`, it builds and pulls for just those services.

    The services in `adopted` are not built: they get the image that Docker Compose has built.
    `wants_spares` is for `apply`, whose files may be removed afterwards, unlike those of Compose's commands.
    """

    project: Project
    request: FormatRequest
    only: Collection[str] = ()
    adopted: Collection[str] = ()
    wants_spares: bool = False

    async def convert(self, reused: Mapping[str, str] | None = None) -> Conversion:
        """Return the manifests. `reused` has the images of earlier builds by service. Raises WindlassError."""
        if self.request.is_deletion:
            return self._conversion(())
        facts = await self._with_ports(await gather_facts(self.project, self.request, self._namespace))
        facts = replace(facts, wants_spares=self.wants_spares)
        # Docker is read while the images are built. A failure of one must not cancel the other's cleanup.
        around, converted = await asyncio.gather(
            self._read_neighbourhood(facts), self._convert_with_advice(facts, reused or {}), return_exceptions=True
        )
        if isinstance(converted, BaseException):
            raise converted
        if isinstance(around, BaseException):
            raise around
        conversion, translation = converted
        if self.request.may_write:
            warnings = create_option_volumes(self.project.model, self._namespace, facts.docker)
            conversion = replace(conversion, warnings=[*conversion.warnings, *warnings])
        await self._fill_spares(translation, facts)
        if self.request.client is not None:
            neighbours = self._check_neighbours(around, conversion)
            conversion = self._with_warnings(conversion, neighbours.warnings())
        return await self._upload(conversion, translation) if translation.uploads else conversion

    async def prepare(self, reused: Mapping[str, str]) -> Rehearsal:
        """Check the project and provide its images. Raises WindlassError.

        Docker Compose may still run the project, so its containers and their ports are no conflict.
        """
        facts = await self._with_ports(await gather_facts(self.project, self.request, self._namespace))
        stopped = facts
        if facts.docker is not None:
            ports = without_ports_of(facts.docker.containers, facts.ports)
            stopped = replace(facts, docker=as_if_stopped(facts.docker), ports=ports)
        conversion, _ = await self._convert(stopped, reused)
        neighbours = self._check_neighbours(await self._read_neighbourhood(facts), conversion)
        return Rehearsal(self._with_warnings(conversion, neighbours.warnings()), facts, neighbours)

    async def _read_neighbourhood(self, facts: Facts) -> Neighbourhood:
        if self.request.client is None or facts.docker is None:
            return Neighbourhood(services=None)
        return await read_neighbourhood(self.request.client, facts.docker)

    def _check_neighbours(self, around: Neighbourhood, conversion: Conversion) -> NeighbourCheck:
        return NeighbourCheck(self.project.model, self._namespace, conversion.objects, around, self.only)

    def _with_warnings(self, conversion: Conversion, warnings: Sequence[str]) -> Conversion:
        located = (_located(self.project, warning) for warning in warnings)
        return replace(conversion, warnings=[*conversion.warnings, *located])

    async def _convert_with_advice(self, facts: Facts, reused: Mapping[str, str]) -> tuple[Conversion, Translation]:
        try:
            return await self._convert(facts, reused)
        except ComposeError as error:
            advice = way_back(facts, self.project.model["name"])
            if advice and self.request.may_write:
                raise ComposeError(f"{error}\n{advice}") from error
            raise

    async def _convert(self, facts: Facts, reused: Mapping[str, str]) -> tuple[Conversion, Translation]:
        # A key that is rejected should not cost a build or a pull, or leave an image in the cluster.
        images = self._unbuilt
        translation = self._translate(facts, images)
        conversion = self._conversion(translation.manifests)
        self._check_builder()
        if images or not facts.deployed.workloads:
            await self._prepare_namespace(conversion)
        await self._prepare_for_plugins(translation.manifests)
        built: dict[str, Inspection] = {}
        if images:
            images = await self._build(reused, built)
        images |= await shared_images(self.project.model, self.request, self._namespace)
        if images:
            translation = self._translate(facts, images)
        facts, unknown = await self._with_images(facts, translation, built)
        translation = self._translate(facts, images)
        record_warnings(translation.manifests, self.project.unset_variables, [*unknown, *translation.warnings])
        located = (_located(self.project, warning) for warning in (*unknown, *translation.warnings))
        conversion = replace(conversion, objects=translation.manifests, warnings=[*self.project.warnings, *located])
        return self._with_failure_action(conversion), translation

    def _with_failure_action(self, conversion: Conversion) -> Conversion:
        """Let one service's `failure_action` count for all, since a release is undone as a whole."""
        services = self.project.model["services"]
        asking = [name for name in self.only or services if _failure_action(services[name]) == "rollback"]
        if not asking:
            return conversion
        # Such a release prunes only when it is ready, and a renamed service starts only after the pruning.
        if any(FOLLOWS in annotations_of(obj) for obj in conversion.objects):
            key = f"services.{asking[0]}.deploy.update_config.failure_action"
            text = "this release is not undone if it fails, because a service takes over the data of a removed one"
            return self._with_warnings(conversion, [f"{key}: {text}"])
        return replace(conversion, rolls_back_on_failure=True)

    async def without_images(self) -> Conversion:
        """Return manifests whose claims can be applied, without a build or a pull. Raises WindlassError."""
        facts = await gather_facts(self.project, self.request, self._namespace)
        translation = self._translate(facts, self._unbuilt)
        conversion = self._conversion(translation.manifests)
        await self._prepare_namespace(conversion)
        volume_warnings = [warning for warning in translation.warnings if warning.startswith("volumes.")]
        return self._with_warnings(conversion, volume_warnings)

    async def build(self) -> None:
        """Build the images, and push them to the cluster. Raises WindlassError."""
        self._check_builder()
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self._namespace}}
        await self._prepare_namespace(self._conversion([namespace]))
        await self._build({}, {})

    async def pull(self, policy: str = "always") -> None:
        """Pull the images on their nodes. Services with `build` are skipped. Raises WindlassError."""
        # Docker Compose may go on running the project while its images are pulled.
        facts = replace(await gather_facts(self.project, self.request, self._namespace), docker=None)
        manifests = self._translate(facts, self._unbuilt).manifests
        await self._prepare_namespace(self._conversion(manifests))
        names = [name for name in self.only or self.project.model["services"] if name not in self._unbuilt]
        services = services_in(manifests, names, facts.deployed)
        wanted = [service for service in services if service.container["imagePullPolicy"] != "Never"]
        await pull_images(self.request, self._namespace, wanted, facts.deployed, policy)
        assert self.request.client is not None
        catalog = await Catalog.read(self.request.client, self._namespace)
        for service in wanted:
            for result in service.inspections:
                if not result.is_pulled:
                    raise ComposeError(f"services.{service.name}.image: it was not pulled: {result.problem}")
                self.request.report(
                    f"service {service.name}: pulled {service.container['image']} on node {result.node}"
                )
            await catalog.forget(service.container["image"])  # the name has moved to the pulled image

    @property
    def _namespace(self) -> str:
        return self.request.namespace or namespace_of(self.project.model)

    @property
    def _unbuilt(self) -> dict[str, str]:
        """A placeholder for the image of each service that has `build`."""
        return {name: UNBUILT_IMAGE for name, service in self.project.model["services"].items() if service.get("build")}

    def _conversion(self, manifests: Sequence[Obj]) -> Conversion:
        # Projects with equal files may still build different code.
        origin = origin_of(self.project, self.request, () if self._unbuilt else manifests)
        selector = "" if self.request.is_deletion else _enabled_services(self.project)
        return Conversion(manifests, (), self._namespace, apply_set_of(self.project.model), selector, origin)

    def _translate(self, facts: Facts, images: Mapping[str, str]) -> Translation:
        project = self.project
        request = self.request
        local = LocalFiles(Path(project.directory), project.variables) if request.is_local else None
        facts = replace(facts, plugin_keys=self._plugin_keys)
        try:
            return translate(project.model, namespace=request.namespace, images=images, local=local, facts=facts)
        except TranslationError as error:
            raise ComposeError("\n".join(_located(project, line) for line in str(error).splitlines())) from None

    async def _fill_spares(self, translation: Translation, facts: Facts) -> None:
        request = self.request
        if request.client is None:
            return
        local = LocalFiles(Path(self.project.directory), {})
        spared = await fill_spares(request.client, translation, facts, local)
        note = describe_dependence(translation, spared, local.directory)
        if note and facts.node and self.wants_spares and request.may_write:
            request.report(note)

    async def _with_ports(self, facts: Facts) -> Facts:
        client = self.request.client
        apply_set = self.request.apply_set
        if client is None:
            return facts
        prunes = bool(apply_set and apply_set.prune)
        ports = await read_host_ports(
            client, self._namespace, self.project.model, facts.deployed, only=self.only, prunes=prunes
        )
        return replace(facts, ports=ports)

    async def _with_images(
        self, facts: Facts, preliminary: Translation, built: Mapping[str, Inspection]
    ) -> tuple[Facts, list[str]]:
        """Return the complete facts, and warnings. If the manifests will be applied, their images are pulled."""
        request = self.request
        names = list(self.project.model["services"])
        renewed = request.options.get("renew-anon-volumes", ())
        unknown = sorted({*renewed} - {"*", *names})
        if unknown:
            raise ComposeError(f"renew-anon-volumes: the project has no service {unknown[0]}; name one of them, or *")
        services = services_in(preliminary.manifests, names, facts.deployed)
        applied = [service for service in services if not self.only or service.name in self.only]
        if request.may_write and request.client is not None:
            policy = request.options.get("pull", [""])[-1]
            await pull_images(request, self._namespace, applied, facts.deployed, policy, built)
        images, warnings = resolve_images(services, applied)
        renewed = [service.name for service in applied if "*" in renewed or service.name in renewed]
        return replace(facts, images=images, renewed=renewed, is_preliminary=False), warnings

    @cached_property
    def _plugin_keys(self) -> Sequence[ComposeKey]:
        if not has_plugin_keys(self.project.model):
            return ()
        from windlass_compose.third_parties import find_keys  # noqa: PLC0415 - few projects need the plugins

        return find_keys(self.request)

    async def _prepare_for_plugins(self, manifests: Sequence[Obj]) -> None:
        """Let plugins provide their images now, because an init container's is pulled with the services'."""
        if self._plugin_keys:
            from windlass_compose.third_parties import prepare  # noqa: PLC0415 - as above

            await prepare(self.request, manifests)

    def _check_builder(self) -> None:
        if self._unbuilt and find_spec("windlass_images") is None:
            raise ComposeError(_located(self.project, f"services.{next(iter(self._unbuilt))}.build: {NEEDS_IMAGES}"))

    async def _build(self, reused: Mapping[str, str], built: dict[str, Inspection]) -> dict[str, str]:
        from windlass_compose.builds import build_images  # noqa: PLC0415 - the API server never builds

        request = self.request
        needed = {
            builder for name, builder in builders(self.project.model).items() if not self.only or name in self.only
        }
        skipped = {name: image for name, image in self._unbuilt.items() if name not in needed} | dict(reused)
        return await build_images(
            self.project,
            request.client,
            self._namespace,
            push=request.may_write,
            report=request.report,
            skipped=skipped,
            inspections=built,
            adopted=self.adopted,
        )

    def _apply_set(self, conversion: Conversion) -> ApplySet:
        requested = self.request.apply_set or ApplySet("")
        return replace(requested, name=requested.name or conversion.apply_set, origin=conversion.origin)

    async def _prepare_namespace(self, unbuilt: Conversion) -> None:
        """Raise ApiError if the project would be rejected as a whole. Otherwise create the namespace for its images.

        The namespace becomes a member of the project, so that `delete --delete-data` deletes it. The failure of an
        object is not raised here, since the apply reports it.
        """
        if not self.request.may_write or self.request.client is None:
            return
        apply_set = replace(self._apply_set(unbuilt), selector=unbuilt.prune_selector)
        apply = partial(apply_manifests, self.request.client, namespace=unbuilt.namespace)
        namespace, *_ = await apply(json.dumps(unbuilt.objects), dry_run=True, apply_set=apply_set)
        if namespace.action == "created":
            (result,) = await apply(
                json.dumps(unbuilt.objects[0]),
                apply_set=ApplySet(apply_set.name, origin=unbuilt.origin),
                release=ReleaseOptions(skips_history=True),
            )
            if result.action == "created":
                self.request.report(f"{result.label} created")

    async def _upload(self, conversion: Conversion, translation: Translation) -> Conversion:
        if not self.request.may_write or self.request.client is None:
            return replace(conversion, warnings=[*conversion.warnings, NOT_UPLOADED])
        await self._prepare_namespace(conversion)
        apply_set = replace(self._apply_set(conversion), prune=False, delete_data=False)
        await upload(self.request.client, translation, conversion.namespace, apply_set)
        return conversion


def _failure_action(service: Obj) -> str | None:
    update_config = (service.get("deploy") or {}).get("update_config") or {}
    return update_config.get("failure_action")


def _located(project: Project, message: str) -> str:
    """Put the file and the line before a message that starts with a key, such as `services.web.ports[0]: `."""
    steps = re.findall(r"[^.\[\]]+", message.partition(": ")[0])
    keys = [int(step) if step.isdecimal() else step for step in steps]
    return f"{project.locate(*keys)}: {message}"


def _enabled_services(project: Project) -> str:
    """Return a selector that leaves out the services whose profiles are off, since the files still contain them.

    It then leaves out all volumes too, because the model does not have those that only such a service uses.
    """
    disabled = ",".join(map(object_name, project.disabled_services))
    return f"{SERVICE_LABEL} notin ({disabled}),!{VOLUME_LABEL}" if disabled else ""

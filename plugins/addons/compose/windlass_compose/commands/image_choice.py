"""Chooses the image of each service with `build`, as Compose does: an existing one, a pulled one, or a new build."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field, replace

from windlass import Obj
from windlass.errors import ForbiddenError
from windlass.plugin.formats import FormatRequest
from windlass_compose.builds import copy_image, forget_latest, last_build, needs_docker, repository_of
from windlass_compose.conversion import Converter
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.image_names import builders, built_names, has_only_an_image, name_of
from windlass_compose.loading import ComposeError, Project
from windlass_compose.names import object_name
from windlass_compose.naming.catalog import LATEST, Catalog, Stored
from windlass_compose.naming.docker_tags import add_tag, docker_node, find_image
from windlass_compose.shared_images import pull_policy
from windlass_compose.translation import namespace_of


@dataclass(slots=True)
class Choice:
    """The services that are not built.

    The `reused` ones run an image of the cluster, the `adopted` ones get a copy of Docker's, and the nodes provide
    those of the `pulled` ones, as if they had no `build`.
    """

    reused: dict[str, str] = field(default_factory=dict)
    adopted: list[str] = field(default_factory=list)
    pulled: list[str] = field(default_factory=list)


async def choose_images(
    project: Project, request: FormatRequest, namespace: str, names: Collection[str], *, build: bool | None
) -> Choice:
    """Return the choice in order to apply some services. `build` is `--build` or `--no-build`. Raises WindlassError."""
    client = request.client
    assert client is not None
    workloads = (await read_deployed(client, namespace, project.model["name"])).workloads
    by_age = sorted(workloads, key=lambda workload: workload["metadata"]["creationTimestamp"])
    deployed = {}
    for workload in by_age:  # the newest workload of a service wins
        for container in workload["spec"]["template"]["spec"]["containers"]:
            deployed[container["name"]] = container["image"]
    chooser = _Chooser(project, request, await Catalog.read(client, namespace), await docker_node(client), deployed)
    building = builders(project.model)
    needed = {building[name] for name in names if name in building}
    for name in sorted(set(building.values())):
        is_forced = build or project.model["services"][name].get("pull_policy") == "build"
        if name not in needed:
            chooser.leave(name)
        elif name not in names or not is_forced or build is False:
            await chooser.choose(name, may_build=build is not False)
    return chooser.choice


def may_be_published(service: Obj) -> bool:
    """Return whether Compose would look for the image of a service with `build` in a registry."""
    return "image" in service and (needs_docker(service["build"]) or has_only_an_image(service))


async def pull_instead_of_build(project: Project, request: FormatRequest, name: str, policy: str) -> bool:
    """Have the nodes pull the image of a service with `build`, and return whether they have. Raises ApiError."""
    services = project.model["services"]
    plain = {key: value for key, value in services[name].items() if key not in ("build", "pull_policy")}
    project = replace(project, model=project.model | {"services": services | {name: plain}})
    try:
        await Converter(project, request, [name]).pull(policy)
    except ComposeError as error:
        request.report(f"service {name}: {plain['image']} was not pulled, but it can be built ({error})")
        return False
    assert request.client is not None
    await forget_latest(request.client, request.namespace or namespace_of(project.model), name)
    return True


@dataclass(frozen=True, slots=True)
class _Chooser:
    """`node` is this machine's Docker node, if any. `deployed` has the image of each container by its name."""

    project: Project
    request: FormatRequest
    catalog: Catalog
    node: str
    deployed: dict[str, str]
    choice: Choice = field(default_factory=Choice)

    def leave(self, name: str) -> None:
        """Keep the image of a service that is not applied. Others may share its pod, or refer to its revision."""
        image = self.deployed.get(object_name(name))
        if image == name_of(self.project.model, name):
            self.choice.pulled.append(name)
        elif image:
            self.choice.reused[name] = image

    async def choose(self, name: str, *, may_build: bool) -> None:
        """Add a service to the choice, unless it must be built."""
        service = self.project.model["services"][name]
        image = built_names(self.project.model, name)[0]
        policy = pull_policy(service, self.request) if may_be_published(service) else "never"
        if policy == "always" and await pull_instead_of_build(self.project, self.request, name, policy):
            self.choice.pulled.append(name)
            return
        if await self._take_unnamed(name, image) or await self._take_named(name, image):
            return
        if self._take_from_docker(name, image):
            return
        is_pulled = not may_build or has_only_an_image(service)
        if not is_pulled and policy == "missing":
            is_pulled = await pull_instead_of_build(self.project, self.request, name, policy)
        if is_pulled:
            self.choice.pulled.append(name)

    async def _take_unnamed(self, name: str, image: str) -> bool:
        """Take a stored build that has no name. Docker has those that it built itself."""
        if self.node and needs_docker(self.project.model["services"][name]["build"]):
            return False
        last = await last_build(self.catalog.client, self.catalog.namespace, name)
        if last is None or self.catalog.has_name(last):
            return False
        self.choice.reused[name] = last.reference
        with suppress(ForbiddenError):  # a user who only deploys may not push
            await self.catalog.assign(image, last, last.repository)
            if self.node:
                await add_tag(self.catalog.client, self.node, last, image, self.request.report)
        return True

    async def _take_named(self, name: str, image: str) -> bool:
        """Take the image of a name, if the cluster has it."""
        found = self._same_as_dockers(name, image) if self.node else await self.catalog.find(image)
        if found is None:
            return False
        own = Stored(self.catalog.namespace, repository_of(name), found.digest)
        if found.namespace != own.namespace:
            await copy_image(self.catalog, image, found, own.repository, self.request.report)
        elif own.reference not in [stored.reference for stored in self.catalog.named(image)]:
            await self.catalog.assign(image, found, own.repository)
        self.choice.reused[name] = own.reference
        return True

    def _same_as_dockers(self, name: str, image: str) -> Stored | None:
        """Return the cluster's copy of Docker's image. The deployed copy is preferred, so no container is replaced."""
        local = find_image(image)
        copies = [stored for stored in self.catalog.images if local and local.is_same_as(stored)]
        deployed = self.deployed.get(object_name(name))
        return max(copies, key=lambda stored: (stored.reference == deployed, stored.tag == LATEST), default=None)

    def _take_from_docker(self, name: str, image: str) -> bool:
        """Use Docker's image. Where Docker is not the runtime, do so only to take over what Compose has built."""
        if not self.node and object_name(name) in self.deployed:
            return False
        local = find_image(image)
        if local is None or not (self.node or local.is_built_by_compose):
            return False
        is_deployed_by_name = self.deployed.get(object_name(name)) == name_of(self.project.model, name)
        is_from_elsewhere = has_only_an_image(self.project.model["services"][name]) and not local.is_built_by_compose
        if is_deployed_by_name or is_from_elsewhere:
            self.choice.pulled.append(name)
            return True
        origin = "Docker Compose has built" if local.is_built_by_compose else "Docker has"
        self.request.report(f"service {name}: using {image}, which {origin}; --build builds it again")
        self.choice.adopted.append(name)
        return True

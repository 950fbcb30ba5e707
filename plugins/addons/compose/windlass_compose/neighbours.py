"""Reports which of its Docker names and networks a project gets, and what it is cut off from. Pure."""

import json
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass.objects import annotations_of, labels_of
from windlass_compose.facts.neighbours import Neighbour, Neighbourhood
from windlass_compose.markers import DOCKER_PRESENCE, PEER_NAMES, PROJECT_LABEL, services_of
from windlass_compose.names import object_name
from windlass_compose.status import WORKLOADS
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.network.networks import BRIDGE, Network, networks_of
from windlass_compose.translation.network.presence import NUMBER, docker_name
from windlass_compose.translation.placement import HOSTNAME

_PROXY_SETTING = re.compile(r"traefik\..*|caddy.*|VIRTUAL_HOST")
USE_PORTS = "move them together with this project, or let both sides use published ports"


@dataclass(frozen=True, slots=True)
class NeighbourCheck:
    """Compares a project with its surroundings. `only` limits that to some services."""

    model: Obj
    namespace: str
    manifests: Sequence[Obj]
    around: Neighbourhood
    only: Collection[str] = ()

    def warnings(self) -> list[str]:
        """Return the warnings, each of which starts with a key."""
        found = []
        for network, drafts in self._networks().items():
            texts = (*self._missing(network), *self._lost_connections(network, drafts))
            found += [f"networks.{network.key}: {text}" for text in texts]
        for text in (*self._undeclared(), *self._taken_names(), *self._lost_names()):
            found.append(f"services: {text}")
        return found

    def connections(self) -> list[str]:
        """Return a line for each Docker network on which the project keeps its neighbours."""
        return [
            f"Docker network {network.name}: connects {_names(drafts)} with {_names(self._members(network.name))}"
            for network, drafts in self._networks().items()
            if self._members(network.name) and not self._obstacle(network)
        ]

    def renames(self) -> list[str]:
        """Return the commands that free the names of the project's containers."""
        return [f"docker rename {holder.name} {holder.name}-old" for holder in self._holders() if self._is_own(holder)]

    @property
    def _drafts(self) -> list[Draft]:
        project = Project(self.model, self.namespace, None)
        sources = self.model["services"].items()
        return [Draft(project, name, source) for name, source in sources if name in self.only or not self.only]

    def _networks(self) -> dict[Network, list[Draft]]:
        found: dict[Network, list[Draft]] = {}
        for draft in self._drafts:
            for network in networks_of(draft):
                found.setdefault(network, []).append(draft)
        return found

    def _is_own(self, container: Neighbour) -> bool:
        return bool(container.project == self.model["name"])

    def _members(self, network: str) -> list[Neighbour]:
        """Return the running containers on a Docker network, except those of this project."""
        running = (
            container for container in self.around.containers if container.is_running and not self._is_own(container)
        )
        return [container for container in running if network in container.networks]

    def _is_own_service(self, service: Obj) -> bool:
        owner = (service["metadata"]["namespace"], labels_of(service)[PROJECT_LABEL])
        return owner == (self.namespace, object_name(self.model["name"]))

    def _missing(self, network: Network) -> Iterator[str]:
        """Yield a warning if a network could not be checked, or is external and was not found."""
        if network.is_named and self.around.node and self.around.read_problem:
            yield f"the containers on the Docker network {network.name} were not checked: {self.around.read_problem}"
        if not network.is_external or network.name in self.around.drivers:
            return
        if self.around.services is None:
            yield f"you lack the rights to check that the external network {network.name} exists, or who else is on it"
            return
        others = (service for service in self.around.services if not self._is_own_service(service))
        if any(f"{network.label}=" in annotations_of(service).get(PEER_NAMES, "") for service in others):
            return
        reason = self.around.read_problem
        docker = f"Docker was not searched ({reason})" if reason else "Docker does not have it"
        yield (
            f"the external network {network.name} was not found: no other project uses it, and {docker}; "
            "check its name, or start the project that has it"
        )

    def _obstacle(self, network: Network) -> str:
        """Return why the node does not connect the project to a network that Docker has, or ''."""
        if self.around.runtime != "docker":
            return f"this node has the runtime {self.around.runtime}"
        if network.name == BRIDGE:
            return "Windlass does not join Docker's default network"
        if not network.leaves_namespace:
            return "the project is not in the namespace of its own name"
        driver = self.around.drivers.get(network.name, BRIDGE)
        return "" if driver == BRIDGE else f"it has the driver {driver}"

    def _lost_connections(self, network: Network, drafts: Sequence[Draft]) -> Iterator[str]:
        """Yield a warning for each way in which services would lose contact with the others on a Docker network."""
        members = self._members(network.name)
        obstacle = self._obstacle(network)
        where = f"{_names(members) or 'the other hosts'} on the Docker network {network.name}"
        leaves_machine = self.around.drivers.get(network.name, BRIDGE) != BRIDGE
        if not (members or leaves_machine):
            return
        if obstacle:
            yield f"{_names(drafts)} will be cut off from {where}, because {obstacle}; {USE_PORTS}"
            return
        unpinned = [draft for draft in drafts if self.around.has_other_nodes and not self._is_pinned(draft)]
        if unpinned:
            yield (
                f"on any node but {self.around.node}, {_names(unpinned)} will be cut off from {where}; "
                f"add `node.hostname == {self.around.node}` to `deploy.placement.constraints`"
            )
        discovered = list(filter(_configures_proxy, drafts))
        if discovered:
            # A proxy may also read Docker through another container.
            proxies = [member for member in members if member.reads_docker] or members
            yield (
                f"a proxy on the Docker network {network.name} ({_names(proxies)}) "
                f"will not find {_names(discovered)} by labels or VIRTUAL_HOST; "
                "first add a route to the service's name in the proxy's own configuration"
            )

    def _is_pinned(self, draft: Draft) -> bool:
        workloads = (obj for obj in self.manifests if obj["kind"] in WORKLOADS)
        pods = (obj["spec"]["template"]["spec"] for obj in workloads if draft.object_name in services_of(obj))
        constraints = draft.section("deploy", "placement").get("constraints") or ()
        if f"node.hostname=={self.around.node}" in ("".join(text.split()) for text in constraints):
            return True
        return any(pod.get("nodeSelector", {}).get(HOSTNAME) == self.around.node for pod in pods)

    def _undeclared(self) -> Iterator[str]:
        """Find the networks that Compose's containers have joined through `docker network connect`."""
        definitions = (self.model.get("networks") or {}).items()
        declared = {"", "host", "none", BRIDGE, *(definition.get("name") or key for key, definition in definitions)}
        for container in filter(self._is_own, self.around.containers):
            for network in sorted(filter(self._members, set(container.networks) - declared)):
                yield (
                    f"{container.name} is on the Docker network {network}, which the file does not list, "
                    f"so its service will be cut off from {_names(self._members(network))}; "
                    "add it to `networks` as an external one"
                )

    def _holders(self) -> list[Neighbour]:
        """Return the Docker containers that have a name which one of the services wants."""
        wanted = {name for draft in self._drafts if docker_name(draft) for name in draft.container_names}
        return [
            container
            for container in self.around.containers
            if container.name in wanted and self.around.runtime == "docker"
        ]

    def _taken_names(self) -> Iterator[str]:
        for holder in self._holders():
            if not self._is_own(holder):
                yield (
                    f"in Docker, the name {holder.name} belongs to another container; "
                    "rename it, or set another `container_name`"
                )
        own = list(filter(self._is_own, self._holders()))
        if own:
            yield (
                f"`docker exec` and `docker logs` will not reach the services as {_names(own)} while Compose's "
                f"containers have these names; once those have stopped, run `{' && '.join(self.renames())}`"
            )

    def _lost_names(self) -> Iterator[str]:
        """Find the names that an older Service has, since a node gives a name to the oldest."""
        services = sorted(self.around.services or (), key=lambda service: service["metadata"]["creationTimestamp"])
        holders = {name: service for service in reversed(services) for name in _requested_names(service)}
        for name in map(docker_name, self._drafts):
            if name in holders and not self._is_own_service(holders[name]):
                namespace = holders[name]["metadata"]["namespace"]
                yield (
                    f"in Docker, the name {name.replace(NUMBER, '1')} belongs to a service in namespace {namespace}; "
                    "choose another `container_name`"
                )


def _names(named: Iterable[Draft | Neighbour]) -> str:
    return ", ".join(item.name for item in named)


def _configures_proxy(draft: Draft) -> bool:
    settings = draft.section("labels") | draft.section("environment")
    is_hidden = str(settings.get("traefik.enable")).lower() == "false"
    return not is_hidden and any(map(_PROXY_SETTING.fullmatch, settings))


def _requested_names(service: Obj) -> list[str]:
    try:
        return list(map(str, json.loads(annotations_of(service)[DOCKER_PRESENCE])["names"].values()))
    except KeyError, ValueError, TypeError, AttributeError, RecursionError:  # any tenant can write it
        return []

"""Reads what a project may share names and networks with: this machine's Docker, and the cluster's other projects."""

import asyncio
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from windlass import ForbiddenError, Obj
from windlass.apis.resources import NODES, SERVICES
from windlass.client import Client
from windlass_compose.facts.docker import LABEL, run_docker
from windlass_compose.loading import ComposeError
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.translation.docker_facts import Docker

_COLUMNS = (".Names", ".State", ".Networks", ".Mounts", f'.Label "{LABEL}project"')
_FORMAT = (
    '{{if not (or (.Label "io.kubernetes.pod.uid") (.Label "windlass.dev/gateway"))}}'
    + "\t".join("{{" + column + "}}" for column in _COLUMNS)
    + "{{end}}"
)


@dataclass(frozen=True, slots=True)
class Neighbour:
    """A container that is not part of a pod. With `reads_docker`, it mounts the daemon's socket."""

    name: str
    networks: Collection[str] = ()
    project: str = ""
    is_running: bool = True
    reads_docker: bool = False


@dataclass(frozen=True, slots=True)
class Neighbourhood:
    """`drivers` has Docker's networks by name. `read_problem` is why Docker was not read, or ''."""

    node: str = ""
    runtime: str = ""
    has_other_nodes: bool = False
    drivers: Mapping[str, str] = field(default_factory=dict)
    containers: Sequence[Neighbour] = ()
    read_problem: str = ""
    services: Sequence[Obj] | None = ()
    """The Services of all projects, or None if the user may not list them."""


async def read_neighbourhood(client: Client, docker: Docker) -> Neighbourhood:
    """Return the surroundings of a project. Raises ApiError."""
    try:
        services = (await client.list(SERVICES, label_selector=PROJECT_LABEL))["items"]
    except ForbiddenError:
        services = None
    found = Neighbourhood(read_problem=docker.read_problem, services=services)
    if docker.node is None:
        return found
    runtime = docker.node["status"]["nodeInfo"]["containerRuntimeVersion"].partition(":")[0]
    found = replace(found, node=docker.node["metadata"]["name"], runtime=runtime)
    if not docker.has_responded:
        return found
    try:
        drivers, containers = await asyncio.to_thread(lambda: (_read_drivers(), list(_read_containers())))
    except ComposeError as error:
        return replace(found, read_problem=str(error))
    nodes = (await client.list(NODES))["items"]
    return replace(found, drivers=drivers, containers=containers, has_other_nodes=len(nodes) > 1)


def _read_drivers() -> dict[str, str]:
    lines = run_docker("network", "ls", "--format={{.Name}}\t{{.Driver}}").splitlines()
    rows = (line.partition("\t") for line in lines)
    return {name: driver for name, _, driver in rows}


def _read_containers() -> Iterator[Neighbour]:
    for line in sorted(run_docker("ps", "--all", "--no-trunc", f"--format={_FORMAT}").splitlines()):
        cells = line.split("\t")
        if len(cells) == len(_COLUMNS):
            names, state, networks, mounts, project = cells
            name = min(names.split(","), key=lambda name: "/" in name)  # the others are links
            is_running = state in ("running", "paused", "restarting")
            yield Neighbour(name, networks.split(","), project, is_running, "docker.sock" in mounts)

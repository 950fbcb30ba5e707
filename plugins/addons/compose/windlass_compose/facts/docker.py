"""Reads a project's volumes and containers from this machine's Docker, with the `docker` command. Changes nothing.

If Docker cannot be read completely, the result's field `read_problem` has the reason, for use in messages.
"""

import json
import os
import shutil
import subprocess
from collections.abc import Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.errors import ForbiddenError
from windlass.objects import annotations_of
from windlass_compose.facts.data_root import lacks_project
from windlass_compose.facts.machine import is_server_elsewhere, local_nodes
from windlass_compose.loading import ComposeError, Project
from windlass_compose.markers import DOCKER_VOLUME, VOLUME_LABEL
from windlass_compose.translation.docker_facts import NEW_VOLUMES, Container, Docker, DockerVolume, runs_docker

DOCKER_SECONDS = 30
DATA_ROOT = "/var/lib/docker"
SOCKET = "/var/run/docker.sock"
DAEMON_SETTINGS = "/etc/docker/daemon.json"
NO_COMMAND = "the command `docker` is not on the PATH"
LABEL = "com.docker.compose."
_ORIGIN_FORMAT = (
    '--format={{if not (or (.Label "io.kubernetes.pod.uid") (.Label "windlass.dev/scratch"))}}'
    '{{.ID}} {{.Label "com.docker.compose.project"}} {{.Label "com.docker.compose.project.working_dir"}}'
    "{{end}}"
)
"""A node's own containers get an empty line. They inherit the project's label from an image that Compose has built."""


async def gather_docker_facts(client: Client, project: Project, node_name: str) -> Docker:
    """Return what Docker has of a project. `node_name` chooses among this machine's nodes. Raises WindlassError."""
    try:
        stored = (await client.list(PERSISTENTVOLUMES, label_selector=VOLUME_LABEL))["items"]
        nodes = await local_nodes(client)
        if not nodes:
            await client.list(NODES)  # raises if the list was empty only for lack of permission
    except ForbiddenError:
        return _without_rights(client, project)
    node = min(nodes, key=lambda node: node["metadata"]["name"] != node_name, default=None)
    if node is None:
        docker = Docker(read_problem="this machine is not a node of the cluster")
    else:
        names = _volume_names(project)
        names |= {annotations_of(volume).get(DOCKER_VOLUME, "") for volume in stored}
        docker = read_docker(project.model["name"], project.directory, names)
        runs_on_docker = runs_docker(node)
        if runs_on_docker and not (docker.has_responded or docker.read_problem):
            docker = Docker(read_problem=NO_COMMAND)
        if docker.read_problem and (runs_on_docker or docker.has_responded or _may_have(project)):
            docker = replace(docker, may_hide_data=not _allows_new_volumes())
    return replace(docker, node=node, persistent_volumes={volume["metadata"]["name"]: volume for volume in stored})


def _without_rights(client: Client, project: Project) -> Docker:
    """Return the facts for a user who cannot take a volume over, nor find out whether this machine is a node."""
    reason = "only an administrator of the cluster can use Docker volumes"
    if _allows_new_volumes() or not _may_have(project) or is_server_elsewhere(client):
        return Docker(read_problem=reason)
    local = read_docker(project.model["name"], project.directory, _volume_names(project))
    return Docker(read_problem=reason, may_hide_data=bool(local.read_problem or local.volumes))


def _volume_names(project: Project) -> set[str]:
    return {volume.get("name") or key for key, volume in (project.model.get("volumes") or {}).items()}


def _allows_new_volumes() -> bool:
    return os.environ.get(NEW_VOLUMES, "").lower() in ("true", "1")


def _has_docker() -> bool:
    """Return whether this machine has a daemon, even a stopped one, by signs that every user can see."""
    is_chosen = os.environ.get("DOCKER_HOST", "").startswith("unix://")
    return is_chosen or any(map(os.path.lexists, (DATA_ROOT, SOCKET, DAEMON_SETTINGS)))


def _may_have(project: Project) -> bool:
    """Return whether this machine's Docker may have data of a project, without querying the daemon."""
    chosen = os.environ.get("DOCKER_HOST", "")
    if chosen.startswith("unix://") and chosen != f"unix://{SOCKET}":
        return True  # the data root of that daemon is not known
    names = _volume_names(project)
    return _has_docker() and not lacks_project(Path(DAEMON_SETTINGS), Path(DATA_ROOT), project.model["name"], names)


def read_docker(project: str, directory: str, volume_names: Collection[str] = ()) -> Docker:
    """Return a project's containers, their volumes and the named ones. Raises ComposeError if Docker fails midway."""
    if shutil.which("docker") is None:
        return Docker(read_problem=NO_COMMAND if _has_docker() else "")
    try:
        endpoint = run_docker("context", "inspect", "--format={{.Endpoints.docker.Host}}").strip()
        if not endpoint.startswith("unix://"):
            return Docker(read_problem=f"`docker` uses the remote daemon {endpoint}")
        with ThreadPoolExecutor(1) as thread:  # starting `docker` takes longer than the daemon's response
            listing = thread.submit(run_docker, "ps", "--all", f"--filter=label={LABEL}project", _ORIGIN_FORMAT)
            existing = run_docker("volume", "ls", "--quiet").split()
    except ComposeError as error:
        return Docker(read_problem=str(error))
    containers = list(_read_containers(listing.result().splitlines(), project, directory))
    wanted = {*volume_names, *(name for container in containers for name in container.volumes.values())}
    volumes = {volume.name: volume for volume in _read_volumes(wanted.intersection(existing))}
    user = os.environ.get("SUDO_UID")
    has_other_daemon = user and os.path.lexists(f"/run/user/{user}/docker.sock")
    read_problem = "`sudo docker` does not reach your rootless daemon" if has_other_daemon else ""
    return Docker(volumes=volumes, containers=containers, has_responded=True, read_problem=read_problem)


def _read_containers(lines: Iterable[str], project: str, directory: str) -> Iterator[Container]:
    """Yield a project's containers among the lines of `docker ps`, in the order of their replicas' numbers."""
    # A row has the ID, the project and its directory. The slices also fit the empty lines of `_ORIGIN_FORMAT`.
    rows = (line.split(" ", 2) for line in lines)
    ids = [row[0] for row in rows if row[1:2] == [project] or (directory and row[2:] == [directory])]
    for found in sorted(inspect_existing("container", ids), key=lambda found: (len(found["Name"]), found["Name"])):
        labels = found["Config"]["Labels"]
        mounts = found.get("Mounts") or ()
        host = found["HostConfig"]
        yield Container(
            found["Name"].removeprefix("/"),
            labels.get(f"{LABEL}project", ""),
            labels.get(f"{LABEL}service", ""),
            is_running=found["State"]["Running"],  # also while it is paused or restarting
            starts_at_boot=host["RestartPolicy"]["Name"] == "always",
            is_one_off=labels.get(f"{LABEL}oneoff") == "True",
            volumes={mount["Destination"]: mount["Name"] for mount in mounts if mount["Type"] == "volume"},
            written=[mount.get("Name") or mount["Source"] for mount in mounts if mount["RW"]],
            ports=[
                f"{binding['HostPort']}/{port.partition('/')[2]}"
                for port, bindings in (host.get("PortBindings") or {}).items()
                for binding in bindings or ()
            ],
            started=datetime.fromisoformat(found["State"]["StartedAt"]) if "StartedAt" in found["State"] else None,
        )


def _read_volumes(names: Collection[str]) -> Iterator[DockerVolume]:
    security = run_docker("info", "--format={{json .SecurityOptions}}") if names else ""
    for found in inspect_existing("volume", sorted(names)):
        obstacle = ""
        if found["Driver"] != "local":
            obstacle = f"it has the driver {found['Driver']}"
        elif "name=rootless" in security or "name=userns" in security:
            obstacle = "Docker runs in a user namespace, so the files have other owners"
        elif _is_missing(found["Mountpoint"]):
            obstacle = f"this machine has no directory {found['Mountpoint']}"
        yield DockerVolume(
            found["Name"], found["Mountpoint"], found.get("Options") or {}, obstacle, found.get("Labels") or {}
        )


def _is_missing(path: str) -> bool:
    try:
        Path(path).stat()
    except OSError as error:
        return not isinstance(error, PermissionError)  # only root may look, and the node checks it again
    return False


def inspect_existing(kind: str, names: Collection[str]) -> list[Obj]:
    """Describe volumes or containers, except those that have been removed since they were listed."""
    try:
        return json.loads(run_docker(kind, "inspect", "--", *names)) if names else []
    except ComposeError:
        listing = ("volume", "ls") if kind == "volume" else ("ps", "--all")
        existing = set(run_docker(*listing, "--quiet").split())
        if existing.issuperset(names):
            raise
    return inspect_existing(kind, [name for name in names if name in existing])


def run_docker(*arguments: str) -> str:
    """Return the output of a `docker` command. Raises ComposeError."""
    command = ["docker", *arguments]
    try:
        done = subprocess.run(command, capture_output=True, timeout=DOCKER_SECONDS, check=False)  # noqa: S603
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ComposeError(f"`docker {arguments[0]}` failed: {error}") from None
    if done.returncode:
        raise ComposeError(f"`docker {arguments[0]}` failed: {' '.join(os.fsdecode(done.stderr).split())}")
    return os.fsdecode(done.stdout)

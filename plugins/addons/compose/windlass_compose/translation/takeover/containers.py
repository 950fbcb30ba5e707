"""Finds Compose's containers that still have a project's data or ports. Two databases would corrupt one directory."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from windlass import Obj
from windlass_compose.host_paths import is_system_path
from windlass_compose.translation.docker_facts import Container, Docker
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Facts


def check_containers(project: Project, docker: Docker, volumes: Collection[str]) -> None:
    """Reject a project that conflicts with Compose's containers. `volumes` are the Docker volumes that it uses."""
    drafts = project.drafts.values()
    pods = [{**draft.pod, "containers": [draft.container]} for draft in drafts]
    if docker.node and docker.read_problem and any(_host_paths(pods)) and not project.facts.deployed.workloads:
        project.warn("services", f"make sure that Docker Compose no longer runs the project: {docker.read_problem}")
    entries = (entry for draft in drafts for entry in draft.source.get("ports") or () if entry.get("published"))
    ports = {f"{entry['published']}/{entry.get('protocol') or 'tcp'}" for entry in entries}
    conflict = describe_conflict(docker.containers, volumes, pods, ports)
    if not conflict:
        return
    if any(found.is_running for found in docker.containers):
        conflict += "; before that, `windlass compose up --prepare` checks the project and its images"
    project.reject("services", conflict)


def as_if_stopped(docker: Docker) -> Docker:
    """Return what Docker will have once the user has stopped the project."""
    containers = [replace(found, is_running=False, starts_at_boot=False) for found in docker.containers]
    return replace(docker, containers=containers)


def way_back(facts: Facts, project_name: str) -> str:
    """Return how to end the outage of a project that was stopped for a takeover. Return '' for any other project."""
    if facts.docker is None or facts.deployed.workloads:
        return ""
    own = [found for found in facts.docker.containers if found.project == project_name and not found.is_one_off]
    if not own or any(found.is_running or found.starts_at_boot for found in own):
        return ""
    return (
        f"Nothing was taken over. `docker compose -p {project_name} start` runs the project again, "
        "and `windlass compose up --prepare` tests a fix while it runs"
    )


def describe_conflict(
    containers: Sequence[Container], volumes: Collection[str], pods: Iterable[Obj], ports: set[str]
) -> str:
    """Return which containers keep these pod specs from running, and the commands that stop them, or ''."""
    paths = list(_host_paths(pods))

    def is_shared(source: str) -> bool:
        path = PurePosixPath(source)
        return source in volumes or any(path.is_relative_to(own) or own.is_relative_to(path) for own in paths)

    conflicting = [
        container for container in containers if any(map(is_shared, container.written)) or ports & set(container.ports)
    ]
    running = [container for container in conflicting if container.is_running]
    commands = list(dict.fromkeys(map(stop_command, running)))
    is_conflict = any(container.is_running or container.starts_at_boot for container in conflicting)
    # The project's other containers would return at a boot too, beside their replacements.
    restarting = " ".join(found.name for found in containers if found.starts_at_boot)
    if is_conflict and restarting:
        commands.append(f"docker update --restart=no {restarting}")
    if not commands:
        return ""
    names = ", ".join(found.name for found in running)
    state = f"still runs {names}" if running else f"starts {restarting} at the next boot (`restart: always`)"
    return f"Docker {state}, with the same data or ports; first run `{' && '.join(commands)}`"


def stop_command(container: Container) -> str:
    """Return a command that keeps the container, which is the only record of an anonymous volume's service."""
    return f"docker stop {container.name}" if container.is_one_off else f"docker compose -p {container.project} stop"


def _host_paths(pods: Iterable[Obj]) -> Iterator[PurePosixPath]:
    for pod in pods:
        sources = {volume["name"]: volume.get("hostPath") for volume in pod.get("volumes", ())}
        mounts = (mount for container in pod["containers"] for mount in container.get("volumeMounts", ()))
        for mount in mounts:
            source = sources[mount["name"]]
            if source and not is_system_path(source["path"]):
                yield PurePosixPath(source["path"], mount.get("subPath", ""))

"""Rejects a project whose data or ports Compose's containers still have. Two databases would corrupt one directory."""

import posixpath
from collections.abc import Collection, Iterator
from pathlib import PurePosixPath

from windlass_compose.translation.drafts import Project
from windlass_compose.translation.storage.binds import is_system_path
from windlass_compose.translation.takeover.facts import Container, Docker


def check_containers(project: Project, docker: Docker, volumes: Collection[str]) -> None:
    """Reject the project, with the commands that end the conflict. `volumes` are the Docker volumes that it uses."""
    paths = [PurePosixPath(path) for path in _host_paths(project) if not is_system_path(path)]
    if paths and docker.node and docker.doubt and not project.survey.deployed.workloads:
        project.warn("services", f"make sure that Docker Compose no longer runs the project: {docker.doubt}")
    ports = {
        f"{entry['published']}/{entry.get('protocol') or 'tcp'}"
        for draft in project.drafts.values()
        for entry in draft.source.get("ports") or ()
        if entry.get("published")
    }

    def is_shared(source: str) -> bool:
        path = PurePosixPath(source)
        is_nested = any(path.is_relative_to(own) or own.is_relative_to(path) for own in paths)
        return source in volumes or (path.is_absolute() and is_nested and not is_system_path(source))

    rivals = [found for found in docker.containers if any(map(is_shared, found.written)) or ports & set(found.ports)]
    running = [found for found in rivals if found.is_running]
    restarting = " ".join(found.name for found in rivals if found.starts_at_boot)
    commands = dict.fromkeys(map(_stop_command, running))
    if restarting:
        commands[f"docker update --restart=no {restarting}"] = None
    if commands:
        names = " ".join(found.name for found in running)
        state = f"still runs {names}" if running else f"starts {restarting} at the next boot (`restart: always`)"
        advice = f"first run `{' && '.join(commands)}`"
        project.reject("services", f"Docker {state}, with the same data or ports; {advice}")


def _stop_command(container: Container) -> str:
    """Return a command that keeps the container, since only that shows whose an anonymous volume is."""
    return f"docker stop {container.name}" if container.is_one_off else f"docker compose -p {container.project} stop"


def _host_paths(project: Project) -> Iterator[str]:
    for draft in project.drafts.values():
        paths = {
            volume["name"]: volume["hostPath"]["path"]
            for volume in draft.pod.get("volumes", ())
            if "hostPath" in volume
        }
        for mount in draft.container.get("volumeMounts", ()):
            if mount["name"] in paths:
                yield posixpath.join(paths[mount["name"]], mount.get("subPath", ""))

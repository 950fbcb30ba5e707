"""The commands that a pod's annotations request before and after the point in time of a backup. Pure."""

from dataclasses import dataclass

from windlass import ObjView
from windlass.objects import annotations_of
from windlass_backups.builtin_objects import volume_uses
from windlass_backups.names import AFTER_COMMAND, BEFORE_COMMAND, COMMAND_CONTAINER
from windlass_kinds.objects.volumes import claim_of

TIMEOUT_SECONDS = 60.0
MAX_OUTPUT_BYTES = 500


@dataclass(frozen=True, slots=True)
class PodCommands:
    """Two commands, each empty if there is none. `after` also runs if `before` or the backup has failed."""

    container: str
    before: tuple[str, ...]
    after: tuple[str, ...]


def commands_of(pod: ObjView, claim_name: str) -> PodCommands | None:
    """Return a pod's commands for a claim, or None if it has none or their container does not run.

    The default container is the first that mounts the claim. Raises ValueError if the pod lacks the one it names.
    """
    annotations = annotations_of(pod)
    before = _in_shell(annotations.get(BEFORE_COMMAND))
    after = _in_shell(annotations.get(AFTER_COMMAND))
    if not before and not after:
        return None
    containers = [*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())]
    name = annotations.get(COMMAND_CONTAINER) or _first_mounting(pod, containers, claim_name)
    if all(container["name"] != name for container in containers):
        raise ValueError(f"pod {pod['metadata']['name']}: {COMMAND_CONTAINER} must name one of its containers")
    status = pod.get("status") or {}
    states = [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]
    is_running = any(state["name"] == name and "running" in state.get("state", {}) for state in states)
    return PodCommands(name, before, after) if is_running else None


def hidden_output(process: str) -> str:
    """Return what a status has instead of a command's output. The role `view` reads it, but may read no Secret."""
    return f"Its output may contain secrets, so only the log of {process} has it. Try the command with `windlass exec`"


def _in_shell(script: str | None) -> tuple[str, ...]:
    return ("/bin/sh", "-c", script) if script else ()


def _first_mounting(pod: ObjView, containers: list[ObjView], claim_name: str) -> str:
    volumes = {volume["name"] for volume in pod["spec"]["volumes"] if claim_of(pod, volume) == claim_name}
    for container in containers:
        if any(use["name"] in volumes for use in volume_uses(container)):
            return str(container["name"])
    return str(containers[0]["name"])

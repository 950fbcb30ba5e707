"""Translate what a test does to a pod into a command for its node, and recognize the result in the pod's status.

Pure.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.meta import annotations_of, is_sidecar, key_of
from windlass.apimachinery.types import Obj
from windlass.errors import WindlassError

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
STATUS_LISTS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
OOM_EXIT_CODE = 137
"""128 + SIGKILL."""
SET_READINESS = "set_readiness"


@dataclass(frozen=True, slots=True)
class NodeCommand:
    """A call of a method of a node's runtime, or of `SET_READINESS` of its probes. It can be encoded as JSON."""

    node: str
    method: str
    arguments: Mapping[str, Any]


def _statuses(pod: Obj) -> dict[str, Obj]:
    status = pod.get("status") or {}
    return {entry["name"]: entry for key in STATUS_LISTS for entry in status.get(key) or ()}


def _container_id(entry: Obj) -> str:
    return str(entry.get("containerID", "")).rpartition("/")[2]


def _running(pod: Obj) -> dict[str, str]:
    return {name: _container_id(entry) for name, entry in _statuses(pod).items() if "running" in entry["state"]}


def _check_name(pod: Obj, container: str) -> None:
    keys = ("initContainers", "containers", "ephemeralContainers")
    names = [spec["name"] for key in keys for spec in pod["spec"].get(key) or ()]
    if container not in names:
        raise WindlassError(f"pod {key_of(pod)} has no container {container!r}; choose one of {', '.join(names)}")


def _not_running(pod: Obj, container: str | None) -> WindlassError:
    subject = f"container {container} is not running" if container else "no container is running"
    return WindlassError(
        f"pod {key_of(pod)}: {subject} (the pod is {pod['status'].get('phase')}); call wait_for until it runs"
    )


def running_containers(pod: Obj, container: str | None) -> dict[str, str]:
    """Return the ID of a running container by name. Raises WindlassError if there is none.

    None chooses the regular containers, or the current init container. Sidecars stop when the others have finished.
    """
    if container is None:
        specs = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
        sidecars = [spec for spec in pod["spec"].get("initContainers") or () if is_sidecar(spec)]
        wanted = [spec["name"] for spec in specs if spec not in sidecars]
    else:
        _check_name(pod, container)
        wanted = [container]
    chosen = {name: container_id for name, container_id in _running(pod).items() if name in wanted}
    if not chosen:
        raise _not_running(pod, container)
    return chosen


def all_running_containers(pod: Obj) -> dict[str, str]:
    """Return the IDs of all running containers by name, including sidecars. Raises WindlassError if there is none."""
    running = _running(pod)
    if not running:
        raise _not_running(pod, None)
    return running


def log_container(pod: Obj, container: str | None) -> str:
    """Return the ID of the container that `kubectl logs` reads. Raises WindlassError if it has not started."""
    name = container or annotations_of(pod).get(DEFAULT_CONTAINER) or pod["spec"]["containers"][0]["name"]
    _check_name(pod, name)
    container_id = _container_id(_statuses(pod).get(name, {}))
    if not container_id:
        raise _not_running(pod, name)
    return container_id


def have_exited(pod: Obj, containers: Mapping[str, str]) -> bool:
    """Return whether the pod's status shows none of these container IDs as running."""
    return set(_running(pod).values()).isdisjoint(containers.values())


def are_unready(pod: Obj, containers: Mapping[str, str]) -> bool:
    """Return whether the pod's status shows none of these container IDs as ready."""
    chosen = [entry for entry in _statuses(pod).values() if _container_id(entry) in containers.values()]
    return not any(entry["ready"] for entry in chosen)

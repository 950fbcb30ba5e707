"""Containers of a ReplicaSet's pod that may exit for good, although its restart policy is Always. Pure.

A container that `RESTART_LIMITS` lists is not restarted after it has exited with 0 by itself, or has failed more often
than its limit. A pod whose containers have all exited with 0 has completed, and is not replaced. A pod with a failed
container stays in the phase Running, so it is not replaced either, and a higher limit starts the container again.

A container that `RUNS_ONCE` lists is not started again even if the node has stopped or lost it. That annotation is set
on the workload and copied to its pods, so that adding it replaces none of them.
"""

import math

from windlass.apimachinery.meta import annotations_of, get_controller_of, is_condition_true
from windlass.apimachinery.types import ObjView

RESTART_LIMITS = "windlass.dev/restart-limits"
RUNS_ONCE = "windlass.dev/runs-once"
PODS_LOST = "PodsLost"
"""The condition of a ReplicaSet and a Deployment with a pod that ended before it had completed, and is not replaced."""
COMPLETED = "Completed"
"""The reason in the status of a completed pod, and the condition of its ReplicaSet and Deployment."""
MAX_DIGITS = 9


def restart_limits(pod: ObjView) -> dict[str, float]:
    """Return how often each listed container may restart after a failure. Anything but a number means no limit."""
    text = annotations_of(pod).get(RESTART_LIMITS, "")
    once = single_runs(pod)
    if not (text or once) or not _is_replica(pod):
        return {}
    limits = dict(entry.partition("=")[::2] for entry in text.split()) | dict.fromkeys(once, "0")
    names = (container["name"] for container in pod["spec"]["containers"])
    return {name: _parse(limits[name]) for name in names if name in limits}


def single_runs(pod: ObjView) -> list[str]:
    """Return the names of the containers that start at most once."""
    text = annotations_of(pod).get(RUNS_ONCE)
    return text.split() if text and _is_replica(pod) else []


def runs_once(pod: ObjView) -> bool:
    """Return whether all of a pod's containers start at most once, so that no other pod may take its place."""
    once = single_runs(pod)
    return bool(once) and all(container["name"] in once for container in pod["spec"]["containers"])


def _is_replica(pod: ObjView) -> bool:
    return (get_controller_of(pod) or {}).get("kind") == "ReplicaSet"


def _parse(limit: str) -> float:
    return int(limit) if limit.isdecimal() and len(limit) <= MAX_DIGITS else math.inf


def has_completed(pod: ObjView) -> bool:
    """Return whether a pod's containers have finished their work. After an eviction, they may exit with 0 too."""
    status = pod.get("status") or {}
    return (status.get("phase"), status.get("reason")) == ("Succeeded", COMPLETED)


def has_failed_for_good(pod: ObjView, status: ObjView) -> bool:
    """Return whether an entry of a pod's `containerStatuses` has failed, and has no restarts left."""
    if not ((status.get("state") or {}).get("terminated") or {}).get("exitCode"):
        return False
    # Without a sandbox, as after a reboot, the container was stopped and is about to start.
    has_sandbox = is_condition_true(pod["status"].get("conditions"), "PodReadyToStartContainers")
    return has_sandbox and status.get("restartCount", 0) >= restart_limits(pod).get(status["name"], math.inf)

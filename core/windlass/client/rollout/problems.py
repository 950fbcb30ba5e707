"""What keeps a rollout from finishing, and how long that may last before it counts as a failure. Pure.

Slowness alone is never a problem: a pod that is pulling its image, creating containers or failing a readiness probe has
the whole timeout. A problem is an error that the cluster has reported and is retrying.
"""

import math
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from windlass.apimachinery.types import Obj
from windlass.client.rollout.progress import describe_condition, is_observed

CERTAIN_SECONDS = 2.0
"""For errors that a retry cannot fix. Not zero, because the status may still describe the previous spec."""
RETRY_SECONDS = 30.0
"""Long enough for the first retries of a pull, a container start or a scheduling attempt."""
CLUSTER_SECONDS = 180.0
"""For a pod that waits for a node to become ready or for a volume to be provisioned."""

_BAD_IMAGE = frozenset({"InvalidImageName", "ErrImageNeverPull"})
_STARTING = frozenset({"", "ContainerCreating", "PodInitializing"})
_PULL_REJECTED = re.compile(
    r"not found|manifest unknown|does not exist|not on this node|access denied|unauthorized", re.IGNORECASE
)
_CLUSTER_NOT_READY = re.compile(r"unbound|not-ready|unreachable|network-unavailable|no nodes", re.IGNORECASE)


class Problem(NamedTuple):
    """An error of the pod or container that `key` identifies.

    It is a failure once it has lasted for `grace_seconds`. If `may_depend` is set, another workload that is still
    starting may resolve it. `restarts` is set for a crash loop, which is measured in restarts rather than in time.
    """

    key: str
    message: str
    grace_seconds: float
    may_depend: bool = False
    restarts: int | None = None


def problems_of(obj: Obj, current: Sequence[Obj], owned: Sequence[Obj]) -> list[Problem]:
    """Return the problems of a workload. `current` are those of its pods, `owned`, that have its current template."""
    is_job = obj["kind"] == "Job"
    # Capacity is about to be freed by a pod that is terminating, or by a Job's pod that will finish.
    is_freeing_capacity = any(
        pod["metadata"].get("deletionTimestamp") or (is_job and pod["status"].get("phase") == "Running")
        for pod in owned
    )
    problems: list[Problem] = []
    for pod in current:
        if pod["metadata"].get("deletionTimestamp"):
            continue
        problems += _scheduling_problems(pod, is_freeing_capacity=is_freeing_capacity)
        problems += _container_problems(pod)
    if is_job:  # its backoffLimit decides how many crashes are too many
        problems = [problem._replace(restarts=None) for problem in problems]
    if is_observed(obj):
        if rejected := describe_condition(obj, "ReplicaFailure"):
            problems.append(Problem("ReplicaFailure", rejected, math.inf if is_freeing_capacity else RETRY_SECONDS))
        if stalled := describe_condition(obj, "Progressing", status="False"):
            problems.append(Problem("Progressing", stalled, RETRY_SECONDS))
    return problems


def describe_failed_pod(pods: Sequence[Obj]) -> str:
    """Return why the newest of the failed pods failed, or ''."""
    for pod in sorted(pods, key=lambda pod: pod["metadata"]["creationTimestamp"], reverse=True):
        name, status = pod["metadata"]["name"], pod["status"]
        if status.get("phase") == "Failed" and status.get("reason"):
            return f"pod {name}: {status['reason']}: {status.get('message', '')}"
        for container in _container_statuses(pod):
            if (terminated := _last_termination(container)).get("exitCode"):
                return f"pod {name}: container {container['name']} {_describe_exit(terminated)}"
    return ""


def _scheduling_problems(pod: Obj, *, is_freeing_capacity: bool) -> Iterator[Problem]:
    reason = describe_condition(pod, "PodScheduled", status="False")
    if not reason.startswith("Unschedulable"):
        return
    grace = CLUSTER_SECONDS if _CLUSTER_NOT_READY.search(reason) else RETRY_SECONDS
    if is_freeing_capacity or pod["status"].get("nominatedNodeName"):
        grace = math.inf
    yield Problem(pod["metadata"]["uid"], f"pod {pod['metadata']['name']}: {reason}", grace, may_depend=True)


def _container_problems(pod: Obj) -> Iterator[Problem]:
    for container in _container_statuses(pod):
        waiting = (container.get("state") or {}).get("waiting") or {}
        reason, detail = waiting.get("reason", ""), waiting.get("message", "")
        key = f"{pod['metadata']['uid']}/{container['name']}"
        start = f"pod {pod['metadata']['name']}: {reason}: container {container['name']}"
        if reason == "CrashLoopBackOff":
            message = f"{start} {_describe_exit(_last_termination(container))}"
            yield Problem(key, message, math.inf, may_depend=True, restarts=container.get("restartCount", 0))
        elif reason in _BAD_IMAGE or ("ImagePull" in reason and _PULL_REJECTED.search(detail)):
            yield Problem(key, f"{start}: {detail}", CERTAIN_SECONDS)
        elif reason not in _STARTING:
            yield Problem(key, f"{start}: {detail}", RETRY_SECONDS, may_depend=True)


def _container_statuses(pod: Obj) -> list[Obj]:
    return [*(pod["status"].get("initContainerStatuses") or ()), *(pod["status"].get("containerStatuses") or ())]


def _last_termination(container: Obj) -> Obj:
    states = (container.get("state") or {}, container.get("lastState") or {})
    return next((state["terminated"] for state in states if state.get("terminated")), {})


def _describe_exit(terminated: Obj) -> str:
    if not terminated:
        return "keeps exiting"
    detail = ": ".join(text for key in ("reason", "message") if (text := terminated.get(key, "").strip()))
    return f"exited with code {terminated.get('exitCode', 0)}" + (f" ({detail})" if detail else "")

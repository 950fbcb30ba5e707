"""Decides how often a container without a restart policy is restarted after a failure. Pure.

A service that declares `restart: "no"` never is. One that `compose up` has started gets a few restarts only after a
reboot, which starts it before its dependencies. Files for `windlass apply` have never needed `restart` to keep a worker
running. Such a service gets a few restarts after its first minute, and no limit once its revision has run like a
server.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass.clock import Age, parse_rfc3339
from windlass.objects import annotations_of, get_condition, get_controller_of
from windlass_compose.markers import NOT_RETRIED, PROVEN, RESTART_LIMITS, REVISION, RUNS_ONCE, UNLIMITED, pairs_in
from windlass_compose.rollouts.dependencies import Observed
from windlass_compose.rollouts.pods import is_current, is_live, state_of, statuses_of

TASK_SECONDS = 60.0
SERVER_SECONDS = 600.0
FEW_RESTARTS = "5"


@dataclass(slots=True)
class Limits:
    """The new annotations of a Deployment and its pods, and the seconds after which a limit may rise."""

    annotate: list[tuple[Obj, dict[str, str | None]]] = field(default_factory=list)
    again_seconds: list[float] = field(default_factory=list)


def plan_limits(deployment: Obj, observed: Observed) -> Limits:
    """Raise the limits of the containers that start with 0. The Deployment remembers servers beyond their pods."""
    template = annotations_of(deployment["spec"]["template"])
    undecided = {name for name, limit in pairs_in(template.get(RESTART_LIMITS, "")).items() if limit == "0"}
    undecided -= set(annotations_of(deployment).get(RUNS_ONCE, "").split())
    if NOT_RETRIED in annotations_of(deployment):
        return _limits_after_reboot(undecided, observed.pods_of(deployment))
    recorded = set(annotations_of(deployment).get(PROVEN, "").split())
    plan = Limits()
    proven = set()
    for pod in filter(is_live, observed.pods_of(deployment)):
        revision = annotations_of(pod).get(REVISION)
        before = pairs_in(annotations_of(pod).get(RESTART_LIMITS, ""))
        limits = dict(before)
        for status in statuses_of(pod):
            name = status["name"]
            if name not in undecided or name not in limits:
                continue
            seconds = _run_seconds(status, observed.age)
            key = f"{revision}/{name}"
            if seconds >= SERVER_SECONDS or key in recorded:
                limits[name] = UNLIMITED
                proven.add(key)
            elif limits[name] == "0" and (seconds >= TASK_SECONDS or _is_later_start(pod, status, deployment)):
                limits[name] = FEW_RESTARTS
            if limits[name] != UNLIMITED and state_of(status, "running"):
                next_threshold = TASK_SECONDS if limits[name] == "0" else SERVER_SECONDS
                plan.again_seconds.append(next_threshold - seconds + 1)
        if limits != before:
            plan.annotate.append((pod, {RESTART_LIMITS: " ".join(map("=".join, limits.items()))}))
    if proven - recorded:
        kept = {key for key in recorded if key.startswith(f"{template.get(REVISION)}/")}
        plan.annotate.append((deployment, {PROVEN: " ".join(sorted(proven | kept))}))
    return plan


def _limits_after_reboot(undecided: Collection[str], pods: Sequence[Obj]) -> Limits:
    plan = Limits()
    for pod in filter(is_live, pods):
        limits = pairs_in(annotations_of(pod).get(RESTART_LIMITS, ""))
        restarted = (status["name"] for status in statuses_of(pod) if status.get("restartCount"))
        raised = {name: FEW_RESTARTS for name in restarted if name in undecided and limits.get(name) == "0"}
        if raised:
            plan.annotate.append((pod, {RESTART_LIMITS: " ".join(map("=".join, (limits | raised).items()))}))
    return plan


def plan_single_runs(deployment: Obj, observed: Observed) -> list[tuple[Obj, dict[str, str | None]]]:
    """Return the changes for the pods that were created before the Deployment's `RUNS_ONCE` last changed."""
    wanted = annotations_of(deployment).get(RUNS_ONCE)
    pods = (pod for pod in observed.pods_of(deployment) if is_live(pod) and is_current(pod, deployment))
    return [(pod, {RUNS_ONCE: wanted}) for pod in pods if annotations_of(pod).get(RUNS_ONCE) != wanted]


def _run_seconds(status: Obj, age: Age) -> float:
    """Return for how long a container has been running, or ran before its last exit."""
    started = state_of(status, "running").get("startedAt")
    if started:
        return age(started)
    ended = state_of(status, "terminated") or (status.get("lastState") or {}).get("terminated") or {}
    if ended.get("reason") == "StartError" or not (ended.get("startedAt") and ended.get("finishedAt")):
        return 0.0
    return (parse_rfc3339(ended["finishedAt"]) - parse_rfc3339(ended["startedAt"])).total_seconds()


def _is_later_start(pod: Obj, status: Obj, deployment: Obj) -> bool:
    """Return whether a reboot or an eviction has started a container again. Its dependencies may not be back yet."""
    rolled_out_at = _rolled_out_at(deployment, (get_controller_of(pod) or {}).get("name"))
    is_replacement = rolled_out_at is not None and pod["metadata"]["creationTimestamp"] > rolled_out_at
    return bool(is_replacement or status.get("restartCount"))


def _rolled_out_at(deployment: Obj, replica_set: str | None) -> str | None:
    """Return when the rollout of a ReplicaSet completed, or None if the Deployment does not report that."""
    progress = get_condition(deployment, "Progressing") or {}
    if progress.get("reason") != "NewReplicaSetAvailable":
        return None
    # The condition may be left from the previous rollout, and a new revision's first pod would then count as a
    # replacement. Kubernetes' Deployment status names the ReplicaSet nowhere but in this message.
    if f'"{replica_set}"' not in progress["message"]:
        return None
    return str(progress["lastUpdateTime"])

"""Decides whether the dependencies of a workload are met. Pure."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from windlass import Obj
from windlass.clock import Age
from windlass.objects import annotations_of, get_condition, has_condition
from windlass_compose.markers import (
    ATTEMPT,
    DEPENDS_ON,
    GATE,
    GATE_FAILED,
    PODS_LOST,
    RESTORED_PREFIX,
    REVISION,
    services_of,
)
from windlass_compose.rollouts.pods import (
    PULL_ERRORS,
    has_failed,
    is_current,
    is_live,
    is_observed,
    number_of,
    running_seconds,
    service_of,
    state_of,
    statuses_of,
)
from windlass_kinds.objects.pods import COMPLETED
from windlass_kinds.objects.workloads import is_gated

GOALS = {"service_started": "start", "service_healthy": "become healthy", "service_completed_successfully": "complete"}
START_ERRORS = (*PULL_ERRORS, "CreateContainerConfigError", "CreateContainerError", "RunContainerError")
CRASHES = 2
"""The restarts after which a container counts as failing."""
SCHEDULING_SECONDS = 60


class Obstacle(NamedTuple):
    """Why a gate stays closed. Even a failure is checked again, because its cause may be fixed."""

    message: str
    is_failure: bool = False


@dataclass(frozen=True, slots=True)
class Dependency:
    """An entry of the annotation `DEPENDS_ON`. `container` is the service's, if it shares its pods with others.

    An earlier run does not meet it: one before the `attempt` of a Deployment, or the Job with the UID `previous`.
    """

    service: str
    workload: tuple[str, str]
    revision: str
    goal: str
    required: bool
    unhealthy_after_seconds: float
    container: str = ""
    attempt: int = 0
    previous: str = ""


@dataclass(frozen=True)
class Observed:
    """The Compose objects of one namespace: workloads by kind and name, and pods by project and service."""

    workloads: Mapping[tuple[str, str], Obj]
    pods: Mapping[tuple[str, str], Sequence[Obj]]
    age: Age

    def pods_of(self, workload: Obj) -> Sequence[Obj]:
        """Return the pods of all revisions of a workload's service."""
        return self.pods.get(service_of(workload), ())

    def sharing(self, workload: Obj) -> list[Obj]:
        """Return the other workloads that run one of a workload's services."""
        keys = ((service_of(workload)[0], service) for service in services_of(workload))
        return [other for key in keys for other in self._by_service[key] if other is not workload]

    @cached_property
    def _by_service(self) -> Mapping[tuple[str, str], list[Obj]]:
        found = defaultdict(list)
        for workload in self.workloads.values():
            for service in services_of(workload):
                found[service_of(workload)[0], service].append(workload)
        return found


def unmet_dependencies(workload: Obj, observed: Observed) -> Iterator[Obstacle]:
    """Yield what a workload waits for. As in Compose, it goes on without an optional dependency that has failed."""
    try:
        dependencies = parse_dependencies(annotations_of(workload).get(DEPENDS_ON, "[]"))
    except ValueError, TypeError, LookupError, RecursionError:
        yield Obstacle(f"the annotation {DEPENDS_ON} is invalid; apply the Compose file again", is_failure=True)
        return
    is_restored = annotations_of(workload).get(GATE, "").startswith(RESTORED_PREFIX)
    for dependency in dependencies:
        target = observed.workloads.get(dependency.workload) or _later_attempt(dependency, observed)
        if is_restored and not _is_restored_too(dependency, target):
            continue
        if target is not None and _is_earlier_run(dependency, target):
            yield Obstacle(f"waiting for service {dependency.service} to run again")
            continue
        if target is not None and _is_met(dependency, target, observed):
            continue
        failure = "" if target is None else _failure(dependency, target, observed)
        if not failure:
            absence = " ({} {} does not exist)".format(*dependency.workload) if target is None else ""
            yield Obstacle(f"waiting for service {dependency.service} to {dependency.goal}{absence}")
        elif dependency.required:
            yield Obstacle(f"service {dependency.service}, which it depends on, {failure}", is_failure=True)


def _is_restored_too(dependency: Dependency, target: Obj | None) -> bool:
    """Return whether a rollback starts a dependency. It runs no task, so nothing may wait for one."""
    if target is None or target["kind"] == "Job":
        return False
    return _has_revision(dependency, target) and not _has_completed(dependency, target)


def _later_attempt(dependency: Dependency, observed: Observed) -> Obj | None:
    """Return the Job that has replaced the awaited one, because a command has run only that service again."""
    kind, awaited = dependency.workload
    service, revision, attempt = awaited.partition(f"-{dependency.revision}")
    prefix = f"{service}{revision}-"
    jobs = {
        number_of(name.removeprefix(prefix)): job
        for (found, name), job in observed.workloads.items()
        if found == kind == "Job" and name.startswith(prefix)
    }
    last = max(jobs, default=0)
    return jobs[last] if last > number_of(attempt.removeprefix("-")) else None


def _is_earlier_run(dependency: Dependency, target: Obj) -> bool:
    """Return whether a dependency's workload is still the run before the awaited one."""
    if dependency.previous:
        return bool(target["metadata"]["uid"] == dependency.previous)
    attempt = number_of(annotations_of(target["spec"]["template"]).get(ATTEMPT, ""))
    return _has_revision(dependency, target) and attempt < dependency.attempt


def parse_dependencies(text: str) -> list[Dependency]:
    """Parse the annotation. Raises ValueError for a repeated workload, whose pods would be checked each time."""
    dependencies = [_parse(entry) for entry in json.loads(text)]
    if len({(dependency.workload, dependency.container) for dependency in dependencies}) < len(dependencies):
        raise ValueError("a workload is listed twice")
    return dependencies


def _parse(entry: Obj) -> Dependency:
    return Dependency(
        service=str(entry["service"]),
        workload=(str(entry["kind"]), str(entry["name"])),
        revision=str(entry["revision"]),
        goal=GOALS[entry["condition"]],
        required=bool(entry["required"]),
        unhealthy_after_seconds=float(entry.get("unhealthyAfterSeconds", "inf")),
        container=str(entry.get("container", "")),
        attempt=number_of(str(entry.get("attempt", ""))),
        previous=str(entry.get("previous", "")),
    )


def _current_pods(dependency: Dependency, target: Obj, observed: Observed) -> list[Obj]:
    """Return the pods of the awaited revision. Those of an earlier one prove nothing, however late the cache is."""
    pods = observed.pods_of(target) if _has_revision(dependency, target) else ()
    current = [pod for pod in pods if is_live(pod) and is_current(pod, target)]
    return [_only(pod, dependency.container) for pod in current] if dependency.container else current


def _only(pod: Obj, container: str) -> Obj:
    """Return a pod as if it had only one of its containers."""
    status = pod.get("status") or {}
    statuses = [found for found in statuses_of(pod) if found["name"] == container]
    ready = {"type": "Ready", "status": str(any(found.get("ready") for found in statuses))}
    conditions = [ready, *(found for found in status.get("conditions") or () if found["type"] != "Ready")]
    return pod | {"status": status | {"containerStatuses": statuses, "conditions": conditions}}


def _has_revision(dependency: Dependency, target: Obj) -> bool:
    return target["kind"] == "Job" or annotations_of(target["spec"]["template"]).get(REVISION) == dependency.revision


def _has_completed(dependency: Dependency, target: Obj) -> bool:
    """Return whether all pods of a Deployment's awaited revision have exited with 0."""
    return is_observed(target) and _has_revision(dependency, target) and has_condition(target, COMPLETED)


def _is_met(dependency: Dependency, target: Obj, observed: Observed) -> bool:
    if is_gated(target):
        return False
    if has_condition(target, "Complete"):
        return True
    if dependency.goal != "become healthy" and _has_completed(dependency, target):
        return True
    if dependency.goal == "complete":
        # A pod that is shared with other services never completes, so check the service's own container.
        pods = _current_pods(dependency, target, observed) if dependency.container else []
        exits = [state_of(status, "terminated").get("exitCode") for pod in pods for status in statuses_of(pod)]
        return exits.count(0) >= max(_wanted_pods(target), 1)
    if dependency.goal == "start" and (target.get("status") or {}).get("failed"):
        return True  # a Job that has failed has also started
    pods = _current_pods(dependency, target, observed)
    if dependency.goal == "start":
        satisfying = [pod for pod in pods if _has_started(pod)]
    else:
        satisfying = [pod for pod in pods if has_condition(pod, "Ready")]
    return len(satisfying) >= _wanted_pods(target)


def _wanted_pods(target: Obj) -> int:
    if target["kind"] == "DaemonSet":
        return int((target.get("status") or {}).get("desiredNumberScheduled") or 1)
    return int(target["spec"].get("replicas", 1))


def _has_started(pod: Obj) -> bool:
    return any(
        state_of(status, "running") or state_of(status, "terminated") or status.get("lastState")
        for status in statuses_of(pod)
    )


def _failure(dependency: Dependency, target: Obj, observed: Observed) -> str:
    """Return the end of a sentence about why a dependency is not going to be met, or ''."""
    if is_gated(target):
        return "cannot start" if GATE_FAILED in annotations_of(target) else ""
    if has_condition(target, "Failed") or (is_observed(target) and has_condition(target, PODS_LOST)):
        return "has failed"
    if _has_completed(dependency, target):
        return "has exited"
    if not _has_revision(dependency, target):
        return "runs another version; apply the Compose file again"
    if has_condition(target, "ReplicaFailure"):
        return "cannot create its pods"
    failures = (_pod_failure(dependency, pod, observed.age) for pod in _current_pods(dependency, target, observed))
    return next(filter(None, failures), "")


def _pod_failure(dependency: Dependency, pod: Obj, age: Age) -> str:
    if has_condition(pod, "Ready"):
        return ""
    if has_failed(pod):
        return "has failed"
    for status in (*statuses_of(pod, "initContainerStatuses"), *statuses_of(pod)):
        if state_of(status, "waiting").get("reason") in PULL_ERRORS:
            return "cannot pull its image"
        if state_of(status, "waiting").get("reason") in START_ERRORS:
            return "cannot start its container"
        if status.get("restartCount", 0) >= CRASHES and not state_of(status, "running"):
            return "keeps exiting"
    if running_seconds(pod, age) > dependency.unhealthy_after_seconds:
        return "is unhealthy"
    scheduled = get_condition(pod, "PodScheduled") or {}
    age_seconds = age(pod["metadata"]["creationTimestamp"])
    return "cannot be scheduled" if scheduled.get("status") == "False" and age_seconds > SCHEDULING_SECONDS else ""

"""Why a pod does not run or is not ready. This module decides which step of its start to examine."""

from collections.abc import AsyncIterator, Hashable, Sequence
from dataclasses import replace

from windlass import Obj
from windlass.apis.resources import CONTROLLERREVISIONS
from windlass.objects import annotations_of, get_condition, has_condition, labels_of
from windlass_diagnosis.checks import (
    claims,
    devices,
    exits,
    firewalls,
    images,
    probes,
    references,
    restart_rules,
    running,
    scheduling,
    setup,
    unsent_writes,
    volumes,
)
from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.owners import is_being_replaced, is_observed, owners_of
from windlass_diagnosis.problem import CERTAIN_SECONDS, Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import command, duration, event_line
from windlass_kinds.objects.pods import has_failed_for_good, is_sidecar
from windlass_kinds.objects.volumes import awaited_uploads, claims_of
from windlass_kinds.objects.workloads import is_gated

UNEXPLAINED_SECONDS = 300.0
"""A pod that is not ready by then is reported even if no check finds a cause."""
EVICTION_SECONDS = 300.0
"""How long an evicted pod is reported after its workload has replaced it."""
REPLACEMENT_SECONDS = 15.0
READINESS_GATE = "windlass.dev/readiness-gate"
UNPACK_VOLUMES = "windlass.dev/unpack-volumes"
QUOTING = ("Unhealthy", "ProbeWarning", "ProbeResponse", "FailedPostStartHook", "FailedPreStopHook")
AGAIN = "It is not restarted until it is deployed again."


async def examine(pod: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield the problems of a pod, unless it is being replaced or a pod of the same controller has shown them."""
    containers = containers_of(pod)
    for problem in await _in_any_state(pod, containers, cluster):
        yield problem
    if awaited_uploads(pod) and pod["status"].get("phase") != "Failed":  # it is not ready only because it has exited
        return
    if _is_healthy(pod, containers, cluster):
        for problem in await _while_ready(pod, containers, cluster):
            yield problem
        return
    if _symptoms(pod, containers) in cluster.explained:
        return
    owners = await owners_of(pod, cluster)
    if is_being_replaced(owners) or await _is_left_to_stateful_set(pod, owners, cluster):
        return
    if pod["status"].get("phase") != "Failed" and not has_condition(pod, "Ready"):
        yield await _pending(pod, containers, cluster)
    for problem in await _problems(pod, containers, owners, cluster):
        if problem.severity == "error":
            cluster.explained.add(_symptoms(pod, containers))
        yield _for_workload(problem, pod, owners)


async def _in_any_state(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Return the problems that a pod's phase and its containers' states do not show."""
    found = await volumes.unhealthy(pod, cluster) + await exits.process_limit(pod, cluster)
    found += firewalls.closed_ports(pod, cluster)
    conflicts = await cluster.warnings(pod, "UnpackConflict") if UNPACK_VOLUMES in annotations_of(pod) else ()
    if conflicts:
        cause = "It runs without the newest copy of your files."
        fix = "Delete the conflicting files there, and restart it."
        found.append(Problem("UnpackConflict", cause, fix, [event_line(conflicts[0])], severity="warning"))
    for container in containers:
        found += await exits.killed_processes(container, cluster) + await exits.finished_server(container, cluster)
    if found and is_being_replaced(await owners_of(pod, cluster)):
        found = []
    held = await unsent_writes.held_pod(pod, cluster)
    return [held, *found] if held else found


def _is_healthy(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> bool:
    if pod["status"].get("phase") == "Succeeded":
        return True
    is_ready = has_condition(pod, "Ready")
    return is_ready and not any(
        exits.has_exited_recently(container, cluster) or probes.may_fail_liveness(container, cluster)
        for container in containers
    )


async def _while_ready(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Look at the Events and logs of one ready pod of each template."""
    if not cluster.may_glance:
        return []
    key = running.template_key(pod)
    if key in cluster.explained:
        return []
    cluster.explained.add(key)
    found = await running.unenforced(pod, cluster)
    for container in containers:
        found += await running.repeated_errors(container, cluster)
    return found


def _symptoms(pod: Obj, containers: Sequence[Container]) -> Hashable:
    """Return a key that is equal for pods that fail in the same way, so that only one of them is examined."""
    states = tuple(
        (container.waiting_reason, container.last_exit.get("exitCode"), container.status.get("ready"))
        for container in containers
    )
    return running.template_key(pod), bool(pod["spec"].get("nodeName")), states


async def _problems(
    pod: Obj, containers: Sequence[Container], owners: Sequence[Obj], cluster: ClusterReader
) -> list[Problem]:
    if pod["status"].get("phase") == "Failed":
        return await _failed(pod, owners, cluster)
    tiny = [problem for problem in map(exits.tiny_limit, containers) if problem]
    if tiny:
        return tiny
    if not pod["spec"].get("nodeName"):
        return await scheduling.unscheduled(pod, owners, cluster)
    found = await references.missing(pod, containers, cluster) or await setup.stuck(pod, containers, cluster)
    for container in containers:
        found += await _container_problems(container, owners, cluster)
    return found or running.outliving(containers, cluster) or await _unexplained(pod, containers, cluster)


async def _pending(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> Pending:
    last_warning = _event_lines((await cluster.warnings(pod))[:1])
    stage = _stage(pod, containers)
    if not last_warning and _is_queued(pod):
        stage = f"waiting for its turn to start on node {pod['spec']['nodeName']}"
    return Pending("; ".join([f"pod {pod['metadata']['name']}: {stage}", *last_warning]))


def _is_queued(pod: Obj) -> bool:
    """Return whether its node has yet to report on a pod. In a burst, it reports only some of those that wait."""
    return bool(pod["spec"].get("nodeName")) and not pod["status"].get("containerStatuses")


def _event_lines(events: Sequence[Obj]) -> list[str]:
    """Return events as evidence, without the output of probes and hooks, which may have the value of a Secret."""
    lines = []
    for event in events:
        shown = event
        if event.get("reason") in QUOTING:
            shown = event | {"message": event.get("message", "").partition(":")[0]}
        lines.append(event_line(shown))
    return lines


def _stage(pod: Obj, containers: Sequence[Container]) -> str:
    """Return how far the start of a pod has got."""
    if not pod["spec"].get("nodeName"):
        return "not scheduled"
    for container in containers:
        if container.is_init and container.state("running") and not is_sidecar(container.spec):
            return f"init container {container.name} has not finished"
        if container.waiting_message and container.waiting_reason in setup.STARTING:
            return f"{container.waiting_reason}: {container.waiting_message}"
        if container.waiting_reason:
            return container.waiting_reason
    gate = get_condition(pod, annotations_of(pod).get(READINESS_GATE, "")) or {}
    return gate.get("message") or "not ready"


async def _container_problems(container: Container, owners: Sequence[Obj], cluster: ClusterReader) -> list[Problem]:
    if container.waiting_reason in images.REASONS:
        return [await images.unavailable(container, cluster)]
    if has_failed_for_good(container.pod, container.status):
        problem = await exits.failed_hook(container, cluster) or await exits.explain(container, cluster)
        return [replace(problem, fix=f"{problem.fix} {AGAIN}", grace_seconds=CERTAIN_SECONDS)]
    if exits.is_crashing(container, cluster):
        stopped = await probes.killed(container, cluster) or await exits.failed_hook(container, cluster)
        problem = stopped or await exits.explain(container, cluster)
        return [replace(problem, grace_seconds=None, restarts=container.restarts)]
    if container.state("terminated").get("exitCode") and container.restart_policy == "Never":
        return [await exits.explain(container, cluster)]  # another container keeps the pod from failing
    if container.waiting_reason in restart_rules.WAITING:  # not a crash loop, so a rule has asked for it
        return []
    finished = restart_rules.finished_early(container)
    if finished:
        return [finished]
    if not container.state("running"):
        awaited = await devices.awaited_devices(container.pod, container.waiting_message, cluster)
        return [awaited] if awaited else setup.not_created(container)
    if container.is_init and not is_sidecar(container.spec):
        return await running.waiting_init(container, cluster, UNEXPLAINED_SECONDS)
    found = await probes.failing_liveness(container, cluster) or await probes.failing(container, owners, cluster)
    return found or await exits.recent_oom(container, cluster)


async def _failed(pod: Obj, owners: Sequence[Obj], cluster: ClusterReader) -> list[Problem]:
    """Explain a failed pod. A Job's is left to the Job's check, and other workloads have replaced theirs."""
    if not owners:
        return [replace(await exits.explain_failed_pod(pod, cluster), grace_seconds=CERTAIN_SECONDS)]
    conditions = pod["status"].get("conditions") or ()
    changed = max((condition.get("lastTransitionTime") or "" for condition in conditions), default="")
    is_recent = cluster.seconds_since(changed or pod["metadata"]["creationTimestamp"]) < EVICTION_SECONDS
    if owners[0]["kind"] != "Job" and pod["status"].get("reason") and is_recent:
        return [replace(await exits.explain_failed_pod(pod, cluster), severity="warning")]
    return []


async def _unexplained(pod: Obj, containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    unmet = [condition for condition in pod["status"].get("conditions") or () if condition["status"] != "True"]
    seconds = min((cluster.seconds_since(entry.get("lastTransitionTime")) for entry in unmet), default=cluster.age(pod))
    if has_condition(pod, "Ready"):
        return []
    if await claims.has_lost_volume(pod, cluster):
        return []
    events = await cluster.warnings(pod)
    if events and events[0].get("reason") == "NodeNotReady":
        cause = f"A pod runs on node {pod['spec']['nodeName']}, which is not ready."
        fix = f"Run `windlass why node/{pod['spec']['nodeName']}`. By default, the pod is evicted after 5 minutes."
        if claims_of(pod):
            fix += " " + volumes.FENCE.format(node=pod["spec"]["nodeName"])
        return [Problem("NodeNotReady", cause, fix, [f"pod {pod['metadata']['name']}"], severity="warning")]
    if seconds < UNEXPLAINED_SECONDS:
        return []
    evidence = [f"pod {pod['metadata']['name']} has not been ready for {duration(seconds)}: {_stage(pod, containers)}"]
    evidence += [f"{condition['type']}: {condition['message']}" for condition in unmet if condition.get("message")]
    logs = [container.logs_command for container in containers if container.state("running")]  # others have none yet
    fix = f"Read {' and '.join([command('describe', pod), *logs[:1]])}."
    evidence += _event_lines(events[:3])
    return [Problem("NotReady", "A pod does not become ready.", fix, evidence, severity="warning")]


def _is_outdated(pod: Obj, owners: Sequence[Obj]) -> bool:
    """Return whether a pod of a StatefulSet has an older template."""
    if not owners or owners[0]["kind"] != "StatefulSet":
        return False
    revision = labels_of(pod).get("controller-revision-hash")
    return bool(revision != owners[0].get("status", {}).get("updateRevision"))


async def _is_left_to_stateful_set(pod: Obj, owners: Sequence[Obj], cluster: ClusterReader) -> bool:
    """Return whether a StatefulSet has only just been changed, and may yet replace the pod."""
    if not _is_outdated(pod, owners):
        return False
    name = owners[0].get("status", {}).get("updateRevision", "")
    revision = await cluster.get(CONTROLLERREVISIONS, name, pod["metadata"]["namespace"])
    return revision is None or cluster.age(revision) < REPLACEMENT_SECONDS


def _for_workload(problem: Problem, pod: Obj, owners: Sequence[Obj]) -> Problem:
    """Adjust a problem to the workload's rules for giving up and for replacing pods."""
    if owners and owners[0]["kind"] == "Job":  # its backoffLimit decides how many crashes are too many
        return replace(problem, restarts=None)
    if not all(map(is_observed, owners)) or any(map(is_gated, owners)):  # the pod may be of the previous template
        return replace(problem, grace_seconds=None, restarts=None)
    if _is_outdated(pod, owners):
        fix = (
            f"The pod still has the previous template. If the new one fixes this, run {command('delete', pod)}. "
            f"Otherwise: {problem.fix}"
        )
        return replace(problem, fix=fix, grace_seconds=None, restarts=None)
    return problem

"""Containers that run but do not work: init containers that wait, helpers that outlive a Job, repeated errors."""

import re
from collections.abc import Sequence
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.objects import is_ready, labels_of
from windlass_diagnosis.causes import addresses, explanation
from windlass_diagnosis.causes.signs import Error, error_lines_in
from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.logs.key_lines import complaints
from windlass_diagnosis.owners import controller_uid, pods_of
from windlass_diagnosis.ports import open_ports
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, is_simulated
from windlass_diagnosis.wording import MAX_LINE_LENGTH, duration, event_line

WAITING_SECONDS = 20.0
"""What a container waits for may come later in the same manifest."""
OWN_ERRORS = (Error.UNRESOLVED, Error.REFUSED, Error.TIMEOUT, Error.API_FORBIDDEN, Error.READ_ONLY, Error.FULL)
"""A healthy server logs errors of the other classes when its clients make mistakes."""
_HELPER = re.compile(r"proxy|sidecar|agent|envoy|istio|linkerd|exporter|fluent|vault|tunnel|shipper|collector|logg")
_ENDLESS = re.compile(r"sleep inf|tail -[fF]|while (?:true|:)")
_CONNECTS = re.compile(r"connect|dial|download|urlopen|nc: |:\d{2,5}\b(?!:)", re.IGNORECASE)
_OUTGOING = re.compile(r"connect|\bdial ", re.IGNORECASE)
_HANDLED = re.compile(
    r"fall(?:ing|s)? ?back|\bexpected\b|\boptional\b|continuing|skipping|\bok\b|\bwarn", re.IGNORECASE
)
_ROLE = re.compile(r"standby|leader|primary|master|recovery|\bactive", re.IGNORECASE)
_WAITS_FOR_ROLE = re.compile(r"standby|passive|(?:not|for|become) (?:the )?(?:leader|primary|active)", re.IGNORECASE)


async def waiting_init(container: Container, cluster: ClusterReader, slow_seconds: float) -> list[Problem]:
    """Report an init container that has run for a while. Unless its log shows a mistake, it may only be slow."""
    seconds = cluster.seconds_since(container.state("running").get("startedAt"))
    if seconds < WAITING_SECONDS:
        return []
    log = None
    with cluster.optional():
        log = await cluster.long_log(container.pod, container.name)
    found = await explanation.of_waiting(container, cluster, log)
    evidence = [f"pod {container.pod['metadata']['name']}: it has run for {duration(seconds)}"]
    fix = f"If it should have finished by now, read {container.logs_command}."
    cause = f"{container.title} has not finished."
    problem = found.added_to(Problem("NotReady", cause, fix, evidence, grace_seconds=CLUSTER_SECONDS))
    if found.cause and not found.cause.is_elsewhere:
        return [
            replace(problem, severity="warning") if found.cause.is_guess or found.cause.may_be_intended else problem
        ]
    if not found.cause and await _is_server(container, cluster):
        cause = f"{container.title} has not finished, probably because it is a server that never does."
        fix = "To run it beside the other containers, give it `restartPolicy: Always`."
        return [replace(problem, cause=cause, fix=fix, severity="warning")]
    if seconds < slow_seconds:
        return [replace(problem, severity="note")]
    return [replace(problem, severity="warning")]


def outliving(containers: Sequence[Container], cluster: ClusterReader) -> list[Problem]:
    """Report containers that keep a pod from completing after another has finished. They may be workers too."""
    main = [container for container in containers if not container.is_init]
    done = [container for container in main if container.state("terminated").get("exitCode") == 0]
    if not done or "Always" in (done[0].pod["spec"].get("restartPolicy"), done[0].restart_policy):
        return []
    seconds = min(cluster.seconds_since(container.last_exit.get("finishedAt")) for container in done)
    problems = []
    for container in main:
        if container.state("running") and seconds > WAITING_SECONDS:
            cause = f"Container {done[0].name} has finished, but the pod cannot complete while {container.name} runs."
            fix = f"If {container.name} is a sidecar, move it to `initContainers`, with `restartPolicy: Always`."
            evidence = [f"pod {container.pod['metadata']['name']}: {done[0].name} finished {duration(seconds)} ago"]
            problem = Problem("SidecarKeepsRunning", cause, fix, evidence, severity="note")
            problems.append(replace(problem, severity="warning") if _is_helper(container) else problem)
    return problems


async def repeated_errors(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Report a ready container that keeps logging an error. The application may do without what it cannot reach."""
    if cluster.seconds_since(container.state("running").get("startedAt")) < WAITING_SECONDS:
        return []
    log = await cluster.glance(container.pod, container.name)
    lines = [line[:MAX_LINE_LENGTH] for line in complaints(log)]
    # A timeout that names no connection is usually that of a poll or an idle client.
    own = [match for line in lines for match in error_lines_in([line]) if match.error in OWN_ERRORS]
    is_own = len(own) > 1 and any(match.error is not Error.TIMEOUT or _CONNECTS.search(match.line) for match in own)
    failed_connections = [line for line in lines if _OUTGOING.search(line) and addresses.logged(line, [])]
    is_retrying = len(failed_connections) > 1
    if not is_own and not is_retrying:
        return []
    found = await explanation.of_waiting(container, cluster, log)
    is_handled = any(map(_HANDLED.search, log))
    cause = f"{container.title} runs, but keeps logging an error."
    fix = f"If it needs that connection, fix the error in its log. {container.logs_command} prints all of it."
    problem = Problem("LogsErrors", cause, fix, [f"pod {container.pod['metadata']['name']}"], severity="note")
    if found.cause and not found.cause.is_guess and not found.cause.is_elsewhere:
        is_mistake = is_own and not found.cause.may_be_intended and not is_handled
        return [found.added_to(replace(problem, severity="warning") if is_mistake else problem)]
    is_unexplained = is_retrying and not is_handled and not (found.cause and found.cause.is_elsewhere)
    return [replace(found, cause=None).added_to(problem)] if is_unexplained and found.key and found.key.is_final else []


async def unenforced(pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report the settings that a pod's runtime ignores. It is a note, because the pod works."""
    if is_simulated(pod):
        return []
    events: list[Obj] = []
    with cluster.optional():
        events = await cluster.warnings(pod, "NotEnforced")
    if not events:
        return []
    cause = "It runs without some of its limits or security settings."
    fix = "Select a node or a RuntimeClass whose runtime enforces them, or remove them."
    return [Problem("NotEnforced", cause, fix, [event_line(event) for event in events], severity="note")]


async def is_standby(container: Container, problem: Problem, owners: Sequence[Obj], cluster: ClusterReader) -> bool:
    """Return whether a container may be unready by design: it waits for a role, or a pod of its template is ready."""
    has_role = _ROLE.search(str(container.spec.get("readinessProbe"))) or _WAITS_FOR_ROLE.search(str(problem.evidence))
    if has_role and problem.grace_seconds is None:  # otherwise the probe is known to be wrong
        return True
    with cluster.optional():
        pods = await pods_of(owners[0], cluster) if owners else ()
        twins = [pod for pod in pods if template_key(pod) == template_key(container.pod)]
        return any(is_ready(pod) for pod in twins)
    return False


def template_key(pod: ObjView) -> tuple[str, str]:
    """Return what pods of the same template have in common."""
    return controller_uid(pod) or pod["metadata"]["uid"], labels_of(pod).get("controller-revision-hash", "")


async def _is_server(container: Container, cluster: ClusterReader) -> bool:
    running = [other for other in containers_of(container.pod) if other.state("running")]
    if len(running) > 1:  # a sidecar may own the port
        return False
    with cluster.optional():
        return bool(open_ports(await cluster.sockets(container.pod) or ()))
    return False


def _is_helper(container: Container) -> bool:
    spec = container.spec
    command = " ".join(container.arguments)
    return bool(spec.get("ports") or _HELPER.search(f"{container.name} {spec['image']}") or _ENDLESS.search(command))

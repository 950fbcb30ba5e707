"""Probes that fail.

A failing probe is normal while an application starts, and nobody knows how long that takes. So it is an error only if
waiting is unlikely to help: the application listens elsewhere, the path does not exist, or the pod was ready before.
Otherwise it is a warning at first.
"""

import re
from collections.abc import Sequence
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.objects import find_condition
from windlass_diagnosis.causes import explanation
from windlass_diagnosis.checks.exits import KILLED_CODES
from windlass_diagnosis.containers import Container
from windlass_diagnosis.ports import BIND_ALL, Listening, listening_on, open_ports, sockets_line
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, Socket, time_of
from windlass_diagnosis.wording import listed

START_SECONDS = 15.0
"""How long after its initial delay a probe may fail without a report."""
SLOW_START_SECONDS = 600.0
"""When the warning becomes an error. It is the default of a Deployment's progress deadline."""
OPENING_SECONDS = 3.0
EVENT_BURST = 25
"""After this many repeats an event is updated only every five minutes, so its time shows little."""
_CLIENT_ERROR = re.compile(r"statuscode: (40[0-5])")
_NO_PROGRAM = re.compile(r"executable file not found|: (?:command )?not found|exec: .{1,200}no such file")
_TIMEOUT = re.compile(r"Timeout exceeded|deadline exceeded|timed out|i/o timeout")


async def failing(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Explain a running container that has not passed its startup or readiness probe."""
    kind = "readiness" if container.status.get("started") else "startup"
    probe = container.spec.get(f"{kind}Probe")
    if container.status.get("ready") or not probe:
        return []
    running = cluster.seconds_since(container.state("running").get("startedAt"))
    if running < probe.get("initialDelaySeconds", 0) + START_SECONDS:
        return []
    event = await _last_failure(container, [kind], cluster)
    if event is None and kind == "readiness" and container.spec.get("startupProbe"):
        return []  # the startup probe has only just passed
    sockets = await _sockets(container, kind, cluster)
    if certain := _misconfigured(container, kind, event, sockets):
        return [await explanation.without_secrets(certain, container, cluster)]
    if kind == "startup":  # its failureThreshold states how long the start may take
        return []
    ready = find_condition(container.pod["status"].get("conditions"), "ContainersReady") or {}
    was_ready = cluster.seconds_since(ready.get("lastTransitionTime")) < running - 1
    problem = _unspecific(container, kind, event, sockets)
    log = None
    with cluster.optional():
        log = await cluster.long_log(container.pod, container.name)
    problem = (await explanation.of_waiting(container, cluster, log or None)).added_to(problem)
    return [problem if was_ready or running > SLOW_START_SECONDS else replace(problem, severity="warning")]


def may_fail_liveness(container: Container, cluster: ClusterReader) -> bool:
    """Return whether a container is so new that a liveness probe that always fails would not have restarted it yet."""
    probe, started = container.spec.get("livenessProbe"), container.state("running").get("startedAt")
    if not probe or not started:
        return False
    failing_seconds = probe.get("initialDelaySeconds", 0) + probe["periodSeconds"] * probe["failureThreshold"]
    stopping_seconds = container.pod["spec"].get("terminationGracePeriodSeconds", 0)
    return bool(cluster.seconds_since(started) < failing_seconds + stopping_seconds + START_SECONDS)


async def failing_liveness(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Explain a liveness probe that is failing now. With the defaults, a crash loop would show it only after minutes."""
    event = await _last_failure(container, ["liveness"], cluster) if may_fail_liveness(container, cluster) else None
    if event is None or event.get("count", 1) < 2 or cluster.age(container.pod) < START_SECONDS:
        return []
    probe = container.spec["livenessProbe"]
    sockets = await _sockets(container, "liveness", cluster)
    has_stopped_failing = cluster.seconds_since(time_of(event)) > probe["periodSeconds"] + probe["timeoutSeconds"] + 2
    if has_stopped_failing and event["count"] < probe["failureThreshold"]:  # at the threshold, probing ends
        return []
    if has_stopped_failing and time_of(event) < container.state("running")["startedAt"]:
        return []
    certain = _misconfigured(container, "liveness", event, sockets)
    problem = certain or replace(_unspecific(container, "liveness", event, sockets), severity="warning")
    return [await explanation.without_secrets(problem, container, cluster)]


async def killed(container: Container, cluster: ClusterReader) -> Problem | None:
    """Explain a crash loop if a liveness or startup probe causes it."""
    last = container.last_exit
    if last.get("reason") == "OOMKilled" or last.get("exitCode") not in KILLED_CODES:
        return None
    event = await _last_failure(container, ["liveness", "startup"], cluster)
    if event is None or (time_of(event) < last.get("startedAt", "") and event.get("count", 1) < EVENT_BURST):
        return None
    kind = event["message"].split()[0].lower()
    sockets = await _sockets(container, kind, cluster)
    certain = _misconfigured(container, kind, event, sockets)
    found = await explanation.of_stop(container, cluster)
    problem = certain or _unspecific(container, kind, event, sockets)
    cause = f"{container.title} keeps being restarted because its {kind} probe fails."
    if certain:
        found = replace(found, cause=None)
        problem = replace(problem, evidence=[*problem.evidence, certain.cause])
    return found.added_to(replace(problem, cause=cause))


async def _sockets(container: Container, kind: str, cluster: ClusterReader) -> list[Socket] | None:
    """Return the pod's sockets, unless the probe uses no port or the container has had no time to open one."""
    running = cluster.seconds_since(container.state("running").get("startedAt"))
    is_telling = _port(container, container.spec[f"{kind}Probe"]) and running >= OPENING_SECONDS
    return await cluster.sockets(container.pod) if is_telling else None


async def _last_failure(container: Container, kinds: Sequence[str], cluster: ClusterReader) -> Obj | None:
    prefixes = tuple(f"{kind.capitalize()} probe" for kind in kinds if container.spec.get(f"{kind}Probe"))
    events = await cluster.warnings(container.pod, "Unhealthy")
    own = [one for one in events if container.is_subject_of(one) and one.get("message", "").startswith(prefixes)]
    return max(own, key=time_of, default=None)


def _misconfigured(
    container: Container, kind: str, event: Obj | None, sockets: Sequence[Socket] | None
) -> Problem | None:
    """Return the problem if the evidence shows more than a slow start. Pure."""
    probe, subject = container.spec[f"{kind}Probe"], f"The {kind} probe of container {container.name}"
    port, evidence = _port(container, probe), _evidence(container, probe, event, sockets)
    reason = f"{kind.capitalize()}ProbeFailed"
    if isinstance(port, str):
        fix = f"Add a port with `name: {port}` to the container's `ports`, or give the probe a number."
        return Problem(reason, f'{subject} uses the port "{port}", which the container does not have.', fix, evidence)
    listening = listening_on(port, sockets) if port and sockets is not None else None
    if listening is Listening.ON_LOOPBACK:
        return Problem(reason, f"{subject} fails, because port {port} is open only on localhost.", BIND_ALL, evidence)
    if listening is Listening.ON_OTHER_PORTS:  # not certain: a port for metrics may open long before the main one
        fix = f"Set the probe's `port` to one that the application listens on: {listed(open_ports(sockets or ()))}."
        cause = f"{subject} fails, because nothing listens on port {port}."
        return Problem(reason, cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)
    if event and "httpGet" in probe and (status := _CLIENT_ERROR.search(event["message"])):
        cause = f"{subject} gets HTTP status {status[1]} for {probe['httpGet'].get('path', '/')}."
        fix = "Set the probe's `path` to one that the application serves without a login."
        return Problem(reason, cause, fix, evidence, grace_seconds=CLUSTER_SECONDS)
    if mistake := _wrong_handler(probe, event["message"] if event else ""):
        return Problem(reason, f"{subject} {mistake[0]}.", mistake[1], evidence)
    return None


def _wrong_handler(probe: ObjView, message: str) -> tuple[str, str] | None:
    """Return what is wrong with the way in which a probe asks, and the fix."""
    if "exec" in probe and _NO_PROGRAM.search(message):
        fix = "Use `httpGet` or `tcpSocket`, or a program of the image with each argument as a separate item."
        return "runs a program that the image does not have", fix
    if "HTTP response to HTTPS" in message or "wrong version number" in message.lower():
        return "uses HTTPS, and the application does not", "Remove the probe's `scheme`."
    if message and (probe.get("httpGet") or probe.get("tcpSocket") or {}).get("host") in ("localhost", "127.0.0.1"):
        return "connects to the node, because its `host` is localhost", "Remove the probe's `host`."
    return None


def _unspecific(container: Container, kind: str, event: Obj | None, sockets: Sequence[Socket] | None) -> Problem:
    probe, subject = container.spec[f"{kind}Probe"], f"The {kind} probe of container {container.name}"
    port = _port(container, probe)
    is_closed = isinstance(port, int) and sockets is not None and listening_on(port, sockets) is Listening.NOWHERE
    cause = f"{subject} fails" + (f", because nothing listens on port {port}." if is_closed else ".")
    allowance = "raise its `failureThreshold`" if kind == "startup" else "add a `startupProbe`"
    fix = f"Check the probe, and read {container.logs_command}. If the application only starts slowly, {allowance}."
    if event and _TIMEOUT.search(event["message"]):
        cause = f"{subject} gets no response within {probe.get('timeoutSeconds', 1)} s."
        fix = f"Raise the probe's `timeoutSeconds`, or make the check faster. Otherwise: {fix}"
    evidence = _evidence(container, probe, event, sockets)
    return Problem(f"{kind.capitalize()}ProbeFailed", cause, fix, evidence, grace_seconds=None)


def _port(container: Container, probe: ObjView) -> int | str | None:
    """Return the port of the pod that a probe connects to, or its name if the container has none of that name."""
    handler = probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc")
    if not handler or handler.get("host"):
        return None
    named = {port.get("name"): port["containerPort"] for port in container.spec.get("ports") or ()}
    port: int | str = named.get(handler["port"], handler["port"])
    return port


def _evidence(container: Container, probe: ObjView, event: Obj | None, sockets: Sequence[Socket] | None) -> list[str]:
    name = container.pod["metadata"]["name"]
    lines = [f"pod {name}: {event['message']}" if event else f"pod {name} is not ready"]
    if "exec" in probe:
        lines.append(f"the probe runs: {' '.join(probe['exec'].get('command') or ())}")
    return lines if sockets is None else [*lines, sockets_line(name, sockets)]

"""Probes that fail.

A failing probe is normal while an application starts, and nobody knows how long that takes. So it is an error only if
waiting is unlikely to help: the application listens elsewhere, the path does not exist, the pod was ready before, or
the time that its author allows has passed. Otherwise it is a note at first.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from windlass import Obj
from windlass.objects import get_condition
from windlass_diagnosis.causes import explanation
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.explanation import Explanation
from windlass_diagnosis.checks.exits import KILLED_CODES
from windlass_diagnosis.checks.running import is_standby
from windlass_diagnosis.containers import Container
from windlass_diagnosis.formats import wording_of
from windlass_diagnosis.logs.key_lines import key_lines
from windlass_diagnosis.ports import BIND_ALL, Listening, listening_on, open_ports, sockets_line
from windlass_diagnosis.problem import CLUSTER_SECONDS, RETRY_SECONDS, Problem, Severity
from windlass_diagnosis.reader import ClusterReader, Socket, time_of
from windlass_diagnosis.wording import counted, duration, listed

START_SECONDS = 15.0
"""How long after its initial delay a probe may fail without a report."""
STARTUP_NOTE_SECONDS = 60.0
"""The same for a startup probe, whose author expects it to fail for a while."""
WARNING_SECONDS = 120.0
SLOW_START_SECONDS = 600.0
"""When the note becomes a warning, and then an error. The second is the default of a Deployment's progress deadline."""
OPENING_SECONDS = 3.0
EVENT_BURST = 25
"""After this many repeats an event is updated only every five minutes, so its time shows little."""
STATUS_FIXES = {
    400: "If the application checks the Host header, allow the pod's address, or set one in the probe's `httpHeaders`.",
    401: "Set the probe's `path` to one that the application serves without a login.",
    403: "Set the probe's `path` to one that the application serves without a login.",
    404: "Set the probe's `path` to one that the application serves.",
    405: "Set the probe's `path` to one that the application serves for GET.",
}
_STATUS = re.compile(r"statuscode: (\d{3})")
_NO_PROGRAM = re.compile(r"""([\w./-]{1,200})\\?["']?: (?:executable file not found|(?:command )?not found|stat )""")
_TIMEOUT = re.compile(r"Timeout exceeded|deadline exceeded|i/o timeout")
_SERVES = re.compile(r"listen|serving|running (?:on|at)|\bstarted\b(?! by)|\bready\b", re.IGNORECASE)
_OWN_PORT = re.compile(
    r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::| | -p )(\d{2,5})\b|(http)://(?:localhost|127\.0\.0\.1)(?![:\w])"
)


@dataclass(frozen=True, slots=True)
class Failure:
    """A failing probe, with what the node knows: its last event, the body of its response, and the pod's sockets."""

    container: Container
    kind: str
    event: Obj | None
    response: str
    sockets: Sequence[Socket] | None

    @property
    def probe(self) -> Obj:
        """The probe's spec."""
        return dict(self.container.spec[f"{self.kind}Probe"])

    @property
    def message(self) -> str:
        """The node's message, or the output of the probe's command."""
        return str(self.event["message"]).partition(": ")[2] if self.event else ""

    def problem(self, predicate: str, fix: str, grace_seconds: float | None = CLUSTER_SECONDS) -> Problem:
        """Return a problem whose cause is a sentence about the probe."""
        name = self.container.pod["metadata"]["name"]
        is_command = "exec" in self.probe
        report = ""
        if self.event:  # a command's output may have a credential, so `shown` adds it
            report = f"{self.kind.capitalize()} probe failed" if is_command else self.event["message"]
        evidence = [f"pod {name}: {report}" if report else f"pod {name} is not ready"]
        if is_command:
            evidence.append(f"it runs: {_command(self.probe)}")
        if self.sockets is not None:
            evidence.append(sockets_line(name, self.sockets))
        cause = f"The {self.kind} probe of container {self.container.name} {predicate}."
        return Problem(f"{self.kind.capitalize()}ProbeFailed", cause, fix, evidence, grace_seconds=grace_seconds)

    def shown(self, found: Explanation, problem: Problem) -> Problem:
        """Add the probe's output or response, and what the log shows."""
        output = key_lines(re.split(r"[\r\n]+", self.message)[-100:]).lines if "exec" in self.probe else ()
        written = {"output": output, "response": [self.response] if self.response else []}
        return replace(found, written=written).added_to(problem)


async def failing(container: Container, owners: Sequence[Obj], cluster: ClusterReader) -> list[Problem]:
    """Explain a running container that has not passed its startup or readiness probe."""
    kind = "readiness" if container.status.get("started") else "startup"
    probe = container.spec.get(f"{kind}Probe")
    if container.status.get("ready") or not probe:
        return []
    stopped = await killed(container, cluster) if kind == "startup" else None
    if stopped:  # the last run had no more time than this one
        return [stopped if container.restarts > 1 else replace(stopped, severity="warning")]
    running = cluster.seconds_since(container.state("running").get("startedAt"))
    if running < probe.get("initialDelaySeconds", 0) + START_SECONDS:
        return []
    event = await _last_failure(container, [kind], cluster)
    if event is None and kind == "readiness" and container.spec.get("startupProbe"):
        return []  # the startup probe has only just passed
    failure = await _failure(container, kind, event, cluster)
    found = await _of_log(container, cluster)
    wording = await wording_of(container.pod, cluster)
    allowed = wording.start_seconds.get(container.name) if wording else None
    certain = _misconfigured(failure, is_overdue=running > (allowed or WARNING_SECONDS))
    if certain:
        found = replace(found, cause=None)
    problem = certain or replace(_unspecific(failure), severity=_severity(failure, found, running, allowed, cluster))
    if kind == "startup" and problem.severity == "note" and running < STARTUP_NOTE_SECONDS:
        return []
    problem = failure.shown(found, problem)
    if kind == "readiness" and not _is_mistake(found) and await is_standby(container, problem, owners, cluster):
        return [replace(problem, severity="note", fix=f"A standby may be unready by design. Otherwise: {problem.fix}")]
    return [problem]


def _is_mistake(found: Explanation) -> bool:
    return bool(found.cause and not (found.cause.is_guess or found.cause.is_elsewhere or found.cause.may_be_intended))


def _severity(
    failure: Failure, found: Explanation, running: float, allowed: float | None, cluster: ClusterReader
) -> Severity:
    ready = get_condition(failure.container.pod, "ContainersReady") or {}
    was_ready = failure.kind == "readiness" and cluster.seconds_since(ready.get("lastTransitionTime")) < running - 1
    # The `failureThreshold` of a startup probe states how long the start may take, and the node enforces it.
    is_limited = failure.kind == "startup" and allowed is None
    if was_ready or (running > (allowed or SLOW_START_SECONDS) and not is_limited):
        return "error"
    is_server_error = "statuscode: 500" in failure.message and found.key and found.key.is_error
    is_slow = failure.kind == "readiness" and running > WARNING_SECONDS
    return "warning" if _is_mistake(found) or is_server_error or is_slow else "note"


def may_fail_liveness(container: Container, cluster: ClusterReader) -> bool:
    """Return whether a container is so new that a liveness probe that always fails would not have restarted it yet."""
    probe = container.spec.get("livenessProbe")
    started = container.state("running").get("startedAt")
    if not probe or not started:
        return False
    stopping_seconds = container.pod["spec"].get("terminationGracePeriodSeconds", 0)
    return bool(cluster.seconds_since(started) < _allowed_seconds(probe) + stopping_seconds + START_SECONDS)


async def failing_liveness(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Explain a liveness probe that is failing now. By default, a crash loop would show it only after minutes."""
    event = await _last_failure(container, ["liveness"], cluster) if may_fail_liveness(container, cluster) else None
    if event is None or event.get("count", 1) < 2 or cluster.age(container.pod) < START_SECONDS:
        return []
    probe = container.spec["livenessProbe"]
    has_stopped_failing = cluster.seconds_since(time_of(event)) > probe["periodSeconds"] + probe["timeoutSeconds"] + 2
    if has_stopped_failing and event["count"] < probe["failureThreshold"]:  # at the threshold, probing ends
        return []
    if has_stopped_failing and time_of(event) < container.state("running")["startedAt"]:
        return []
    failure = await _failure(container, "liveness", event, cluster)
    found = await _of_log(container, cluster)
    certain = _misconfigured(failure)
    if certain:
        return [failure.shown(replace(found, cause=None), certain)]
    is_imminent = container.restarts or 2 * event["count"] >= probe["failureThreshold"]
    return [replace(failure.shown(found, _unspecific(failure)), severity="warning" if is_imminent else "note")]


async def killed(container: Container, cluster: ClusterReader) -> Problem | None:
    """Explain a container's last exit if a liveness or startup probe has caused it."""
    last = container.last_exit
    event = await _last_failure(container, ["liveness", "startup"], cluster) if last else None
    if event is None or last.get("reason") == "OOMKilled":
        return None
    if time_of(event) < last.get("startedAt", "") and event.get("count", 1) < EVENT_BURST:
        return None
    kind = event["message"].split()[0].lower()
    # A program chooses its exit code after SIGTERM, so only the node's event shows that it was stopped.
    kills = [
        kill
        for kill in await cluster.kills(container.pod)
        if container.is_subject_of(kill) and "probe" in kill["message"]
    ]
    is_confirmed = any(
        time_of(kill) >= last.get("startedAt", "") or kill.get("count", 1) >= EVENT_BURST for kill in kills
    )
    if not is_confirmed and (kills or last.get("exitCode") not in KILLED_CODES[1:]):
        return None
    failure = await _failure(container, kind, event, cluster)
    found = await explanation.of_stop(container, cluster)
    certain = _misconfigured(failure)
    problem = certain or _unspecific(failure)
    limit = f"the probe allows {duration(_allowed_seconds(failure.probe))}; {counted(container.restarts, 'restart')}"
    evidence = [*problem.evidence, certain.cause if certain else limit]
    cause = f"{container.title} keeps being restarted because its {kind} probe fails."
    found = replace(found, cause=None if certain else found.cause or _slow_start(failure, found))
    return failure.shown(found, replace(problem, cause=cause, evidence=evidence))


def _slow_start(failure: Failure, found: Explanation) -> Cause | None:
    """Guess that a container was stopped before it opened its port, if its log shows only a normal start. Pure."""
    declared = {port["containerPort"] for port in failure.container.spec.get("ports") or ()}
    is_closed = "refused" in failure.message and _port(failure.container, failure.probe) in declared
    is_working = found.key and found.key.lines and not found.key.is_error
    if not is_closed or not is_working or any(map(_SERVES.search, found.settings.log)):
        return None
    fix = "Raise its `failureThreshold`." if failure.kind == "startup" else "Add a `startupProbe` that allows for that."
    return Cause(f"it needs more than {duration(_allowed_seconds(failure.probe))} to start", fix, is_guess=True)


async def _of_log(container: Container, cluster: ClusterReader) -> Explanation:
    log = None
    with cluster.optional():
        log = await cluster.long_log(container.pod, container.name)
    return await explanation.of_waiting(container, cluster, log or None)


async def _failure(container: Container, kind: str, event: Obj | None, cluster: ClusterReader) -> Failure:
    running = cluster.seconds_since(container.state("running").get("startedAt"))
    needs_sockets = _port(container, container.spec[f"{kind}Probe"]) and running >= OPENING_SECONDS
    status = _STATUS.search(event["message"]) if event else None
    prefix = f"{kind.capitalize()} probe got status {status and status[1]}: "
    warnings = await cluster.warnings(container.pod, "ProbeResponse")
    responses = [warning["message"] for warning in warnings if container.is_subject_of(warning)]
    response = next((text.removeprefix(prefix) for text in responses if text.startswith(prefix)), "")
    return Failure(container, kind, event, response, await cluster.sockets(container.pod) if needs_sockets else None)


async def _last_failure(container: Container, kinds: Sequence[str], cluster: ClusterReader) -> Obj | None:
    prefixes = tuple(f"{kind.capitalize()} probe" for kind in kinds if container.spec.get(f"{kind}Probe"))
    events = await cluster.warnings(container.pod, "Unhealthy") if prefixes else ()
    own = [
        event for event in events if container.is_subject_of(event) and event.get("message", "").startswith(prefixes)
    ]
    return max(own, key=time_of, default=None)


def _misconfigured(failure: Failure, *, is_overdue: bool = False) -> Problem | None:
    """Return the problem if the evidence shows more than a slow start. Pure."""
    probe = failure.probe
    sockets = failure.sockets
    port = _port(failure.container, failure.probe)
    if isinstance(port, str):
        fix = f"Add a port with `name: {port}` to the container's `ports`, or give the probe a number."
        return failure.problem(f'uses the port "{port}", which the container does not have', fix, RETRY_SECONDS)
    listening = listening_on(port, sockets) if port and sockets is not None else None
    if listening is Listening.ON_LOOPBACK and "exec" not in probe:
        return failure.problem(f"fails, because port {port} is open only on localhost", BIND_ALL, RETRY_SECONDS)
    # A port for metrics may open long before the main one.
    declared = {entry["containerPort"] for entry in failure.container.spec.get("ports") or ()}
    may_open = {port, *open_ports(sockets or ())} <= declared and not is_overdue
    if listening is Listening.ON_OTHER_PORTS and not may_open and not _STATUS.search(failure.message):
        fix = f"Give the probe a port on which the application listens: {listed(open_ports(sockets or ()))}."
        return failure.problem(f"fails, because nothing listens on port {port}", fix)
    status = _STATUS.search(failure.message) if "httpGet" in probe else None
    if status and int(status[1]) in STATUS_FIXES:
        predicate = f"gets HTTP status {status[1]} for {probe['httpGet'].get('path', '/')}"
        return failure.problem(predicate, STATUS_FIXES[int(status[1])])
    return _wrong_handler(failure)


def _wrong_handler(failure: Failure) -> Problem | None:
    """Find a mistake in the probe's command, scheme or host, with the help of the node's message. Pure."""
    probe = failure.probe
    message = failure.message[:2000]
    handler = probe.get("httpGet") or probe.get("tcpSocket") or {}
    first = "".join(probe.get("exec", {}).get("command", ())[:1])
    if " " in first.strip():
        fix = "Make the program and each argument a separate item."
        return failure.problem("has a whole command line as the name of its program", fix, RETRY_SECONDS)
    absent = [name for name in _NO_PROGRAM.findall(message) if name in re.split(r"[\s;&|()]+", _command(probe))]
    if absent:
        fix = "Use a program that the image has. `httpGet` and `tcpSocket` need none."
        return failure.problem(f'runs "{absent[0]}", which is not found', fix, RETRY_SECONDS)
    if handler.get("scheme") == "HTTPS" and re.search(r"HTTP response to HTTPS|(?i:wrong.version.number)", message):
        return failure.problem(
            "uses HTTPS, and the application does not", "Remove the probe's `scheme`.", RETRY_SECONDS
        )
    if (
        message
        and handler.get("host") in ("localhost", "127.0.0.1")
        and not failure.container.pod["spec"].get("hostNetwork")
    ):
        predicate = "connects to the node, because its `host` is localhost"
        return failure.problem(predicate, "Remove the probe's `host`.", RETRY_SECONDS)
    return None


def _unspecific(failure: Failure) -> Problem:
    probe = failure.probe
    port = _port(failure.container, failure.probe)
    sockets = failure.sockets
    allowance = "raise its `failureThreshold`" if failure.kind == "startup" else "add a `startupProbe`"
    fix = (
        f"Check the probe, and read {failure.container.logs_command}. "
        f"If the application only starts slowly, {allowance}."
    )
    predicate = "fails"
    addresses = [socket.address for socket in sockets or () if socket.port == port]
    is_late = failure.message.startswith("command timed out") if "exec" in probe else _TIMEOUT.search(failure.message)
    status = _STATUS.search(failure.message)
    if is_late:
        predicate = f"gets no response within {probe.get('timeoutSeconds', 1)} s"
        fix = f"Raise the probe's `timeoutSeconds`, or make the check faster. Otherwise: {fix}"
    elif "httpGet" in probe and status:
        predicate = f"gets HTTP status {status[1]} for {probe['httpGet'].get('path', '/')}"
    elif sockets is not None and not addresses:
        predicate = f"fails, because nothing listens on port {port}"
    elif (
        addresses and ":" not in "".join(addresses) and "localhost" in _command(probe) and "refused" in failure.message
    ):
        predicate = "fails, probably because localhost means ::1 to it, and the application listens only on IPv4"
        fix = "If so: Write 127.0.0.1 instead of localhost."
    return failure.problem(predicate, fix, None)


def _port(container: Container, probe: Obj) -> int | str | None:
    """Return the port of the pod that a probe connects to, or its name if the container has none of that name."""
    if "exec" in probe:
        ports = {int(number or 80) for number, _ in _OWN_PORT.findall(_command(probe))}
        return ports.pop() if len(ports) == 1 else None
    handler = probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc")
    if not handler or handler.get("host"):
        return None
    named = {port.get("name"): port["containerPort"] for port in container.spec.get("ports") or ()}
    port: int | str = named.get(handler["port"], handler["port"])
    return port


def _command(probe: Obj) -> str:
    return " ".join(probe.get("exec", {}).get("command") or ())[:2000]


def _allowed_seconds(probe: Obj) -> float:
    return float(probe.get("initialDelaySeconds", 0) + probe["periodSeconds"] * probe["failureThreshold"])

"""The ports of a Service, compared with the sockets and the NetworkPolicies of its ready pods."""

from collections.abc import Sequence
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.apis.resources import INGRESSES
from windlass_diagnosis import policies
from windlass_diagnosis.containers import containers_of
from windlass_diagnosis.owners import top_owner_of
from windlass_diagnosis.ports import (
    BIND_ALL,
    Listening,
    listening_on,
    named_ports,
    open_ports,
    sockets_line,
    target_port,
)
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader, Socket
from windlass_diagnosis.wording import labels_text, listed
from windlass_kinds.objects.access import backends_of

LISTEN_SECONDS = 15.0
SLOW_LISTEN_SECONDS = 120.0
"""Without a readiness probe, a pod is an endpoint before it listens. That is a note after the first, then an error."""


async def examine(service: Obj, pods: Sequence[Obj], cluster: ClusterReader) -> list[Finding]:
    """Examine a Service's target ports on one ready pod of each workload."""
    findings: list[Finding] = []
    closed: list[tuple[Obj, Problem]] = []
    ports = [port for port in service["spec"].get("ports") or () if port.get("protocol", "TCP") == "TCP"]
    has_open_port = False
    for port in ports:
        results = [(pod, await _at_pod(service, port, pod, cluster)) for pod in pods if target_port(port, pod)]
        serving = [pod for pod, finding in results if finding is None]
        has_open_port = has_open_port or bool(serving)
        for pod, finding in results:
            if isinstance(finding, Pending):
                findings.append(finding)
            elif finding and serving:
                findings.append(await _blame_selector(service, pod, serving[0], finding, cluster))
            elif finding:
                closed.append((port, finding))
        if serving:
            findings += await _isolated(port, serving[0], cluster)
    for port, problem in closed:
        is_spare = has_open_port and problem.reason == "TargetPortClosed" and not await _is_used(service, port, cluster)
        findings.append(_as_spare(problem) if is_spare else problem)
    if not ports:
        findings += await _wrong_protocol(service, pods[0], cluster)
    return findings


def closed_port(port: ObjView, target: int, pod: ObjView, sockets: Sequence[Socket], running: float) -> Problem | None:
    """Return a problem if connections to a pod's target port are refused. Pure."""
    listening = listening_on(target, sockets)
    evidence = [sockets_line(pod["metadata"]["name"], sockets)]
    forwards = f"Port {port['port']} is forwarded to port {target} of the pods"
    if listening is Listening.YES:
        return None
    if listening is Listening.ON_LOOPBACK:
        return Problem("ListensOnLocalhost", f"{forwards}, which is open only on localhost.", BIND_ALL, evidence)
    cause = f"{forwards}, where nothing listens."
    if listening is Listening.ON_OTHER_PORTS:
        fix = f"Set the Service's `targetPort` to one that the application listens on: {listed(open_ports(sockets))}."
        return Problem("TargetPortClosed", cause, fix, evidence)
    main = [container for container in containers_of(pod) if not container.is_init]
    server = next((container for container in main if container.spec.get("ports")), main[0])
    fix = f"Read {server.logs_command}. If the application only starts slowly, give it a `readinessProbe`."
    problem = Problem("TargetPortClosed", cause, fix, evidence)
    return problem if running > SLOW_LISTEN_SECONDS else replace(problem, severity="note")


async def _at_pod(service: Obj, port: Obj, pod: Obj, cluster: ClusterReader) -> Finding | None:
    target = target_port(port, pod) or 0
    sockets = None if _is_probed(target, pod) else await cluster.sockets(pod)
    starts = [container.state("running").get("startedAt") for container in containers_of(pod) if not container.is_init]
    running = min(map(cluster.seconds_since, starts))
    problem = None if sockets is None else closed_port(port, target, pod, sockets, running)
    # The ports of a headless Service are often placeholders, since it forwards nothing.
    if problem is None or (service["spec"].get("clusterIP") == "None" and problem.reason != "ListensOnLocalhost"):
        return None
    return problem if running > LISTEN_SECONDS else Pending(f"port {target} of its pods is not open")


async def _blame_selector(service: Obj, pod: Obj, serving: Obj, problem: Problem, cluster: ClusterReader) -> Problem:
    """Blame the selector if a pod that does not listen belongs to another workload than one that does."""
    workload = await top_owner_of(pod, cluster)
    server = await top_owner_of(serving, cluster)
    if workload["metadata"]["uid"] == server["metadata"]["uid"] or problem.reason != "TargetPortClosed":
        return problem
    name = "{kind} {metadata[name]}".format_map(workload)
    selector = labels_text(service["spec"]["selector"])
    cause = (
        f"Its selector {selector} also matches {name}, which does not listen on the target port, so some connections "
        "fail."
    )
    fix = "Add a label to the `selector` that only the server's pods have."
    evidence = [
        f"pod {item['metadata']['name']} has the labels {labels_text(item['metadata']['labels'])}"
        for item in (serving, pod)
    ]
    return replace(problem, reason="SelectsTooMuch", cause=cause, fix=fix, evidence=[*problem.evidence, *evidence])


async def _is_used(service: Obj, port: Obj, cluster: ClusterReader) -> bool:
    """Return whether an Ingress uses a Service's port."""
    with cluster.optional():
        ingresses = await cluster.find(INGRESSES, service["metadata"]["namespace"])
        backends = [backend for ingress in ingresses for backend in backends_of(ingress)]
        own = [backend["port"] for backend in backends if backend["name"] == service["metadata"]["name"]]
        return {"number": port["port"]} in own or {"name": port.get("name")} in own
    return False


def _as_spare(problem: Problem) -> Problem:
    fix = f"Another port of the Service works. If clients use this one too: {problem.fix}"
    return replace(problem, fix=fix, severity="note")


async def _isolated(port: Obj, pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report NetworkPolicies that close a port to all pods. It is a mistake if they open the Service's instead."""
    with cluster.optional():
        target = target_port(port, pod) or 0
        found = await policies.isolating("ingress", pod, cluster)
        rules = policies.rules_of(found, "ingress")
        if found and not any(policies.allows_port(rule, target, named_ports(pod)) for rule in rules):
            names = listed(policy["metadata"]["name"] for policy in found)
            cause = f"NetworkPolicy {names} lets no other pod connect to port {target} of its pods."
            fix = (
                f"To allow that, add an `ingress` rule for port {target}. "
                "A policy names the pods' port, not the Service's."
            )
            is_mistake = any(policies.allows_port(rule, port["port"], {}) for rule in rules)
            return [Problem("BlockedByPolicy", cause, fix, severity="warning" if is_mistake else "note")]
    return []


async def _wrong_protocol(service: Obj, pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report a Service without a TCP port whose pods listen on TCP, and declare no other protocol."""
    declared = [port for container in containers_of(pod) for port in container.spec.get("ports") or ()]
    if any(port.get("protocol", "TCP") != "TCP" for port in declared):
        return []
    with cluster.optional():
        for port in service["spec"].get("ports") or ():
            target = target_port(port, pod)
            if target in open_ports(await cluster.sockets(pod) or ()):
                cause = (
                    f"Port {port['port']} forwards only {port['protocol']}, while the pods listen on TCP port {target}."
                )
                return [Problem("WrongProtocol", cause, "If clients use TCP, set `protocol: TCP`.", severity="note")]
    return []


def _is_probed(number: int, pod: ObjView) -> bool:
    """Return whether a ready pod's readiness probe shows that the port is open."""
    probes = [container.spec.get("readinessProbe") or {} for container in containers_of(pod)]
    ports = [probe[kind]["port"] for probe in probes for kind in ("httpGet", "tcpSocket", "grpc") if kind in probe]
    return any(named_ports(pod).get(port, port) == number for port in ports)

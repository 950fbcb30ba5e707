"""Services that lead nowhere. One whose pods are not ready is not reported, because the cause is the pods'."""

from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import replace
from difflib import get_close_matches

from windlass import Obj, ObjView
from windlass.apis.resources import ENDPOINTSLICES, PODS
from windlass_apps.diagnosis.checks.containers import containers_of
from windlass_apps.diagnosis.checks.ports import BIND_ALL, Listening, listening_on, open_ports, sockets_line
from windlass_apps.diagnosis.owners import WORKLOADS, pods_of, template_of
from windlass_apps.diagnosis.problem import Problem
from windlass_apps.diagnosis.reader import ClusterReader, Socket
from windlass_apps.diagnosis.related import selects_template
from windlass_apps.diagnosis.wording import command, event_line, labels_text, listed

SELECTION_SECONDS = 5.0
"""The workload may come later in the same manifest."""
ADDRESS_SECONDS = 20.0
LISTEN_SECONDS, SLOW_LISTEN_SECONDS = 15.0, 120.0
"""Without a readiness probe, a pod is an endpoint before it listens. That is a warning after the first, then an error."""
SERVICE_NAME = "kubernetes.io/service-name"


async def examine(service: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield the problems of a Service's selector, target ports and external address."""
    if cluster.age(service) < SELECTION_SECONDS:
        return
    if _lacks_address(service) and cluster.age(service) > ADDRESS_SECONDS:
        yield _without_address(await cluster.warnings(service))
    if not service["spec"].get("selector") or service["spec"].get("type") == "ExternalName":
        return
    namespace = service["metadata"]["namespace"]
    pod_names = (await cluster.once(("endpoints", namespace), lambda: _ready_pods(namespace, cluster))).get(
        service["metadata"]["name"]
    )
    if pod_names:
        pod = await cluster.get(PODS, pod_names[0], namespace)
        for problem in await _port_problems(service, pod, cluster) if pod else ():
            yield problem
    elif not (pods := await pods_of(service, cluster)):
        for problem in await _selects_nothing(service, cluster):
            yield problem
    else:
        for port in service["spec"].get("ports") or ():
            if all(_target(port, pod) is None for pod in pods):
                yield _unknown_port_name(port, pods[0])


async def _ready_pods(namespace: str, cluster: ClusterReader) -> Mapping[str, list[str]]:
    """Return the ready pods of each Service that have all its ports. Slices are much smaller than the pods."""
    names = defaultdict(list)
    async for piece in cluster.scan(ENDPOINTSLICES, namespace):
        for endpoint in piece.get("endpoints") or ():
            target = endpoint.get("targetRef") or {}
            if target.get("kind") == "Pod" and endpoint.get("conditions", {}).get("ready"):
                names[piece["metadata"].get("labels", {}).get(SERVICE_NAME, "")].append(target["name"])
    return names


async def _port_problems(service: Obj, pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Check the ports on one ready pod."""
    problems = []
    running = min(
        cluster.seconds_since(one.state("running").get("startedAt")) for one in containers_of(pod) if not one.is_init
    )
    for port in service["spec"].get("ports") or ():
        target = _target(port, pod)
        if target is None:  # a Service may select pods that each have only some of its named ports
            if all(_target(port, one) is None for one in await pods_of(service, cluster)):
                problems.append(_unknown_port_name(port, pod))
        elif port.get("protocol", "TCP") == "TCP" and running > LISTEN_SECONDS and not _is_probed(target, pod):
            sockets = await cluster.sockets(pod)
            if sockets is not None and (problem := closed_port(port, target, pod, sockets, running)):
                # The ports of a headless Service are often placeholders, since it forwards nothing.
                is_headless = service["spec"].get("clusterIP") == "None"
                problems += [] if is_headless and problem.reason != "ListensOnLocalhost" else [problem]
    return problems


def closed_port(port: ObjView, target: int, pod: ObjView, sockets: Sequence[Socket], running: float) -> Problem | None:
    """Return a problem if connections to a pod's target port are refused. Pure."""
    listening, evidence = listening_on(target, sockets), [sockets_line(pod["metadata"]["name"], sockets)]
    forwards = f"Port {port['port']} is forwarded to port {target} of the pods"
    if listening is Listening.YES:
        return None
    if listening is Listening.ON_LOOPBACK:
        return Problem("ListensOnLocalhost", f"{forwards}, which is open only on localhost.", BIND_ALL, evidence)
    cause = f"{forwards}, where nothing listens."
    if listening is Listening.ON_OTHER_PORTS:
        fix = f"Set the Service's `targetPort` to one that the application listens on: {listed(open_ports(sockets))}."
        return Problem("TargetPortClosed", cause, fix, evidence)
    fix = f"Read {command('logs', pod)}. If the application only starts slowly, give it a `readinessProbe`."
    problem = Problem("TargetPortClosed", cause, fix, evidence)
    return problem if running > SLOW_LISTEN_SECONDS else replace(problem, severity="warning")


def _named_ports(pod: ObjView) -> dict[str, int]:
    ports = [port for container in containers_of(pod) for port in container.spec.get("ports") or ()]
    return {port["name"]: port["containerPort"] for port in ports if port.get("name")}


def _target(port: ObjView, pod: ObjView) -> int | None:
    """Return the pod's port for a port of the Service, or None if the pod has none of that name."""
    target = port.get("targetPort") or port["port"]
    return target if isinstance(target, int) else _named_ports(pod).get(target)


def _is_probed(number: int, pod: ObjView) -> bool:
    """Return whether a ready pod's readiness probe shows that the port is open."""
    probes = [container.spec.get("readinessProbe") or {} for container in containers_of(pod)]
    ports = [probe[kind]["port"] for probe in probes for kind in ("httpGet", "tcpSocket", "grpc") if kind in probe]
    return any(_named_ports(pod).get(port, port) == number for port in ports)


def _unknown_port_name(port: ObjView, pod: ObjView) -> Problem:
    name = port["targetPort"]
    evidence = [f"named ports of pod {pod['metadata']['name']}: {listed(_named_ports(pod)) or 'none'}"]
    fix = f"Set `targetPort` to a number, or add a port with `name: {name}` to the container's `ports`."
    return Problem(
        "UnknownTargetPort", f'The `targetPort` "{name}" is not the name of a port of the pods.', fix, evidence
    )


async def _selects_nothing(service: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report the selector, unless it matches a workload that has no pods at the moment."""
    namespace, selector = service["metadata"]["namespace"], labels_text(service["spec"]["selector"])
    candidates = {}
    for kind, resource in WORKLOADS.items():
        for workload in await cluster.find(resource, namespace) if kind != "ReplicaSet" else ():
            if selects_template(service, workload):
                return []
            labels = template_of(workload).get("metadata", {}).get("labels", {})
            candidates[labels_text(labels)] = f"{kind} {workload['metadata']['name']}"
    nearest = get_close_matches(selector, candidates, n=3, cutoff=0.5)
    evidence = [f"the pods of {candidates[labels]} have the labels {labels}" for labels in nearest]
    cause = f"Its selector {selector} matches no pod in namespace {namespace}."
    fix = "Set `selector` to the labels of the pods, which are under `template.metadata.labels` in their workload."
    return [Problem("SelectsNothing", cause, fix, evidence or ["no workload in the namespace has similar labels"])]


def _lacks_address(service: ObjView) -> bool:
    has_address = service.get("status", {}).get("loadBalancer", {}).get("ingress")
    return service["spec"].get("type") == "LoadBalancer" and not has_address


def _without_address(events: Sequence[Obj]) -> Problem:
    fix = "Free the port or the address that it needs, or use `type: NodePort`."
    evidence = [event_line(event) for event in events[:1]] or ["no load balancer has acted on it"]
    return Problem("NoExternalAddress", "The load balancer has no address.", fix, evidence, severity="warning")

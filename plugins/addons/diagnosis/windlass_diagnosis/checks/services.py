"""Services that lead nowhere. One whose pods are not ready is not reported, because the cause is the pods'."""

import re
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence

from windlass import Obj, ObjView
from windlass.apis.resources import ENDPOINTSLICES, PODS
from windlass.objects import SUFFIX_ALPHABET, annotations_of, from_labels, labels_of
from windlass_diagnosis.checks import backends, contests, firewalls
from windlass_diagnosis.owners import WORKLOADS, pods_of, template_of
from windlass_diagnosis.ports import (
    named_ports,
    target_port,
)
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_diagnosis.wording import event_line, labels_text, listed, similar

SELECTION_SECONDS = 5.0
"""The workload may come later in the same manifest."""
ADDRESS_SECONDS = 20.0
MAX_PODS = 5
CONFLICT_SECONDS = 300.0
"""A node reports a port that is in use once, and does not report when it is free again."""
_GENERATED = re.compile(rf"-(?:[{SUFFIX_ALPHABET}]{{5}}|\d+)$")
"""The end of a pod's name that its controller has added."""
ALL_PORTS = "windlass.dev/all-ports"
HOST_ADDRESS = "windlass.dev/host-address"
UNREADY_FALLBACK = "windlass.dev/unready-fallback"
SERVICE_NAME = "kubernetes.io/service-name"


async def examine(service: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield the problems of a Service's selector, target ports and external address."""
    if ALL_PORTS in annotations_of(service):  # its port is a placeholder
        return
    if _lacks_address(service):
        yield await _explain_missing_address(service, cluster)
    for problem in firewalls.closed_ports(service, cluster):
        yield problem
    if _has_ports_on_nodes(service):
        for problem in await _ports_in_use(service, cluster):
            yield problem
    if service["spec"].get("type") == "ExternalName":
        return
    findings: Sequence[Finding] = []
    if service["spec"].get("selector"):
        pods = await _ready_pods(service, cluster)
        findings = await (_check_ports(service, pods, cluster) if pods else _check_selector(service, cluster))
    elif cluster.age(service) >= ADDRESS_SECONDS:
        findings = await _without_selector(service, cluster)
    for finding in findings:
        yield finding


async def _ready_pods(service: Obj, cluster: ClusterReader) -> list[Obj]:
    """Return a Service's ready pods, one of each controller. They are found in the slices, which are much smaller."""
    namespace = service["metadata"]["namespace"]

    async def read() -> Mapping[str, Mapping[str, str]]:
        pod_names: dict[str, dict[str, str]] = defaultdict(dict)
        async for endpoint_slice in cluster.scan(ENDPOINTSLICES, namespace):
            names = pod_names[labels_of(endpoint_slice).get(SERVICE_NAME, "")]
            for endpoint in endpoint_slice.get("endpoints") or ():
                target = endpoint.get("targetRef") or {}
                if target.get("kind") == "Pod" and endpoint.get("conditions", {}).get("ready"):
                    names.setdefault(_GENERATED.sub("", target["name"]), target["name"])
        return pod_names

    pod_names = await cluster.once(("ready pods", namespace), read)
    names = sorted(pod_names.get(service["metadata"]["name"], {}).values())[:MAX_PODS]
    pods = [await cluster.get(PODS, name, namespace) for name in names]
    return [pod for pod in pods if pod]


async def _check_selector(service: Obj, cluster: ClusterReader) -> list[Finding]:
    """Examine a Service without a ready pod."""
    problems: Sequence[Problem] = []
    if cluster.age(service) >= SELECTION_SECONDS:
        pods = await pods_of(service, cluster)
        problems = _unknown_port_names(service, pods) if pods else await _selects_nothing(service, cluster)
    # Such a Service also names a task, whose pod is never going to be ready again.
    return [*problems] if UNREADY_FALLBACK in annotations_of(service) else [*problems, Pending("no ready pod")]


async def _check_ports(service: Obj, pods: Sequence[Obj], cluster: ClusterReader) -> list[Finding]:
    """Examine a Service that has ready pods."""
    findings = await backends.examine(service, pods, cluster)
    if any(target_port(port, pods[0]) is None for port in service["spec"].get("ports") or ()):
        findings += _unknown_port_names(service, await pods_of(service, cluster))
    return findings


async def _without_selector(service: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report a Service that has neither a selector nor endpoints, beside a Deployment of its name."""
    name = service["metadata"]["name"]
    namespace = service["metadata"]["namespace"]
    with cluster.optional():
        workload = await cluster.get(WORKLOADS["Deployment"], name, namespace)
        if workload and not await cluster.find(ENDPOINTSLICES, namespace, f"{SERVICE_NAME}={name}"):
            labels = labels_text(labels_of(template_of(workload)))
            fix = f"Set `selector` to the labels of Deployment {name}'s pods: {labels}."
            return [Problem("SelectsNothing", "It has no `selector`, and no endpoints.", fix, severity="warning")]
    return []


def _unknown_port_names(service: ObjView, pods: Sequence[ObjView]) -> list[Problem]:
    """Report the named target ports that none of the pods has. A Service may select pods that each have only some."""
    problems = []
    for port in service["spec"].get("ports") or ():
        if pods and all(target_port(port, pod) is None for pod in pods):
            name = port["targetPort"]
            evidence = [f"named ports of pod {pods[0]['metadata']['name']}: {listed(named_ports(pods[0])) or 'none'}"]
            cause = f'The `targetPort` "{name}" is not the name of a port of the pods.'
            fix = f"Set `targetPort` to a number, or add a port with `name: {name}` to the container's `ports`."
            problems.append(Problem("UnknownTargetPort", cause, fix, evidence))
    return problems


async def _selects_nothing(service: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report the selector, unless it matches a workload that has no pods at the moment."""
    namespace = service["metadata"]["namespace"]
    selector = labels_text(service["spec"]["selector"])
    parsed = from_labels(service["spec"]["selector"])
    candidates = {}
    for kind, resource in WORKLOADS.items():
        if kind == "ReplicaSet":
            continue
        for workload in await cluster.find(resource, namespace):
            labels = labels_of(template_of(workload))
            if parsed.matches(labels):
                return []
            candidates[labels_text(labels)] = f"{kind} {workload['metadata']['name']}"
    nearest = similar(selector, candidates, cutoff=0.5)
    evidence = [f"the pods of {candidates[nearest]} have the labels {nearest}"] if nearest else []
    cause = f"Its selector {selector} matches no pod in namespace {namespace}."
    fix = "Set `selector` to the labels of the pods, which are under `template.metadata.labels` in their workload."
    return [Problem("SelectsNothing", cause, fix, evidence or ["no workload in the namespace has similar labels"])]


def _has_ports_on_nodes(service: ObjView) -> bool:
    return HOST_ADDRESS in annotations_of(service) or service["spec"].get("type") in ("LoadBalancer", "NodePort")


async def _ports_in_use(service: Obj, cluster: ClusterReader) -> list[Problem]:
    events = await cluster.warnings(service, "PortInUse", "AddressInUse", "NotServed")
    evidence = [event_line(event) for event in events if cluster.seconds_since(time_of(event)) < CONFLICT_SECONDS]
    cause = "A node has recently failed to serve one of its host ports."
    fix = "Free that port, or choose another one. If the built-in ingress has it, `windlass up --no-ingress` frees it."
    return [Problem("HostPortNotServed", cause, fix, evidence[:3], severity="warning")] if evidence else []


def _lacks_address(service: ObjView) -> bool:
    has_address = service.get("status", {}).get("loadBalancer", {}).get("ingress")
    return service["spec"].get("type") == "LoadBalancer" and not has_address


async def _explain_missing_address(service: Obj, cluster: ClusterReader) -> Finding:
    if contest := await contests.current_event(service, cluster):
        others = [event for event in await cluster.warnings(service) if event.get("reason") != contests.REASON]
        cause = "Windlass has left it to another load balancer controller, which has not given it an address."
        fix = (
            "Give that controller a free address: MetalLB needs an IPAddressPool. To use the built-in load balancer "
            "instead, remove that controller or restrict it to a `loadBalancerClass`."
        )
        evidence = [event_line(event) for event in (*others[:1], contest)]
        return Problem("NoExternalAddress", cause, fix, evidence, severity="warning")
    if cluster.age(service) < ADDRESS_SECONDS:
        return Pending("no external address")
    return _without_address(await cluster.warnings(service))


def _without_address(events: Sequence[Obj]) -> Problem:
    fix = "Free the port or the address that it needs, or use `type: NodePort`."
    evidence = [event_line(event) for event in events[:1]] or ["no load balancer has acted on it"]
    if "no address pool is configured" in evidence[0]:
        fix = "Give MetalLB or your load balancer an address. For the built-in one, set `pools` or `node_addresses`."
    return Problem("NoExternalAddress", "The load balancer has no address.", fix, evidence, severity="warning")

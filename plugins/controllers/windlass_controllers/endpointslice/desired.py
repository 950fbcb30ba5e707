"""Computes a Service's desired endpoints from its pods, grouped by address family and ports. Pure."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.apimachinery.meta import is_ready
from windlass.objects import find_condition, is_being_deleted, validate_qualified_name
from windlass_controllers.pods import phase_of
from windlass_kinds.objects.pods import is_sidecar

FAMILIES = ("IPv4", "IPv6")
ZONE = "topology.kubernetes.io/zone"
TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time"
"""An annotation from which proxies measure how long a change took to reach them."""


class PortSet(NamedTuple):
    """The sorted ports that a slice's endpoints share, each as (name, protocol, number, application protocol)."""

    ports: tuple[tuple[str, str, int | None, str], ...]

    def as_wire(self) -> list[Obj]:
        """Return the ports in the format of an EndpointSlice."""
        result = []
        for name, protocol, number, application in self.ports:
            port: Obj = {"name": name, "protocol": protocol}
            if number is not None:
                port["port"] = number
            if application:
                port["appProtocol"] = application
            result.append(port)
        return result


Desired = Mapping[tuple[str, PortSet], Sequence[Obj]]
"""Endpoints by address family and ports."""
NamedPorts = dict[tuple[str, str], int]
"""Port numbers by name and protocol."""


def families_of(service: ObjView) -> Sequence[str]:
    """Return a Service's address families, which default to IPv4."""
    return tuple((service.get("spec") or {}).get("ipFamilies") or ("IPv4",))


def addresses_of(pod: ObjView, family: str) -> list[str]:
    """Return a pod's addresses of a family."""
    status = pod.get("status") or {}
    found = [entry["ip"] for entry in status.get("podIPs") or ()] or ([status["podIP"]] if status.get("podIP") else [])
    return [ip for ip in found if (":" in ip) == (family == "IPv6")]


def named_ports_of(pod: ObjView) -> NamedPorts:
    """Return the numbers of a pod's named ports. Of two with the same name and protocol, the first counts."""
    spec = pod["spec"]
    sidecars = [c for c in spec.get("initContainers") or () if is_sidecar(c)]
    found: NamedPorts = {}
    for container in (*(spec.get("containers") or ()), *sidecars):
        for port in container.get("ports") or ():
            if port.get("name"):
                found.setdefault((port["name"], port.get("protocol") or "TCP"), int(port["containerPort"]))
    return found


def ports_of(service: ObjView, named: NamedPorts) -> PortSet:
    """Return a pod's ports for a Service. The set is empty for a headless Service without ports."""
    found = []
    for port in (service.get("spec") or {}).get("ports") or ():
        target = port.get("targetPort") or port["port"]
        protocol = port.get("protocol") or "TCP"
        number = target if isinstance(target, int) else named.get((target, protocol))
        if number is not None:
            application = port.get("appProtocol") or ""
            if application and validate_qualified_name(application):  # stored before it was validated
                application = ""
            found.append((port.get("name") or "", protocol, number, application))
    return PortSet(tuple(sorted(found)))


def endpoint_of(service: ObjView, pod: ObjView, addresses: Sequence[str], zone: str) -> Obj:
    """Build one endpoint."""
    spec = pod["spec"]
    metadata = pod["metadata"]
    publish = bool((service.get("spec") or {}).get("publishNotReadyAddresses"))
    terminating = is_being_deleted(pod)
    serving = is_ready(pod)
    endpoint: Obj = {
        "addresses": list(addresses),
        "conditions": {
            "ready": publish or (serving and not terminating),
            "serving": serving,
            "terminating": terminating,
        },
        "targetRef": {
            "kind": "Pod",
            "namespace": metadata["namespace"],
            "name": metadata["name"],
            "uid": metadata["uid"],
        },
    }
    if spec.get("nodeName"):
        endpoint["nodeName"] = spec["nodeName"]
    if zone:
        endpoint["zone"] = zone
    if spec.get("hostname") and spec.get("subdomain") == service["metadata"]["name"]:
        endpoint["hostname"] = spec["hostname"]
    return endpoint


def desired_endpoints(
    service: ObjView, pods: Iterable[ObjView], zones: Mapping[str, str]
) -> dict[tuple[str, PortSet], list[Obj]]:
    """Return the endpoints by (family, ports). `zones` is by node name."""
    found: dict[tuple[str, PortSet], list[Obj]] = {}
    # A Service may have thousands of ports, so they are resolved once for all pods that declare the same ones.
    groups: dict[tuple[str, Hashable], list[Obj]] = {}
    for pod in pods:
        if phase_of(pod) in {"Succeeded", "Failed"}:
            continue
        zone = zones.get(str(pod["spec"].get("nodeName") or ""), "")
        named = named_ports_of(pod)
        for family in families_of(service):
            if addresses := addresses_of(pod, family):
                key = family, tuple(named.items())
                if key not in groups:
                    groups[key] = found.setdefault((family, ports_of(service, named)), [])
                groups[key].append(endpoint_of(service, pod, addresses, zone))
    return found


def trigger_time(service: ObjView, pods: Iterable[ObjView], listed: Mapping[str, bool] | None) -> str:
    """Return the time of the change that a write publishes, or '' if it is unknown, as for a deleted pod.

    `listed` is whether each pod is published as ready so far, by UID. It is None before the first write.
    """
    if listed is None:
        return str(service["metadata"].get("creationTimestamp") or "")
    changed = (
        find_condition(pod["status"].get("conditions"), "Ready") or {}
        for pod in pods
        if phase_of(pod) == "Running" and listed.get(pod["metadata"]["uid"]) != is_ready(pod)
    )
    return min(
        (condition["lastTransitionTime"] for condition in changed if condition.get("lastTransitionTime")), default=""
    )


def with_trigger_time(metadata: ObjView, time: str) -> Obj:
    """Return metadata with this trigger time, or without one if it is ''."""
    annotations = {key: text for key, text in (metadata.get("annotations") or {}).items() if key != TRIGGER_TIME}
    return {**metadata, "annotations": annotations | ({TRIGGER_TIME: time} if time else {})}

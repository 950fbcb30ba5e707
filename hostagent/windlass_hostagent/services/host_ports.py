"""Finds the pods whose `hostPort`s the proxy must forward. Pure."""

from windlass import ObjView
from windlass.apimachinery.meta import is_terminal
from windlass.plugin.interfaces.proxy import POD_PREFIX, ServiceKey
from windlass_hostagent.pod_fields import declared_containers, pod_ips


def pod_key(pod: ObjView) -> ServiceKey:
    """Return the key under which a proxy knows a pod."""
    return pod["metadata"]["namespace"], POD_PREFIX + pod["metadata"]["name"]


def has_host_ports(pod: ObjView) -> bool:
    """Return whether a pod has host ports that need forwarding. On the host network they do not."""
    spec = pod["spec"]
    ports = (port for container in declared_containers(spec) for port in container.get("ports") or ())
    return not spec.get("hostNetwork") and any(port.get("hostPort") for port in ports)


def serves_host_ports(pod: ObjView) -> bool:
    """Return whether a pod's host ports are forwarded: from its first address until it has terminated."""
    return bool(pod_ips(pod)) and not is_terminal(pod) and has_host_ports(pod)

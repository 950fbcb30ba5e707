"""Load balancers on a cluster without pools: a Service gets the Nodes' own addresses, if its ports are free there.

Pure.
"""

from collections.abc import Iterable, Mapping, Sequence

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.objects import canonical_ip
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, balancer_records
from windlass_hostlib.reachability.topology import internal_ips
from windlass_network.loadbalancer.plan import AllocationError, balancer_ips
from windlass_network.loadbalancer.sharing import ports_of

MAX_NODES = 32
"""At most this many Nodes serve one Service, which keeps its status small on a large cluster."""


def assigned_addresses(service: ObjView) -> list[str]:
    """Return the Node addresses that this controller has given to a Service."""
    text = balancer_records(service).get(NODE_ADDRESSES, "")
    return [address for address in text.split(",") if address]


def check_ports(service: ObjView, balancers: Iterable[ObjView], reserved: Mapping[str, str]) -> None:
    """Raise AllocationError unless all of a Service's ports are free. `reserved` maps ports to their users.

    Of the `balancers` that want a port, one that already has an address keeps it; otherwise the oldest gets it.
    """
    owners = dict(reserved)
    others = [other for other in balancers if key_of(other) != key_of(service)]
    for current in sorted([service, *others], key=_priority):
        ports = ports_of(current["spec"])
        taken = next((port for port in ports if port in owners), None)
        if current is service:
            if taken is not None:
                raise AllocationError(
                    f"port {taken} of the Node addresses is used by {owners[taken]}; "
                    "choose another port, or configure an address pool"
                )
            return
        if taken is None:
            owners |= dict.fromkeys(ports, f"Service {key_of(current)}")


def _priority(service: ObjView) -> tuple[bool, str, str]:
    return not balancer_ips(service), service["metadata"].get("creationTimestamp") or "", key_of(service)


def choose_node_addresses(service: ObjView, nodes: Sequence[ObjView]) -> list[str]:
    """Return the addresses of the `nodes` that can serve a Service. Raises AllocationError if there is none."""
    spec = service["spec"]
    families = spec.get("ipFamilies") or ("IPv4",)
    found = [ip for node in nodes for ip in internal_ips(node) if ("IPv6" if ":" in ip else "IPv4") in families]
    requested = canonical_ip(spec.get("loadBalancerIP") or "")
    if requested:
        if requested not in found:
            raise AllocationError(
                f"spec.loadBalancerIP {requested} is not the address of a ready Node, and no pool is configured"
            )
        return [requested]
    if not found:
        local = " and a ready endpoint" if spec.get("externalTrafficPolicy") == "Local" else ""
        raise AllocationError(f"no ready Node has an {' or '.join(families)} address{local}")
    return list(dict.fromkeys(found))[:MAX_NODES]

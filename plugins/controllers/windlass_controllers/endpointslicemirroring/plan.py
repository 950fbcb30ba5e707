"""Converts manually managed Endpoints to EndpointSlices. Pure."""

from windlass import Obj, ObjView
from windlass.objects import annotations_of, labels_of
from windlass_controllers.endpointslice.desired import TRIGGER_TIME, PortSet
from windlass_controllers.endpointslice.plan import MANAGED_BY, SERVICE_NAME, SliceOwner, ports_key

MANAGER = "endpointslicemirroring-controller.k8s.io"
SKIP = "endpointslice.kubernetes.io/skip-mirror"
LEADER = "control-plane.alpha.kubernetes.io/leader"
NOT_COPIED = (TRIGGER_TIME, "kubectl.kubernetes.io/last-applied-configuration")
MAX_ADDRESSES = 1000


def is_mirrored(endpoints: ObjView, service: ObjView | None) -> bool:
    """Return whether Endpoints are mirrored, which requires a Service without a selector."""
    if labels_of(endpoints).get(SKIP) == "true" or LEADER in annotations_of(endpoints):
        return False
    return service is not None and not (service.get("spec") or {}).get("selector")


def mirror_owner(endpoints: ObjView) -> SliceOwner:
    """Return Endpoints as the owner of their slices."""
    metadata = endpoints["metadata"]
    labels = {**labels_of(endpoints), SERVICE_NAME: metadata["name"], MANAGED_BY: MANAGER}
    annotations = {key: text for key, text in annotations_of(endpoints).items() if key not in NOT_COPIED}
    return SliceOwner(endpoints, labels, annotations)


def _endpoint(address: ObjView, *, ready: bool) -> Obj:
    result: Obj = {"addresses": [address["ip"]], "conditions": {"ready": ready}}
    for key in ("hostname", "nodeName", "targetRef"):
        if address.get(key):
            result[key] = address[key]
    return result


def mirrored_endpoints(endpoints: ObjView) -> dict[tuple[str, PortSet], list[Obj]]:
    """Return the endpoints by (family, ports), at most 1,000 per subset."""
    found: dict[tuple[str, PortSet], list[Obj]] = {}
    for subset in endpoints.get("subsets") or ():
        ports = ports_key(subset)
        sides = [(a, True) for a in subset.get("addresses") or ()]
        sides += [(a, False) for a in subset.get("notReadyAddresses") or ()]
        for address, ready in sides[:MAX_ADDRESSES]:
            family = "IPv6" if ":" in address["ip"] else "IPv4"
            found.setdefault((family, ports), []).append(_endpoint(address, ready=ready))
    return found

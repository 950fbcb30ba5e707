"""The addresses that a Service requests and with whom it shares them, by its spec and MetalLB's annotations. Pure."""

from collections.abc import Iterator

from windlass import ObjView
from windlass.objects import annotations_of, canonical_ip

METALLB = ("metallb.io", "metallb.universe.tf")
"""The prefixes of MetalLB's annotations. The first takes precedence."""
ADDRESSES = "loadBalancerIPs"
SHARING_KEY = "allow-shared-ip"
POOL = "address-pool"
WRITTEN_BY_METALLB = "ip-allocated-from-pool"


def ports_of(holder: ObjView, field: str = "port") -> list[str]:
    """Return the ports of a Service's spec or of an EndpointSlice, like `80/TCP`."""
    return [f"{port[field]}/{port.get('protocol') or 'TCP'}" for port in holder.get("ports") or () if port.get(field)]


def _annotation(service: ObjView, name: str) -> tuple[str, str]:
    """Return the full name and the value of one of MetalLB's annotations; the value is '' if it is not set."""
    annotations = annotations_of(service)
    names = [f"{prefix}/{name}" for prefix in METALLB]
    return next(((full, annotations[full]) for full in names if annotations.get(full)), (names[0], ""))


def requested_addresses(service: ObjView) -> dict[str, str]:
    """Return the addresses that a Service requests, each with the field or annotation that names it.

    They may be invalid.
    """
    name, text = _annotation(service, ADDRESSES)
    found = {canonical_ip(part.strip()): name for part in text.split(",") if part.strip()}
    if address := service["spec"].get("loadBalancerIP"):
        found[canonical_ip(address)] = "spec.loadBalancerIP"
    return found


def sharing_key(service: ObjView) -> str:
    """Return the key under which a Service shares its addresses, or ''."""
    return _annotation(service, SHARING_KEY)[1]


def sharing_conflict(address: str, service: ObjView, holder: ObjView) -> str:
    """Return why a Service cannot use an address together with its holder, or '' if it can."""
    pair = service, holder
    is_same_namespace = service["metadata"]["namespace"] == holder["metadata"]["namespace"]
    is_agreed = is_same_namespace and all(address in requested_addresses(sharer) for sharer in pair)
    if sharing_key(service) != sharing_key(holder) or not (sharing_key(service) or is_agreed):
        return f"to share it, give both Services the same value for the annotation {METALLB[0]}/{SHARING_KEY}"
    if common := set(ports_of(service["spec"])).intersection(ports_of(holder["spec"])):
        return f"both Services have port {min(common)}"
    has_same_pods = is_same_namespace and service["spec"].get("selector") == holder["spec"].get("selector")
    if not has_same_pods and any(sharer["spec"].get("externalTrafficPolicy") == "Local" for sharer in pair):
        return "with externalTrafficPolicy Local, both Services need the same selector, because one node announces it"
    return ""


def ignored_annotations(service: ObjView, *, has_pools: bool) -> Iterator[str]:
    """Yield a warning for each of MetalLB's annotations that has no effect."""
    for full in annotations_of(service):
        prefix, _, name = full.partition("/")
        if prefix not in METALLB or name in (SHARING_KEY, WRITTEN_BY_METALLB):
            continue
        if name == POOL:
            yield f"{full} is ignored, because pools have no names: request an address with {prefix}/{ADDRESSES}"
        elif name != ADDRESSES:
            yield f"{full} is ignored, because it is not supported"
        elif not has_pools:
            yield f"{full} is ignored, because [plugins.config.windlass-network-loadbalancer] has no pools"

"""Plans a Service's Endpoints object, the predecessor of EndpointSlices. Pure.

Addresses with the same ports share a subset, as the API server would repack them. More than 1,000 addresses are
truncated, and an annotation records that.
"""

import heapq
from collections.abc import Iterable, Sequence

from windlass import Obj, ObjView
from windlass.objects import annotations_of, labels_of
from windlass_controllers.endpointslice.desired import (
    PortSet,
    desired_endpoints,
    families_of,
    trigger_time,
    with_trigger_time,
)
from windlass_controllers.endpointslice.plan import HEADLESS

MAX_ADDRESSES = 1000
TRUNCATED = "endpoints.kubernetes.io/over-capacity"
MANAGED_BY = "endpoints.kubernetes.io/managed-by"
MANAGER = "endpoint-controller"


def _address(endpoint: ObjView) -> Obj:
    result: Obj = {"ip": endpoint["addresses"][0], "targetRef": endpoint["targetRef"]}
    for key in ("nodeName", "hostname"):
        if key in endpoint:
            result[key] = endpoint[key]
    return result


def _order(address: Obj) -> tuple[str, str]:
    return address["ip"], address["targetRef"]["uid"]


def plan_subsets(service: ObjView, pods: Iterable[ObjView], limit: int = MAX_ADDRESSES) -> tuple[list[Obj], bool]:
    """Return the subsets, and whether addresses were truncated. Terminating pods that are not ready are omitted."""
    by_ports: dict[PortSet, dict[str, list[Obj]]] = {}
    primary = families_of(service)[0]
    desired = desired_endpoints(service, pods, {})
    found = [(ports, e) for (family, ports), endpoints in desired.items() if family == primary for e in endpoints]
    found = [(ports, e) for ports, e in found if e["conditions"]["ready"] or not e["conditions"]["terminating"]]
    first = heapq.nsmallest(limit, found, key=lambda pair: (not pair[1]["conditions"]["ready"], pair[1]["addresses"]))
    for ports, endpoint in first:
        side = "addresses" if endpoint["conditions"]["ready"] else "notReadyAddresses"
        by_ports.setdefault(ports, {}).setdefault(side, []).append(_address(endpoint))
    subsets = []
    for ports in sorted(by_ports):
        subset: Obj = {side: sorted(addresses, key=_order) for side, addresses in by_ports[ports].items()}
        wire = ports.as_wire()
        for port in wire:
            if not port["name"]:
                del port["name"]
        subsets.append({**subset, **({"ports": wire} if wire else {})})
    return subsets, len(found) > limit


def desired_object(service: ObjView, pods: Sequence[ObjView], existing: Obj | None) -> Obj:
    """Return the desired Endpoints object, based on the existing one."""
    subsets, cut = plan_subsets(service, pods)
    metadata = (
        dict(existing["metadata"])
        if existing
        else {
            "name": service["metadata"]["name"],
            "namespace": service["metadata"]["namespace"],
        }
    )
    labels = {**labels_of(service), MANAGED_BY: MANAGER}
    labels.pop(HEADLESS, None)
    if (service.get("spec") or {}).get("clusterIP") == "None":
        labels[HEADLESS] = ""
    metadata["labels"] = labels
    annotations = {k: v for k, v in (metadata.get("annotations") or {}).items() if k != TRUNCATED}
    if cut:
        annotations[TRUNCATED] = "truncated"
    if annotations or "annotations" in metadata:
        metadata["annotations"] = annotations
    wanted = {"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata, "subsets": subsets}
    if not is_same(wanted, existing):
        time = trigger_time(service, pods, None if existing is None else _readiness(existing))
        wanted["metadata"] = with_trigger_time(metadata, time)
    return wanted


def _readiness(endpoints: Obj) -> dict[str, bool]:
    """Return whether each listed pod is among the ready addresses, by UID."""
    return {
        (address.get("targetRef") or {}).get("uid", ""): side == "addresses"
        for subset in endpoints.get("subsets") or ()
        for side in ("addresses", "notReadyAddresses")
        for address in subset.get(side) or ()
    }


def is_same(new: ObjView, old: ObjView | None) -> bool:
    """Return whether no write is needed."""
    if old is None:
        return False
    return (
        (new.get("subsets") or []) == (old.get("subsets") or [])
        and new["metadata"].get("labels") == old["metadata"].get("labels")
        and annotations_of(new) == annotations_of(old)
    )

"""Topology hints, which tell each node's proxy the endpoints to prefer. Pure.

With `trafficDistribution`, a ready endpoint is hinted for its own zone, and with `PreferSameNode` also for its node.
The annotation `topology-mode: Auto` takes precedence. It divides the endpoints among the zones in proportion to their
CPUs.
"""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from windlass import Obj, ObjView
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.objects import annotations_of, cpu_millis, is_condition_true, labels_of
from windlass_controllers.endpointslice.desired import ZONE, Desired

MODE_ANNOTATIONS = ("service.kubernetes.io/topology-aware-hints", "service.kubernetes.io/topology-mode")
CONTROL_PLANE_LABELS = frozenset({CONTROL_PLANE_LABEL, "node-role.kubernetes.io/master"})
MAX_LOAD = 1.2
"""No hints are set if an endpoint would get more than this multiple of an even share, as in Kubernetes."""


def is_automatic(service: ObjView) -> bool:
    """Return whether a Service has the topology mode Auto."""
    annotations = annotations_of(service)
    return next((annotations[name] for name in MODE_ANNOTATIONS if name in annotations), "") in ("Auto", "auto")


def zone_of(node: ObjView) -> str:
    """Return a Node's zone, or '' if it has none."""
    return str(labels_of(node).get(ZONE, ""))


def weight_of(node: ObjView) -> tuple[str, int] | None:
    """Return a Node's zone and allocatable millicores, or None if its traffic is not counted."""
    status = node.get("status") or {}
    labels = labels_of(node)
    if not CONTROL_PLANE_LABELS.isdisjoint(labels) or not is_condition_true(status.get("conditions"), "Ready"):
        return None
    return zone_of(node), cpu_millis((status.get("allocatable") or {}).get("cpu", "0"))


def add_hints(service: ObjView, desired: Desired, nodes: Sequence[Obj]) -> str:
    """Set the hints of the desired endpoints.

    Return why the mode Auto sets none, or ''. Only that mode reads `nodes`.
    """
    distribution = (service.get("spec") or {}).get("trafficDistribution")
    if not distribution and not is_automatic(service):
        return ""
    ready: dict[str, list[Obj]] = {}
    for (family, _), endpoints in desired.items():
        ready.setdefault(family, []).extend(endpoint for endpoint in endpoints if endpoint["conditions"]["ready"])
    if is_automatic(service):
        shares = _zone_shares(nodes)
        return max((_divide(endpoints, shares) for endpoints in ready.values()), default="")
    for endpoint in (endpoint for endpoints in ready.values() for endpoint in endpoints):
        hints = {"forZones": endpoint.get("zone")}
        if distribution == "PreferSameNode":
            hints["forNodes"] = endpoint.get("nodeName")
        if any(hints.values()):
            endpoint["hints"] = {key: [{"name": name}] for key, name in hints.items() if name}
    return ""


def _zone_shares(nodes: Iterable[Obj]) -> dict[str, float]:
    """Return each zone's share of the CPUs. It is empty if a node lacks a zone or CPUs."""
    millicores: Counter[str] = Counter()
    for zone, amount in filter(None, map(weight_of, nodes)):
        if not zone or not amount:
            return {}
        millicores[zone] += amount
    return {zone: amount / millicores.total() for zone, amount in sorted(millicores.items())}


def _divide(endpoints: Sequence[Obj], shares: Mapping[str, float]) -> str:
    """Hint each endpoint for one zone, preferably its own. Return why that is not possible, or ''."""
    if len(shares) <= 1 or not all("zone" in zones for zones in endpoints):
        return f"every node needs the label {ZONE}, and ready worker nodes must be in at least two zones"
    needed = {zone: math.ceil(share * len(endpoints) / MAX_LOAD) for zone, share in shares.items()}
    if sum(needed.values()) > len(endpoints):
        return f"{len(endpoints)} ready endpoints are too few to spread the load over {len(shares)} zones"
    members: dict[str, list[Obj]] = {zone: [] for zone in shares}
    for endpoint in sorted(endpoints, key=lambda endpoint: endpoint["addresses"]):
        members.setdefault(endpoint["zone"], []).append(endpoint)
    for zone, count in needed.items():
        while len(members[zone]) < count:
            donor = max(members, key=lambda other: len(members[other]) - needed.get(other, 0))
            members[zone].append(members[donor].pop())
    for zone, hinted in members.items():
        for endpoint in hinted:
            endpoint["hints"] = {"forZones": [{"name": zone}]}
    return ""

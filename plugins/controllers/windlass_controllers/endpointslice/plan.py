"""Plans the fewest writes that bring EndpointSlices to their desired state. Pure.

Endpoints stay in their slice. New endpoints fill slices that are written anyway, then those with free space, then new
ones. Empty slices are reused or deleted, except that a Service with a selector keeps one as a placeholder.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj, ObjView
from windlass.objects import labels_of, new_controller_ref
from windlass_controllers.endpointslice.desired import Desired, PortSet
from windlass_controllers.ownership import is_owned_by

MAX_ENDPOINTS = 100  # kube-controller-manager's default
SERVICE_NAME = "kubernetes.io/service-name"
MANAGED_BY = "endpointslice.kubernetes.io/managed-by"
HEADLESS = "service.kubernetes.io/headless"
MANAGER = "endpointslice-controller.k8s.io"


@dataclass(slots=True)
class SlicePlan:
    """The slices to write. New slices have a `generateName`."""

    create: list[Obj] = field(default_factory=list)
    update: list[Obj] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)


def identity(endpoint: ObjView) -> str:
    """Return an endpoint's identity: its pod, or else its addresses."""
    reference = endpoint.get("targetRef") or {}
    return str(reference.get("uid") or ",".join(endpoint["addresses"]))


def ports_key(obj: ObjView) -> PortSet:
    """Return a slice's ports in a comparable form."""
    return PortSet(
        tuple(
            sorted(
                (p.get("name") or "", p.get("protocol") or "TCP", p.get("port"), p.get("appProtocol") or "")
                for p in obj.get("ports") or ()
            )
        )
    )


@dataclass(frozen=True, slots=True)
class SliceOwner:
    """The owner of the planned slices.

    They are deleted with `obj`, and have `labels`, and `annotations` unless it is None.
    """

    obj: ObjView
    labels: Mapping[str, str]
    annotations: Mapping[str, str] | None = None

    def marked(self, metadata: ObjView) -> Obj:
        """Return a slice's metadata with the owner's labels and annotations."""
        marked = {**metadata, "labels": dict(self.labels)}
        if self.annotations:
            marked["annotations"] = dict(self.annotations)
        elif self.annotations is not None:
            marked.pop("annotations", None)
        return marked

    def new_slice(self, family: str, ports: PortSet, endpoints: Sequence[Obj]) -> Obj:
        """Build a slice."""
        name = self.obj["metadata"]["name"]
        namespace = self.obj["metadata"].get("namespace") or name  # the owner may be the Namespace
        place = {"generateName": f"{name}-", "namespace": namespace}
        return {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": self.marked(place) | {"ownerReferences": [new_controller_ref(self.obj)]},
            "addressType": family,
            "endpoints": list(endpoints),
            "ports": ports.as_wire(),
        }


def service_owner(service: ObjView) -> SliceOwner:
    """Return a Service as the owner of its slices, which get its labels and the ownership labels."""
    labels = {k: v for k, v in labels_of(service).items() if k != HEADLESS}
    labels |= {SERVICE_NAME: service["metadata"]["name"], MANAGED_BY: MANAGER}
    if (service.get("spec") or {}).get("clusterIP") == "None":
        labels[HEADLESS] = ""
    return SliceOwner(service, labels)


def plan_slices(owner: SliceOwner, desired: Desired, existing: Sequence[Obj], families: Sequence[str]) -> SlicePlan:
    """Return the writes. `existing` are the slices that this controller created for the owner.

    Each address family in `families` has at least one slice, which may be empty.
    """
    plan = SlicePlan()
    groups: dict[tuple[str, PortSet], list[Obj]] = {}
    for endpoint_slice in existing:
        groups.setdefault((endpoint_slice["addressType"], ports_key(endpoint_slice)), []).append(endpoint_slice)
    for key in sorted({*groups, *desired}, key=str):
        _plan_group(owner, key, list(desired.get(key, ())), groups.get(key, []), plan)
    for family in families:
        _keep_placeholder(
            owner,
            family,
            [endpoint_slice for endpoint_slice in existing if endpoint_slice["addressType"] == family],
            plan,
        )
    _reuse_obsolete(owner, plan)
    return plan


def _reuse_obsolete(owner: SliceOwner, plan: SlicePlan) -> None:
    """Turn a create and a delete into one update, so that no client sees both slices."""
    # The garbage collector is about to delete the slices of an earlier owner with the same name.
    obsolete = [endpoint_slice for endpoint_slice in plan.delete if is_owned_by(endpoint_slice, owner.obj)]
    for old in obsolete:
        new = next(
            (endpoint_slice for endpoint_slice in plan.create if endpoint_slice["addressType"] == old["addressType"]),
            None,
        )
        if new is not None:
            plan.create.remove(new)
            plan.delete.remove(old)
            plan.update.append({**new, "metadata": owner.marked(old["metadata"])})


def _plan_group(
    owner: SliceOwner, key: tuple[str, PortSet], wanted: list[Obj], slices: list[Obj], plan: SlicePlan
) -> None:
    unplaced = {identity(e): e for e in wanted}
    kept: list[tuple[Obj, list[Obj], bool]] = []
    for current in sorted(slices, key=lambda s: str(s["metadata"].get("name"))):
        before = current.get("endpoints") or []
        now = []
        for endpoint in before:
            desired = unplaced.pop(identity(endpoint), None)
            if desired is not None:
                now.append(desired)
        kept.append((current, now, now != before or current["metadata"] != owner.marked(current["metadata"])))
    left = list(unplaced.values())
    for _, now, written in sorted(kept, key=lambda k: (not k[2], -len(k[1]))):
        if left and (written or len(left) <= MAX_ENDPOINTS - len(now)):
            taken = left[: MAX_ENDPOINTS - len(now)]
            left = left[MAX_ENDPOINTS - len(now) :]
            now.extend(taken)
    for current, now, written in kept:
        if not now:
            plan.delete.append(current)
        elif written or now != (current.get("endpoints") or []):
            metadata = owner.marked(current["metadata"])
            plan.update.append({**current, "metadata": metadata, "endpoints": now, "ports": key[1].as_wire()})
    for start in range(0, len(left), MAX_ENDPOINTS):
        plan.create.append(owner.new_slice(key[0], key[1], left[start : start + MAX_ENDPOINTS]))


def _keep_placeholder(owner: SliceOwner, family: str, existing: Sequence[Obj], plan: SlicePlan) -> None:
    """Leave one empty slice of a family that would otherwise have none."""
    remaining = [endpoint_slice for endpoint_slice in existing if endpoint_slice not in plan.delete]
    if remaining or any(endpoint_slice["addressType"] == family for endpoint_slice in plan.create):
        return
    if not existing:
        plan.create.append(owner.new_slice(family, PortSet(()), []))
        return
    kept = min(existing, key=lambda s: str(s["metadata"].get("name")))
    plan.delete.remove(kept)
    metadata = owner.marked(kept["metadata"])
    if kept.get("endpoints") or kept.get("ports") or kept["metadata"] != metadata:
        plan.update.append({**kept, "metadata": metadata, "endpoints": [], "ports": []})

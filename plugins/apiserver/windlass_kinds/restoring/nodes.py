"""Keeps the cluster's present machines. Only what an administrator has set on a Node goes back."""

from copy import deepcopy

from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import LEASES, NODES
from windlass.plugin.interfaces.restore import Restore

LEASE_NAMESPACES = (NODE_LEASE_NAMESPACE, "kube-system", "kube-public")
OWN_DOMAINS = (".kubernetes.io", ".windlass.dev")
"""Labels, annotations and taints in them have a machine's keys, role and health."""


def keep(restore: Restore) -> None:
    """Keep newer Nodes, and leave deleted ones out. A Node that came back would make its certificates valid again."""
    present = restore.present
    if present is None:
        restore.access += [f"node {restore.name_of(node)}" for node in restore.objects.of(NODES)]
        return
    newer = []
    for current in present.of(NODES):
        node = deepcopy(current)
        former = restore.backup.counterpart(NODES, node)
        if former is None:
            newer.append(restore.name_of(node))
        elif former["metadata"]["uid"] == node["metadata"]["uid"]:
            _revert_settings(node, former)
        restore.objects.put(NODES, node)
    restore.note("keep nodes that have joined", newer)
    deleted = restore.keep_revoked(NODES, lambda node: present.counterpart(NODES, node) is None)
    restore.note("keep nodes deleted (see --allow-revoked-access)", deleted)
    taken = {node.get("spec", {}).get("podCIDR") for node in present.of(NODES)}
    for node in restore.objects.of(NODES):
        if present.counterpart(NODES, node) is None:
            restore.access.append(f"node {restore.name_of(node)}")
            if node.get("spec", {}).get("podCIDR", "") in taken:
                node["spec"].pop("podCIDR", None)
                node["spec"].pop("podCIDRs", None)


def forget_machines(restore: Restore) -> None:
    """Remove the Nodes, and the Leases of their processes."""
    restore.note("forget the nodes", restore.remove_all(NODES))
    restore.remove_all(LEASES, lambda lease: lease["metadata"]["namespace"] in LEASE_NAMESPACES)


def _revert_settings(node: Obj, former: ObjView) -> None:
    metadata = node["metadata"]
    for field in ("labels", "annotations"):
        values = {key: value for key, value in metadata.pop(field, {}).items() if _is_own(key)}
        values |= {key: value for key, value in former["metadata"].get(field, {}).items() if not _is_own(key)}
        if values:
            metadata[field] = values
    spec = node.setdefault("spec", {})
    former_spec = former.get("spec", {})
    taints = [taint for taint in spec.pop("taints", ()) if _is_own(taint["key"])]
    taints += [taint for taint in former_spec.get("taints", ()) if not _is_own(taint["key"])]
    if taints:
        spec["taints"] = taints
    spec.pop("unschedulable", None)
    if former_spec.get("unschedulable"):
        spec["unschedulable"] = True


def _is_own(key: str) -> bool:
    return f".{key.partition('/')[0]}".endswith(OWN_DOMAINS)

"""Reads the Nodes of pools, and describes those that do not exist yet. Pure."""

from collections.abc import Iterable

from windlass import Obj, ObjView
from windlass.objects import int_value, is_extended, is_ready, labels_of
from windlass.plugin.interfaces.cluster_view import Taint, Toleration
from windlass_kinds.objects.volumes import PROVISIONER_NODE
from windlass_pools.names import POOL_LABEL

HOSTNAME = "kubernetes.io/hostname"
CORDON = "node.kubernetes.io/unschedulable"
USUAL_LABELS = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", "windlass.dev/unpack-volumes": "true"}
"""Every agent sets these. The values apply while the cluster has no node to copy them from."""
USUAL_RESOURCES = {"pods": "110", "ephemeral-storage": "10Gi"}


def is_cordoned(node: ObjView | None) -> bool:
    """Return whether a Node exists and takes no new pods."""
    return node is not None and bool((node.get("spec") or {}).get("unschedulable"))


def has_joined(node: ObjView | None) -> bool:
    """Return whether a Node's agent has reported, after which its machine needs no token."""
    return node is not None and bool(((node.get("status") or {}).get("nodeInfo") or {}).get("kubeletVersion"))


def unfinished_start(node: ObjView | None, spec: ObjView) -> str:
    """Return what a new machine still lacks, or ''.

    Devices appear and start-up taints go some time after a Node is ready. Until then the pods still wait, and must
    not get a second machine.
    """
    if node is None:
        return "it has not joined"
    if not is_ready(node):
        return "its Node is not ready"
    if POOL_LABEL not in labels_of(node):
        return "its Node could not be given the pool's labels"
    allocatable = node["status"].get("allocatable") or {}
    for resource, amount in spec["resources"].items():
        if is_extended(resource) and int_value(amount) and not int_value(allocatable.get(resource, "0")):
            return f"its Node has no {resource}"
    declared = {CORDON, *(taint["key"] for taint in spec.get("taints") or ())}
    for taint in barring_taints(node):
        if taint["key"] not in declared:
            return f"its Node has the taint {taint['key']}"
    return ""


def barring_taints(node: ObjView) -> list[Obj]:
    """Return the taints that a pod must tolerate to be scheduled on a Node."""
    return [taint for taint in _taints(node) if taint["effect"] != "PreferNoSchedule"]


def is_tolerated(taint: ObjView, pod: ObjView) -> bool:
    """Return whether a pod tolerates a taint."""
    parsed = Taint(key=taint["key"], value=taint.get("value", ""), effect=taint["effect"])
    for given in pod["spec"].get("tolerations") or ():
        toleration = Toleration(*(given.get(name, "") for name in Toleration._fields))
        if toleration.tolerates(parsed):
            return True
    return False


def taint_text(taint: ObjView) -> str:
    """Return a taint as `windlass taint` takes it."""
    value = f"={taint['value']}" if taint.get("value") else ""
    return f"{taint['key']}{value}:{taint['effect']}"


def pool_patch(node: ObjView, pool: ObjView) -> Obj:
    """Return the merge patch that gives a Node its pool's labels and taints. It fails if the Node has changed."""
    wanted = pool["spec"].get("taints") or []
    replaced = {(taint["key"], taint["effect"]) for taint in wanted}
    others = [taint for taint in _taints(node) if (taint["key"], taint["effect"]) not in replaced]
    metadata = {"resourceVersion": node["metadata"]["resourceVersion"], "labels": _pool_labels(pool)}
    return {"metadata": metadata, "spec": {"taints": [*others, *wanted]}}


def sample_for(pool: ObjView, nodes: Iterable[ObjView]) -> ObjView | None:
    """Return the Node that a pool's next one will resemble most: one of its own, or else any ready one."""
    name = pool["metadata"]["name"]
    return max(filter(is_ready, nodes), key=lambda node: labels_of(node).get(POOL_LABEL) == name, default=None)


def expected_node(name: str, pool: ObjView, sample: ObjView | None) -> Obj:
    """Return the Node that a new machine will have. What agents report by themselves is taken from `sample`."""
    known = labels_of(sample) if sample else {}
    labels = {key: known.get(key, value) for key, value in USUAL_LABELS.items()}
    labels |= {key: value for key, value in known.items() if value == PROVISIONER_NODE}
    labels |= {**_pool_labels(pool), HOSTNAME: name}
    labels |= {f"beta.kubernetes.io/{key}": labels[f"kubernetes.io/{key}"] for key in ("os", "arch")}
    reported = sample["status"] if sample else {}
    status = {key: reported[key] for key in ("nodeInfo", "declaredFeatures") if key in reported}
    status["allocatable"] = USUAL_RESOURCES | pool["spec"]["resources"]
    spec = {"taints": pool["spec"].get("taints") or []}
    return {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status}


def _pool_labels(pool: ObjView) -> dict[str, str]:
    return {**(pool["spec"].get("labels") or {}), POOL_LABEL: pool["metadata"]["name"]}


def _taints(node: ObjView) -> list[Obj]:
    return list((node.get("spec") or {}).get("taints") or ())

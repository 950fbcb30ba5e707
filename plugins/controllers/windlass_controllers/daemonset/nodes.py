"""Decides which nodes need a DaemonSet's pod, and pins each pod to its node. Pure."""

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_controllers.pods import pod_from_template
from windlass_controllers.revisions import HASH_LABEL
from windlass_controllers.taints import is_tolerated
from windlass_kinds.objects.pods import matches_node

TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"
GENERATION_LABEL = "pod-template-generation"
NODE_NAME = "metadata.name"
NO_EXECUTE_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
NO_SCHEDULE_TAINTS = (
    "node.kubernetes.io/disk-pressure",
    "node.kubernetes.io/memory-pressure",
    "node.kubernetes.io/pid-pressure",
    "node.kubernetes.io/unschedulable",
)
NO_NETWORK = "node.kubernetes.io/network-unavailable"


def daemon_tolerations(spec: ObjView) -> list[Obj]:
    """Return the pod's tolerations plus those that keep every daemon pod on unhealthy or cordoned nodes."""
    wanted = [{"key": key, "operator": "Exists", "effect": "NoExecute"} for key in NO_EXECUTE_TAINTS]
    wanted += [{"key": key, "operator": "Exists", "effect": "NoSchedule"} for key in NO_SCHEDULE_TAINTS]
    if spec.get("hostNetwork"):
        wanted.append({"key": NO_NETWORK, "operator": "Exists", "effect": "NoSchedule"})
    own = list(spec.get("tolerations") or ())
    return own + [t for t in wanted if t not in own]


def node_eligibility(spec: ObjView, node: ObjView) -> tuple[bool, bool]:
    """Return whether a pod should be scheduled on a node, and whether an existing one may keep running."""
    if spec.get("nodeName") and spec["nodeName"] != node["metadata"]["name"]:
        return False, False
    if not matches_node(spec, node):
        return False, False
    tolerations = daemon_tolerations(spec)
    taints = [
        taint
        for taint in (node.get("spec") or {}).get("taints") or ()
        if taint.get("effect") in {"NoSchedule", "NoExecute"} and not any(is_tolerated(taint, t) for t in tolerations)
    ]
    return not taints, all(taint["effect"] != "NoExecute" for taint in taints)


def node_of(pod: ObjView) -> str:
    """Return the node that a pod is bound to, or that its affinity targets."""
    spec = pod["spec"]
    if spec.get("nodeName"):
        return str(spec["nodeName"])
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    terms = (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ()
    for term in terms:
        for field in term.get("matchFields") or ():
            if field.get("key") == NODE_NAME and field.get("operator") == "In" and len(field.get("values") or ()) == 1:
                return str(field["values"][0])
    return ""


def _pinned_affinity(affinity: ObjView | None, node_name: str) -> Obj:
    """Return an affinity for exactly one node, which already satisfies the template's node terms."""
    field = {"key": NODE_NAME, "operator": "In", "values": [node_name]}
    required = {"nodeSelectorTerms": [{"matchFields": [field]}]}
    result = dict(affinity or {})
    node_affinity = {**(result.get("nodeAffinity") or {}), "requiredDuringSchedulingIgnoredDuringExecution": required}
    return {**result, "nodeAffinity": node_affinity}


def new_pod(daemon_set: ObjView, node_name: str, revision_hash: str, suffix: str) -> Obj:
    """Build a pod for a node. The scheduler binds it, so it stays pending if the node lacks capacity."""
    template = daemon_set["spec"]["template"]
    # With the dash and the five-character suffix, the name fits in a 63-character DNS label.
    prefix = f"{daemon_set['metadata']['name'][:57]}-"
    spec = template.get("spec") or {}
    overrides = {"affinity": _pinned_affinity(spec.get("affinity"), node_name), "tolerations": daemon_tolerations(spec)}
    labels = {HASH_LABEL: revision_hash}
    if generation := annotations_of(daemon_set).get(TEMPLATE_GENERATION):
        labels[GENERATION_LABEL] = generation
    return pod_from_template(daemon_set, template, prefix + suffix, prefix, labels, **overrides)

"""Decides between a directory that only one node has and a new one. The API server imports this module. Pure.

While that node takes no pods, the next attempt gets a new claim, and may run on any other node. If the node returns
before the scheduler has found one, the pod is replaced by one with the earlier claim.
"""

import copy

from windlass import Obj, ObjView
from windlass.objects import annotations_of, is_ready
from windlass.plugin.interfaces.cluster_view import Taint, Toleration
from windlass_run import names


def only_node_of(claim: ObjView, volume: ObjView | None) -> str:
    """Return the only node that can mount a claim's volume, or ''."""
    name = annotations_of(claim).get(names.SELECTED_NODE, "")
    affinity = (volume["spec"].get("nodeAffinity") if volume else None) or {}
    terms = (affinity.get("required") or {}).get("nodeSelectorTerms") or ()
    rules = [rule for term in terms for key in ("matchExpressions", "matchFields") for rule in term.get(key) or ()]
    return name if any(rule.get("values") == [name] for rule in rules) else ""


def is_available(node: ObjView | None, pod: ObjView) -> bool:
    """Return whether a node exists, is ready, and is neither cordoned nor tainted against a pod."""
    if not node or not is_ready(node):
        return False
    spec = node.get("spec") or {}
    if spec.get("unschedulable"):
        return False
    taints = [Taint(taint["key"], taint.get("value", ""), taint["effect"]) for taint in spec.get("taints") or ()]
    return all(taint.effect == "PreferNoSchedule" or _tolerates(pod, taint) for taint in taints)


def _tolerates(pod: ObjView, taint: Taint) -> bool:
    for entry in pod["spec"].get("tolerations") or ():
        toleration = Toleration(*(entry.get(key, "") for key in Toleration._fields))
        if toleration.tolerates(taint):
            return True
    return False


def use_new_claim(volume: Obj, earlier: ObjView, run: str) -> None:
    """Make a pod's volume a new claim like an earlier one."""
    if volume.pop("persistentVolumeClaim", None):
        spec = {key: copy.deepcopy(earlier["spec"][key]) for key in ("accessModes", "resources", "volumeMode")}
        volume["ephemeral"] = {"volumeClaimTemplate": {"metadata": {"labels": {names.LABEL: run}}, "spec": spec}}


def avoid_node(pod: Obj, name: str) -> None:
    """Keep a pod from starting afresh on the node that has its earlier directory."""
    affinity = pod["spec"].setdefault("affinity", {}).setdefault("nodeAffinity", {})
    required = affinity.setdefault("requiredDuringSchedulingIgnoredDuringExecution", {})
    rule = {"key": "metadata.name", "operator": "NotIn", "values": [name]}
    for term in required.setdefault("nodeSelectorTerms", [{}]):
        if rule not in term.setdefault("matchFields", []):
            term["matchFields"].append(rule)


def abandoned_node(pod: ObjView) -> str:
    """Return the node with the earlier directory of a pod that gets a new one, or ''."""
    volumes = pod["spec"].get("volumes") or ()
    is_new = any(volume["name"] == names.VOLUME and "ephemeral" in volume for volume in volumes)
    return annotations_of(pod).get(names.HOME_NODE, "") if is_new else ""

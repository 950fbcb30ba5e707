"""The objects that a move creates. Their names follow from its UID, so that creating one twice is harmless. Pure."""

import hashlib
import json
from collections import Counter
from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import annotations_of, from_label_selector, is_being_deleted, labels_of, new_controller_ref
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.docker_volumes import moving_in, request_of
from windlass_backups.moves.groups import Inventory
from windlass_backups.moves.model import new_class_of, volumes_of
from windlass_backups.names import BACKUPS, GROUP, MOVED_FROM, TEMPORARY, own_selector
from windlass_backups.storage_classes import access_modes_in
from windlass_kinds.objects.pods import CPU, pod_requests
from windlass_kinds.objects.volumes import (
    BETA_CLASS,
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    HANDS_OVER,
    MADE_BY_NODE,
    PROVISIONED_BY,
    PROVISIONER_NODE,
    SELECTED_NODE,
    STORAGE_PROVISIONER,
    storage_class_of,
)

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
SCHEDULING_FIELDS = ("nodeSelector", "tolerations", "priorityClassName", "schedulerName", "topologySpreadConstraints")
MAX_PREFIX_LENGTH = 200
WHOLE_CLUSTER = "kubernetes.io/os"
"""The topology with which a Compose service that writes excludes a second pod of its own."""
OF_OLD_CLASS = (BETA_CLASS, "volume.beta.kubernetes.io/storage-provisioner")


def placement_name(move: ObjView) -> str:
    """Return the name of the pod that finds the target."""
    return f"move-{move['metadata']['uid'][:8]}"


def required_node(move: ObjView, source: str) -> str:
    """Return the target that the spec implies, or '' if the scheduler chooses."""
    if move["spec"].get("nodeName"):
        return str(move["spec"]["nodeName"])
    return source if move["spec"].get("backupName") else ""


def name_for(move: ObjView, claim_name: str, role: str) -> str:
    """Return the name of an object that the move needs for one claim."""
    digest = hashlib.sha256(f"{move['metadata']['uid']}/{claim_name}".encode()).hexdigest()[:8]
    return f"{claim_name[:MAX_PREFIX_LENGTH].rstrip('.-')}-move-{digest}-{role}"


def _temporary(move: ObjView, name: str) -> Obj:
    owners = [new_controller_ref(move)]
    return {
        "name": name,
        "namespace": move["metadata"]["namespace"],
        "labels": {TEMPORARY: "true"},
        "ownerReferences": owners,
    }


def backup(move: ObjView, claim_name: str, name: str) -> Obj:
    """Return a VolumeBackup. It outlives the move."""
    metadata = {"name": name, "namespace": move["metadata"]["namespace"]}
    return {
        "apiVersion": BACKUPS.api_version,
        "kind": "VolumeBackup",
        "metadata": metadata,
        "spec": {"claimName": claim_name},
    }


def restore(move: ObjView, entry: ObjView) -> Obj:
    """Return the VolumeRestore that fills the temporary claim. Both have the same name."""
    name = name_for(move, entry["claimName"], "new")
    spec = {"claimName": name, "backupName": entry["backupName"]}
    return {
        "apiVersion": BACKUPS.api_version,
        "kind": "VolumeRestore",
        "metadata": _temporary(move, name),
        "spec": spec,
    }


def space_check(move: ObjView, claim_name: str) -> Obj:
    """Return the VolumeRestore that checks whether the first backup fits into the temporary claim."""
    task = restore(move, {"claimName": claim_name, "backupName": name_for(move, claim_name, "first")})
    task["metadata"]["name"] = name_for(move, claim_name, "check")
    task["spec"]["checkOnly"] = True
    return task


def in_class(claim: Obj, storage_class: ObjView) -> Obj:
    """Return a claim as it would be in another StorageClass."""
    annotations = {key: value for key, value in annotations_of(claim).items() if key not in OF_OLD_CLASS}
    annotations[STORAGE_PROVISIONER] = storage_class["provisioner"]
    spec = {key: value for key, value in claim["spec"].items() if key not in ("selector", "volumeAttributesClassName")}
    spec["storageClassName"] = storage_class["metadata"]["name"]
    spec["accessModes"] = access_modes_in(storage_class, spec["accessModes"])
    return {**claim, "metadata": {**claim["metadata"], "annotations": annotations}, "spec": spec}


def temporary_claim(move: ObjView, claim: ObjView) -> Obj:
    """Return the claim that gets an empty volume on the target."""
    metadata = _temporary(move, name_for(move, claim["metadata"]["name"], "new"))
    metadata["annotations"] = {SELECTED_NODE: move["status"]["node"], HANDS_OVER: "true"}
    spec = {
        key: value for key, value in claim["spec"].items() if key not in ("volumeName", "dataSource", "dataSourceRef")
    }
    spec["storageClassName"] = storage_class_of(claim)
    spec["selector"] = own_selector(claim) or None
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def new_claim(claim: ObjView, volume_name: str, node: str) -> Obj:
    """Return a claim's replacement. Its managed fields are kept, so that a later server-side apply has no conflict."""
    kept = ("name", "namespace", "labels", "ownerReferences", "finalizers", "managedFields")
    metadata = {key: value for key, value in claim["metadata"].items() if key in kept}
    annotations = {**annotations_of(claim), SELECTED_NODE: node, MOVED_FROM: claim["spec"]["volumeName"]}
    annotations |= moving_in(request_of(claim))
    metadata["annotations"] = {
        key: value for key, value in annotations.items() if key not in (BIND_COMPLETED, BOUND_BY_CONTROLLER)
    }
    spec = {**claim["spec"], "volumeName": volume_name}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def placement_pod(move: ObjView, inventory: Inventory) -> Obj:
    """Return a holder pod without volumes that fits only where the claims' pods do.

    It lacks their labels, which would make it a member of their Services and PodDisruptionBudgets.
    """
    claims = [entry["claimName"] for entry in volumes_of(move)]
    present = inventory.pods_of(claims)
    pods = [pod for pod in present if not is_being_deleted(pod)]
    if not pods:
        pods = [*present, *inventory.templates_of(claims)][:1]
    model = pods[0] if pods else {"metadata": {}, "spec": {}}
    metadata = _temporary(move, placement_name(move))
    spec = holder_pod_spec("")
    del spec["volumes"], spec["containers"][0]["volumeMounts"]
    spec["containers"][0] |= _needs(pods)
    spec |= {field: model["spec"][field] for field in SCHEDULING_FIELDS if field in model["spec"]}
    spec["nodeSelector"] = {
        key: value for pod in pods for key, value in (pod["spec"].get("nodeSelector") or {}).items()
    }
    for entry in volumes_of(move):
        provisioner = _node_provisioner(move, entry, inventory)
        if provisioner:
            spec["nodeSelector"][provisioner] = PROVISIONER_NODE
    affinity = model["spec"].get("affinity") or {}
    spec["affinity"] = {**affinity, "nodeAffinity": _node_affinity(move, affinity.get("nodeAffinity") or {})}
    _avoid_siblings(model, metadata, spec["affinity"])
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _node_provisioner(move: ObjView, entry: ObjView, inventory: Inventory) -> str:
    """Return the provisioner that the target must have, or '' if the new volume's is no plugin of the nodes."""
    class_name = new_class_of(move, entry["claimName"])
    if class_name:
        provisioner: str = inventory.classes[class_name]["provisioner"]
        return provisioner if any(provisioner in labels_of(node) for node in inventory.nodes.values()) else ""
    annotations = annotations_of(inventory.volumes[entry["oldVolume"]])
    return annotations.get(PROVISIONED_BY, "") if MADE_BY_NODE in annotations else ""


def _needs(pods: Sequence[Obj]) -> Obj:
    """Return the resources of all the pods and the host ports of the first, as fields of one container."""
    total: Counter[str] = Counter()
    for pod in pods:
        total.update(pod_requests(pod["spec"]))
    amounts = {name: f"{amount}m" if name == CPU else str(amount) for name, amount in total.items()}
    ports = [
        port for pod in pods[:1] for container in pod["spec"]["containers"] for port in container.get("ports") or ()
    ]
    host_ports = [{**port, "name": ""} for port in ports if port.get("hostPort")]
    return {"resources": {"requests": amounts, "limits": amounts}, "ports": host_ports}


def _node_affinity(move: ObjView, own: ObjView) -> Obj:
    """Limit a pod's node affinity to the requested node, or else to other nodes than the old one."""
    source = move["status"].get("sourceNode", "")
    target = required_node(move, source)
    if not target and not source:
        return dict(own)
    limit = {"key": "metadata.name", "operator": "In" if target else "NotIn", "values": [target or source]}
    terms = (own.get(REQUIRED) or {}).get("nodeSelectorTerms") or [{}]
    limited = [{**term, "matchFields": [*(term.get("matchFields") or ()), limit]} for term in terms]
    return {**own, REQUIRED: {"nodeSelectorTerms": limited}}


def _avoid_siblings(model: ObjView, metadata: Obj, affinity: Obj) -> None:
    """Keep apart the placement pods of replicas that repel each other, when several move at once."""
    rules = affinity.get("podAntiAffinity") or {}
    terms = list(rules.get(REQUIRED) or ())
    for term in rules.get(REQUIRED) or ():
        if term.get("labelSelector") and from_label_selector(term["labelSelector"]).matches(labels_of(model)):
            if term["topologyKey"] == WHOLE_CLUSTER:
                terms.remove(term)  # the pod that is to be moved would keep the placement pod from every node
                continue
            digest = hashlib.sha256(json.dumps(term["labelSelector"], sort_keys=True).encode()).hexdigest()
            label = {f"{GROUP}/avoids-{digest[:16]}": "true"}
            metadata["labels"] |= label
            terms.append({"topologyKey": term["topologyKey"], "labelSelector": {"matchLabels": label}})
    if rules.get(REQUIRED):
        affinity["podAntiAffinity"] = {**rules, REQUIRED: terms}

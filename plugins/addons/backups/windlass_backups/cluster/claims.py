"""Points the claims in a cluster's backup at their last good backups. Pure."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from datetime import datetime

from windlass import Obj, ObjView
from windlass.apis.resources import NAMESPACES, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, STORAGECLASSES
from windlass.objects import annotations_of, int_value, is_being_deleted
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.builtin_objects import is_short_lived
from windlass_backups.cluster.consumers import used_claims
from windlass_backups.docker_volumes import moving_in, request_of
from windlass_backups.last_good import LastGood, last_good
from windlass_backups.moves.model import OLD_COPY, locked_claims
from windlass_backups.names import (
    BACKUPS,
    GROUP,
    MOVES,
    REPOSITORIES,
    RESTORE_NOW,
    Phase,
    exclude_free_volumes,
    phase_of,
)
from windlass_backups.storage_classes import is_local_class
from windlass_backups.wording import describe_unsent
from windlass_kinds.objects.volumes import (
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    MADE_BY_NODE,
    PROVISIONED_BY,
    SELECTED_NODE,
    claim_ref,
    fits_node,
    is_remote,
    node_terms,
    requested,
    storage_class_of,
    unsent_writes,
)

LOST = f"{GROUP}/lost-with"
"""Annotation of a volume whose data is in no backup: its node.

The volume's node affinity requires the same key as a label. No node has that, so no pod can use the volume.
"""
SHARED = "(in use by the original)"
"""The value of `LOST` for a volume that a drill must not touch."""
RESTORED = f"{GROUP}/restored-from"
"""Annotation of a claim that the restore of the cluster fills: the backup's point in time."""
LOST_WRITES = f"{GROUP}/lost-writes"
"""Annotation of a claim that keeps its remote volume: the unsent files that a lost node had for it."""
BINDING_ANNOTATIONS = (BIND_COMPLETED, BOUND_BY_CONTROLLER, SELECTED_NODE)
Key = tuple[str, str]
"""The namespace and the name of a claim."""


class Loss(str):
    """A warning that data does not come back, which the restored cluster does not show. It fails the restore."""

    __slots__ = ()


def replace_volumes(
    objects: StoredObjects, stored: Iterable[Obj], now: datetime, drill_classes: Collection[str] = ()
) -> list[str]:
    """Replace the volumes that were on a node, and return warnings. `stored` are the backups in the repository.

    A remote volume is kept, because its data is newer than any backup. The exceptions are the volumes of the classes
    `drill_classes`, which a drill has made local.

    Call it while the backup still has its Nodes and pods.
    """
    chosen, warnings = _last_good_backups(objects, stored, now)
    latest = {key: choice.backup for key, choice in chosen.items()}
    nodes = objects.of(NODES)
    used = used_claims(objects)
    _add_missing_claims(objects, latest)
    replaced = set()
    for claim in objects.of(PERSISTENTVOLUMECLAIMS):
        key = (claim["metadata"]["namespace"], claim["metadata"]["name"])
        volume = objects.get(PERSISTENTVOLUMES, claim["spec"].get("volumeName", ""))
        backup = latest.get(key)
        if volume is None:
            # The node that was chosen for this pending claim is lost.
            annotations = claim["metadata"].get("annotations", {})
            annotations.pop(SELECTED_NODE, None)
        if _is_disposable(claim):
            objects.remove(PERSISTENTVOLUMECLAIMS, claim)
        elif volume is not None and not is_on_node(volume, nodes) and _is_kept(objects, claim, backup, drill_classes):
            warnings.append(f"claim {'/'.join(key)} keeps its volume, which was not on a node")
            warnings += _keep_volume(objects, claim, backup)
            continue
        elif backup is not None and (claim["spec"].get("volumeName") or _is_newer(backup, objects)):
            warnings += _warn_of_newer_data(objects, claim, backup)
            _restore_from(objects, claim, backup, is_used=key in used)
            warnings += _concerns("/".join(key), chosen[key])
        elif volume is not None:
            continue  # its volume is marked as lost
        replaced.add(claim["metadata"]["uid"])
    return warnings + _update_volumes(objects, replaced, drill_classes)


def _concerns(name: str, chosen: LastGood) -> Iterator[str]:
    if chosen.objection:
        advice = "To get the earlier data, run `windlass volumes restore` with --backup and --overwrite"
        yield Loss(f"claim {name}: {chosen.objection}. {advice}")
    for warning in chosen.warnings:
        yield f"claim {name}: {warning}"


def _update_volumes(objects: StoredObjects, replaced: Collection[str], drill_classes: Collection[str]) -> list[str]:
    """Edit the volumes, and return warnings. `replaced` has the UIDs of the claims that no longer use theirs."""
    nodes = objects.of(NODES)
    kept = {claim["metadata"]["uid"] for claim in objects.of(PERSISTENTVOLUMECLAIMS)}.difference(replaced)
    warnings = []
    for volume in filter(claim_ref, objects.of(PERSISTENTVOLUMES)):
        uid = claim_ref(volume).get("uid")
        is_local = is_on_node(volume, nodes)
        if uid in replaced and (is_local or storage_class_of(volume) in drill_classes):
            objects.remove(PERSISTENTVOLUMES, volume)
        elif is_local:
            mark_lost(volume, nodes)
        elif uid not in kept and PROVISIONED_BY in annotations_of(volume):
            warnings.append(_set_aside(objects, volume))
    return warnings


def _set_aside(objects: StoredObjects, volume: Obj) -> str:
    """Keep a remote volume that has no claim. A move or a restore may have given it one after the cluster's backup."""
    name = volume["metadata"]["name"]
    volume["metadata"]["annotations"][OLD_COPY] = ""
    volume["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
    volume["spec"]["claimRef"]["uid"] = objects.new_identity()["uid"]  # so that no claim binds to it
    volume["status"] = {"phase": "Released"}
    claim = "{namespace}/{name}".format_map(claim_ref(volume))
    return f"volume {name} of claim {claim} is not used, and its data stays. Check that before you discard it"


def _keep_volume(objects: StoredObjects, claim: Obj, backup: Obj | None) -> list[str]:
    """Prepare the check of a claim's remote volume, and return warnings."""
    if backup is not None:  # the check needs it before the manager has listed the repository
        objects.put(BACKUPS, {**backup, "metadata": {**objects.new_identity(), **backup["metadata"]}})
    claim["metadata"].get("annotations", {}).pop(LOST_WRITES, None)
    unsent = describe_unsent(claim["metadata"]["name"], unsent_writes(claim))
    if not unsent:
        return []
    claim["metadata"].setdefault("annotations", {})[LOST_WRITES] = unsent
    # Only a node withdraws its report, and those nodes are lost. It would fail every later backup.
    conditions = claim["status"]["conditions"]
    claim["status"]["conditions"] = [
        condition for condition in conditions if not unsent_writes({"status": {"conditions": [condition]}})
    ]
    return [f"in namespace {claim['metadata']['namespace']}, {unsent}"]


def _is_kept(objects: StoredObjects, claim: ObjView, backup: ObjView | None, drill_classes: Collection[str]) -> bool:
    """Return whether a claim keeps its remote volume. A later backup may show that it was given another one."""
    if backup is None:
        return True
    volume = objects.get(PERSISTENTVOLUMES, claim["spec"]["volumeName"]) or {}
    if PROVISIONED_BY not in annotations_of(volume):
        return True  # nothing would provide another
    is_outdated = _is_newer(backup, objects) and backup["status"]["claim"]["uid"] != claim["metadata"]["uid"]
    return not is_outdated and storage_class_of(claim) not in drill_classes


def _warn_of_newer_data(objects: StoredObjects, claim: ObjView, backup: ObjView) -> Iterator[str]:
    """Name a remote volume that the cluster's backup does not know, and that may have outlasted the cluster."""
    class_name = backup["status"]["claim"].get("storageClassName", "")
    storage_class = objects.get(STORAGECLASSES, class_name)
    name = backup["status"].get("volumeName", "")
    if not storage_class or is_local_class(storage_class) or not _is_newer(backup, objects):
        return
    if name and objects.get(PERSISTENTVOLUMES, name) is None:
        subject = "claim {namespace}/{name}".format_map(claim["metadata"])
        yield f"{subject} is restored from its backup. The storage of class {class_name} may have newer data in {name}"


def _last_good_backups(
    objects: StoredObjects, stored: Iterable[Obj], now: datetime
) -> tuple[dict[Key, LastGood], list[str]]:
    """Return the last good backup of each claim, in any repository. A backup belongs to the UID of its namespace."""
    namespaces = {found["metadata"]["uid"]: found["metadata"]["name"] for found in objects.of(NAMESPACES)}
    candidates = list(stored)
    listed = {backup["status"]["repository"] for backup in candidates}
    others = {repository["metadata"]["name"] for repository in objects.of(REPOSITORIES)} - listed
    good = [backup for backup in objects.of(BACKUPS) if phase_of(backup) == Phase.SUCCEEDED]
    candidates += [backup for backup in good if backup["status"]["repository"] in others]
    by_claim: defaultdict[Key, list[Obj]] = defaultdict(list)
    warnings: set[str] = set()
    for backup in reversed(candidates):  # of two in the same second, the first is chosen
        metadata = backup["metadata"]
        claim_name = backup["spec"]["claimName"]
        if namespaces.get(backup["status"]["namespaceUID"]) == metadata["namespace"]:
            by_claim[metadata["namespace"], claim_name].append(backup)
        elif _is_newer(backup, objects):
            subject = f"claim {metadata['namespace']}/{claim_name}"
            warnings.add(Loss(f"{subject} is not restored: its namespace is newer than the backup"))
    choices = {
        (namespace, name): last_good(backups, objects.get(PERSISTENTVOLUMECLAIMS, name, namespace), now)
        for (namespace, name), backups in by_claim.items()
    }
    return {key: choice for key, choice in choices.items() if choice}, sorted(warnings)


def _is_newer(backup: ObjView, objects: StoredObjects) -> bool:
    """Return whether a backup was taken after the cluster's.

    One that the cluster's backup lists as Succeeded is older, even if a wrong clock has dated it later.
    """
    known = objects.get(BACKUPS, backup["metadata"]["name"], backup["metadata"]["namespace"]) or {}
    return phase_of(known) != Phase.SUCCEEDED and backup["status"]["pointInTime"] >= objects.made


def _is_disposable(claim: ObjView) -> bool:
    return is_short_lived(claim) or is_being_deleted(claim)


def is_on_node(volume: ObjView, nodes: list[Obj]) -> bool:
    """Return whether a volume's data was on one machine, and not on a storage server."""
    if {"local", "hostPath"} & volume["spec"].keys():
        return True
    if MADE_BY_NODE in annotations_of(volume):
        return LOST in annotations_of(volume) or not is_remote(volume)
    expressions = (match for term in node_terms(volume) or () for match in term.get("matchExpressions") or ())
    values = {value for expression in expressions for value in expression.get("values") or ()}
    return any(node["metadata"]["name"] in values for node in nodes)


def _add_missing_claims(objects: StoredObjects, latest: dict[Key, Obj]) -> None:
    """Add the claims that were created after the cluster's backup, or that a move was replacing.

    A StatefulSet would create them empty.
    """
    moving = {(move["metadata"]["namespace"], name) for move in objects.of(MOVES) for name in locked_claims([move])}
    for (namespace, name), backup in latest.items():
        claim = objects.get(PERSISTENTVOLUMECLAIMS, name, namespace)
        is_missing = claim is None or is_being_deleted(claim)
        if is_missing and ((namespace, name) in moving or _is_newer(backup, objects)):
            former = backup["status"]["claim"]
            metadata = {
                "name": name,
                "namespace": namespace,
                "labels": former.get("labels", {}),
                **objects.new_identity(),
            }
            spec = {
                "accessModes": former.get("accessModes", ["ReadWriteOnce"]),
                "resources": {"requests": {"storage": former.get("storage", "1Gi")}},
                "storageClassName": former.get("storageClassName", ""),
                "volumeMode": former.get("volumeMode", "Filesystem"),
                "volumeName": backup["status"].get("volumeName", name),
            }
            claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}
            objects.put(PERSISTENTVOLUMECLAIMS, claim)


def _restore_from(objects: StoredObjects, claim: Obj, backup: Obj, *, is_used: bool) -> None:
    """Unbind a claim, and make a backup its data source. `is_used` is whether a pod mounts the claim."""
    objects.put(BACKUPS, {**backup, "metadata": {**objects.new_identity(), **backup["metadata"]}})
    annotations = {key: value for key, value in annotations_of(claim).items() if key not in BINDING_ANNOTATIONS}
    annotations[RESTORED] = backup["status"]["pointInTime"]
    annotations |= moving_in(request_of(claim) or backup["status"]["claim"].get("dockerVolume", ""))
    annotations.pop(RESTORE_NOW, None)
    if not is_used:  # otherwise its pod chooses the node
        annotations[RESTORE_NOW] = "true"
    claim["metadata"]["annotations"] = annotations
    spec = claim["spec"]
    spec.pop("volumeName", None)
    exclude_free_volumes(spec)
    source = {
        "apiGroup": GROUP,
        "kind": "VolumeBackup",
        "name": backup["metadata"]["name"],
    }
    spec["dataSource"] = source
    spec["dataSourceRef"] = source
    capacity = backup["status"]["claim"].get("storage", "0")
    if int_value(capacity) > requested(claim):
        spec["resources"]["requests"]["storage"] = capacity
    claim["status"] = {"phase": "Pending"}


def mark_lost(volume: Obj, nodes: list[Obj]) -> None:
    """Keep a volume from all nodes. One with the name of the old one may have an empty directory at its path."""
    annotations = volume["metadata"].setdefault("annotations", {})
    fitting = (node["metadata"]["name"] for node in nodes if fits_node(volume, node))
    annotations.setdefault(LOST, next(fitting, annotations.get(MADE_BY_NODE, "")))
    term = {"matchExpressions": [{"key": LOST, "operator": "Exists"}]}
    volume["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}

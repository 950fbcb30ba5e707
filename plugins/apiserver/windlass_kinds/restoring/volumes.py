"""Keeps claims on their current data.

A backup of the store has no files. Claims and volumes only describe where the files are, so an earlier description
would give an application an outdated copy, or make a provisioner delete the current one.
"""

from copy import deepcopy

import orjson

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import IS_DEFAULT_CLASS
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import NAMESPACES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, SECRETS, STORAGECLASSES
from windlass.objects import get_controller_of, is_being_deleted
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_kinds.core.v1.volumes.access_modes import storage_class_of
from windlass_kinds.core.v1.volumes.annotations import GRANTED_TO, PROVISIONED_BY
from windlass_kinds.restoring.pods import start_again
from windlass_kinds.rules.claimed_volumes import claims_of
from windlass_kinds.rules.remote_volumes import secret_of_class
from windlass_kinds.rules.volume_matching import claim_ref

POLICY = "persistentVolumeReclaimPolicy"
SEE = "(see --allow-old-volumes)"


def keep(restore: Restore) -> None:
    """Leave the claims and the volumes as they are now, and bring deleted claims back."""
    present = restore.present
    if present is None:
        if not restore.node_name:  # otherwise the volumes are restored too
            bound = map(restore.name_of, filter(_volume_name, restore.objects.of(PERSISTENTVOLUMECLAIMS)))
            restore.note("return claims to the backup's volumes, even if they got others since", sorted(bound))
        return
    restore.keep_existing(PERSISTENTVOLUMES)
    if restore.allows_old_volumes:
        _return_to_old_volumes(restore, present)
    else:
        _keep_claims(restore, present)
    _settle_deleted_volumes(restore, present)
    _keep_classes(restore, present)


def forget_machines(restore: Restore) -> None:
    """Release the remote volumes that a lost node was allowed to write to."""
    for volume in restore.objects.of(PERSISTENTVOLUMES):
        volume["metadata"].get("annotations", {}).pop(GRANTED_TO, None)


def keep_namespace(restore: Restore, present: StoredObjects, name: str) -> None:
    """Keep a namespace for the data in it, if the backup lacks it or would go on deleting it."""
    namespace = present.get(NAMESPACES, name)
    former = restore.objects.get(NAMESPACES, name)
    if namespace and (former is None or is_being_deleted(former)):
        restore.objects.put(NAMESPACES, deepcopy(namespace))


def _volume_name(claim: ObjView) -> str:
    return str(claim["spec"].get("volumeName", ""))


def _keep_claims(restore: Restore, present: StoredObjects) -> None:
    by_claim: dict[str, list[Obj]] = {}
    for volume in filter(claim_ref, restore.objects.of(PERSISTENTVOLUMES)):
        if present.counterpart(PERSISTENTVOLUMES, volume):
            by_claim.setdefault(restore.name_of({"metadata": claim_ref(volume)}), []).append(volume)
    kept = set()
    newer = []
    for current in present.of(PERSISTENTVOLUMECLAIMS):
        name = restore.name_of(current)
        former = restore.backup.counterpart(PERSISTENTVOLUMECLAIMS, current)
        if not _has_data(current, by_claim.get(name, [])) or (former is None and _is_expiring(current)):
            continue
        _keep_claim(restore, present, current, former)
        kept.add(name)
        if former is None:
            newer.append(name)
    _drop_vanishing_owners(restore, present, kept)
    rebound = []
    for former in filter(_volume_name, restore.backup.of(PERSISTENTVOLUMECLAIMS)):
        name = restore.name_of(former)
        claim = restore.objects.counterpart(PERSISTENTVOLUMECLAIMS, former) or former
        if name not in kept:
            _bring_back(restore, claim, by_claim.get(name, []))
        if _volume_name(claim) != _volume_name(former):
            rebound.append(name)
    _replace_pods(restore, set(rebound))
    restore.note(f"keep claims on their current volumes {SEE}", sorted(rebound))
    restore.note(f"keep newer claims with their data {SEE}", sorted(newer))


def _has_data(claim: ObjView, volumes: list[Obj]) -> bool:
    """Return whether a claim has a volume, or is about to get one with data."""
    is_reserved = any(claim_ref(volume).get("uid") == claim["metadata"]["uid"] for volume in volumes)
    return bool(_volume_name(claim) or claim["spec"].get("dataSourceRef")) or is_reserved


def _is_expiring(claim: ObjView) -> bool:
    """Return whether a claim is being deleted, or ends with its pod. Its volume is reclaimed as usual."""
    owners = claim["metadata"].get("ownerReferences") or ()
    is_ephemeral = len(owners) == 1 and (get_controller_of(claim) or {}).get("kind") == "Pod"
    return is_being_deleted(claim) or is_ephemeral


def _keep_claim(restore: Restore, present: StoredObjects, current: Obj, former: Obj | None) -> None:
    claim = deepcopy(current)
    metadata = claim["metadata"]
    _cancel_deletion(claim)
    # The garbage collector would delete a claim whose owner is newer than the backup.
    metadata.pop("ownerReferences", None)
    for key in ("ownerReferences", "labels"):
        if former and key in former["metadata"]:
            metadata[key] = deepcopy(former["metadata"][key])
    keep_namespace(restore, present, metadata["namespace"])
    restore.objects.put(PERSISTENTVOLUMECLAIMS, claim)
    volume = restore.objects.get(PERSISTENTVOLUMES, _volume_name(claim))
    if volume:
        _cancel_deletion(volume)


def _drop_vanishing_owners(restore: Restore, present: StoredObjects, kept: set[str]) -> None:
    """Keep a deletion that was under way at the time of the backup from reaching a claim that has outlived it."""
    claims = []
    for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS):
        current = present.counterpart(PERSISTENTVOLUMECLAIMS, claim) or claim
        owners = claim["metadata"].get("ownerReferences")
        if restore.name_of(claim) in kept and owners and owners != current["metadata"].get("ownerReferences"):
            claims.append(claim)
    if not claims:
        return
    objects = map(orjson.loads, restore.objects.encoded().values())
    lasting = {obj["metadata"].get("uid") for obj in objects if not is_being_deleted(obj)}
    for claim in claims:
        owners = [owner for owner in claim["metadata"].pop("ownerReferences") if owner["uid"] in lasting]
        if owners:
            claim["metadata"]["ownerReferences"] = owners


def _cancel_deletion(obj: Obj) -> None:
    obj["metadata"].pop("deletionTimestamp", None)
    obj["metadata"].pop("deletionGracePeriodSeconds", None)


def _bring_back(restore: Restore, claim: Obj, released: list[Obj]) -> None:
    """Give a deleted claim the last volume that it had, of those that still exist."""
    newer = [volume for volume in released if restore.backup.counterpart(PERSISTENTVOLUMES, volume) is None]
    own = restore.objects.get(PERSISTENTVOLUMES, _volume_name(claim))
    volume = max(newer, key=lambda candidate: candidate["metadata"].get("creationTimestamp", ""), default=own)
    if volume is None:
        return
    name = restore.name_of(claim)
    holder = restore.name_of({"metadata": claim_ref(volume)}) if claim_ref(volume) else name
    if holder != name:
        restore.warnings.append(f"claim {name} comes back without its volume, which now belongs to {holder} {SEE}")
        return
    if newer:
        claim["spec"]["volumeName"] = volume["metadata"]["name"]
        claim["spec"]["storageClassName"] = storage_class_of(volume)
    elif volume in released:
        restore.notes.append(f"return the deleted claim {name} to the volume that it had at the time of the backup")
    _bind(volume, claim)


def _bind(volume: Obj, claim: ObjView) -> None:
    reference = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
    if claim_ref(volume).get("uid") != reference["uid"]:
        volume["spec"]["claimRef"] = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **reference}
    volume.setdefault("status", {})["phase"] = "Bound"
    _cancel_deletion(volume)


def _replace_pods(restore: Restore, rebound: set[str]) -> None:
    """Replace the backup's pods that were placed for another volume, which may be on another node."""
    if not rebound:
        return

    def is_affected(pod: ObjView) -> bool:
        return any(f"{pod['metadata']['namespace']}/{name}" in rebound for name, _ in claims_of(pod))

    def workload_of(pod: ObjView) -> str:
        return str((get_controller_of(pod) or {}).get("uid") or restore.name_of(pod))

    pods = list(filter(is_affected, restore.objects.of(PODS)))
    workloads = set(map(workload_of, pods))
    for pod in pods:
        start_again(restore, pod)
    # Their successors keep running. A new pod could start while one of them still writes.
    restore.keep_existing(PODS, lambda pod: is_affected(pod) and workload_of(pod) in workloads)


def _return_to_old_volumes(restore: Restore, present: StoredObjects) -> None:
    """Bind the backup's claims to their volumes. The volumes that lose their claims keep their data."""
    detached = []
    for current in filter(_volume_name, present.of(PERSISTENTVOLUMECLAIMS)):
        claim = restore.objects.counterpart(PERSISTENTVOLUMECLAIMS, current)
        volume = restore.objects.get(PERSISTENTVOLUMES, _volume_name(current))
        if volume and (claim is None or claim["metadata"]["uid"] != current["metadata"]["uid"]):
            volume["spec"][POLICY] = "Retain"
            detached.append(f"{restore.name_of(current)} from {_volume_name(current)}")
    for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS):
        volume = restore.objects.get(PERSISTENTVOLUMES, _volume_name(claim))
        if volume:
            _bind(volume, claim)
    restore.note("detach claims from their current volumes, which are retained", sorted(detached))


def _settle_deleted_volumes(restore: Restore, present: StoredObjects) -> None:
    """Leave out the volumes that a provisioner has deleted, unless a claim comes back with them."""
    claims = {_volume_name(claim): claim for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS)}
    for volume in restore.objects.of(PERSISTENTVOLUMES):
        if PROVISIONED_BY not in annotations_of(volume) or present.counterpart(PERSISTENTVOLUMES, volume):
            continue
        claim = claims.get(volume["metadata"]["name"])
        if claim:
            restore.warnings.append(
                f"the volume of claim {restore.name_of(claim)} was deleted, and this backup has none of its files; "
                "see `windlass volumes restore`"
            )
        elif volume["spec"].get(POLICY) != "Retain":
            restore.objects.remove(PERSISTENTVOLUMES, volume)


def _keep_classes(restore: Restore, present: StoredObjects) -> None:
    """Keep what is needed to reach the volumes. A storage server accepts only its current credentials."""
    used = set(map(storage_class_of, restore.objects.of(PERSISTENTVOLUMES)))
    kept = []
    for current in present.of(STORAGECLASSES):
        name = current["metadata"]["name"]
        former = restore.objects.get(STORAGECLASSES, name) or {"metadata": {}}
        is_same = all(former.get(key) == current.get(key) for key in ("provisioner", "parameters"))
        if not is_same and name not in used:
            continue
        if not is_same:
            storage_class = deepcopy(current)
            annotations = storage_class["metadata"].setdefault("annotations", {})
            annotations[IS_DEFAULT_CLASS] = annotations_of(former).get(IS_DEFAULT_CLASS, "false")
            restore.objects.put(STORAGECLASSES, storage_class)
            kept.append(name)
        namespace, secret_name = secret_of_class(current)
        secret = present.get(SECRETS, secret_name, namespace)
        if secret and secret != restore.objects.counterpart(SECRETS, secret):
            keep_namespace(restore, present, namespace)
            restore.objects.put(SECRETS, deepcopy(secret))
            kept.append(name)
    restore.note("keep StorageClasses with their present settings and credentials", sorted(set(kept)))

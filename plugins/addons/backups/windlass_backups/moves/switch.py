"""Plans the last phase of a move, which replaces the claims. It can fail only before the first is deleted. Pure."""

import json

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.objects import annotations_of, is_being_deleted
from windlass_backups import names
from windlass_backups.moves.model import LEFT_UNSENT, OLD_COPY, MovePhase, is_gated, volumes_of
from windlass_backups.moves.objects import name_for
from windlass_backups.moves.steps import MoveFailedError, Plan, View, Write, finalizers_of, with_finalizers
from windlass_backups.moves.unsent import check_uploaded
from windlass_backups.wording import describe_unsent
from windlass_kinds.objects.volumes import claim_ref, is_bound, unsent_writes

CLAIM_PROTECTION = "kubernetes.io/pvc-protection"


def plan_switch(view: View) -> Plan:
    """Return the next writes. Raises MoveFailedError."""
    entries = volumes_of(view.move)
    found = [_old_claim(view, entry) for entry in entries]
    old_claims = [claim for claim in found if claim]
    is_untouched = len(old_claims) == len(entries) and not any(map(is_being_deleted, old_claims))
    if is_untouched:
        check_uploaded(view)
    for plan in (_reserve_new(view, may_fail=is_untouched), _retain_old(view)):
        if plan:
            return plan
    return _delete_claims(view, old_claims) if old_claims else _create_claims(view)


def _old_claim(view: View, entry: Obj) -> Obj | None:
    claim = view.inventory.claims.get(entry["claimName"])
    return claim if claim and claim["metadata"]["uid"] == entry["claimUID"] else None


def _reserve_new(view: View, *, may_fail: bool) -> Plan:
    """Take each new volume from its temporary claim, and reserve it for the name of the real one."""
    writes = []
    for entry in volumes_of(view.move):
        volume = view.inventory.volumes.get(entry["newVolume"])
        is_intact = volume and not is_being_deleted(volume) and volume["status"].get("phase") in ("Bound", "Available")
        if volume is None or not is_intact:
            if may_fail:
                raise MoveFailedError("VolumeDeleted", f"the new volume {entry['newVolume']} or its claim was deleted")
        elif claim_ref(volume).get("name") != entry["claimName"]:
            reference = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": entry["claimName"]}
            reference["namespace"] = view.move["metadata"]["namespace"]
            writes.append(
                Write("update", PERSISTENTVOLUMES, {**volume, "spec": {**volume["spec"], "claimRef": reference}})
            )
    return writes


def _retain_old(view: View) -> Plan:
    """Keep the old volumes. Each still names the UID of its old claim, so no other claim can get it."""
    writes = []
    for entry in volumes_of(view.move):
        volume = view.inventory.volumes.get(entry["oldVolume"])
        if volume is None:
            continue
        annotations = {**annotations_of(volume), OLD_COPY: view.move["status"].get("sourceNode", "")}
        unsent = describe_unsent(entry["claimName"], unsent_writes(_old_claim(view, entry) or {}))
        if unsent:
            annotations[LEFT_UNSENT] = unsent
        is_marked = annotations.keys() == annotations_of(volume).keys()
        if not is_marked or volume["spec"]["persistentVolumeReclaimPolicy"] != "Retain":
            metadata = {**volume["metadata"], "annotations": annotations}
            spec = {**volume["spec"], "persistentVolumeReclaimPolicy": "Retain"}
            writes.append(Write("update", PERSISTENTVOLUMES, {**volume, "metadata": metadata, "spec": spec}))
    return writes


def _delete_claims(view: View, claims: list[Obj]) -> Plan:
    # Cancel unfinished backups. A lost node that returns would finish them, and its outdated data would become the
    # last good backup.
    running = [
        backup
        for backup in view.backups.values()
        if backup["spec"]["claimName"] in view.claim_names and names.phase_of(backup) not in names.FINISHED
    ]
    writes = [Write("delete", names.BACKUPS, backup) for backup in running if not is_being_deleted(backup)]
    deletions = [Write("delete", PERSISTENTVOLUMECLAIMS, claim) for claim in claims if not is_being_deleted(claim)]
    if deletions:
        return writes + deletions
    # No further pod is scheduled with a terminating claim.
    pods = [pod for pod in view.inventory.pods_of(view.claim_names) if not is_gated(pod)]
    if pods:
        return view.stop(pods)
    # Completed pods, holders and snapshots on a lost node would keep the claim forever. Its data is retained anyway.
    for claim in claims:
        finalizers = finalizers_of(claim)
        if CLAIM_PROTECTION in finalizers:
            finalizers.remove(CLAIM_PROTECTION)
            writes.append(with_finalizers(PERSISTENTVOLUMECLAIMS, claim, finalizers))
    remaining = ", ".join(finalizers_of(claims[0]))
    return writes or view.wait(
        "Finalizers", f"claim {claims[0]['metadata']['name']} waits for the finalizers {remaining}"
    )


def _create_claims(view: View) -> Plan:
    for entry in volumes_of(view.move):
        name = entry["claimName"]
        temporary = view.inventory.claims.get(name_for(view.move, name, "new"))
        if temporary and not is_being_deleted(temporary):  # it counts against the quota
            return [Write("delete", PERSISTENTVOLUMECLAIMS, temporary)]
        claim = view.inventory.claims.get(name)
        if entry["newVolume"] not in view.inventory.volumes:
            text = (
                f"the new volume {entry['newVolume']} was deleted; "
                f"restore claim {name} from backup {entry['backupName']}"
            )
            raise MoveFailedError("VolumeDeleted", text)
        if claim is None:
            return [Write("create", PERSISTENTVOLUMECLAIMS, json.loads(entry["newClaim"]))]
        if claim["spec"].get("volumeName", entry["newVolume"]) != entry["newVolume"]:
            return view.wait("NameTaken", f"another claim {name} was created during the move; delete it to continue")
        if not is_bound(claim):
            return view.wait("Binding", f"binding claim {name}")
    # The application's pods need the resources that the placement pod has reserved.
    release = [Write("force delete", PODS, view.placement)] if view.placement else []
    return release + view.enter(MovePhase.SUCCEEDED)

"""The restore rules of this plugin's own objects. Pure."""

from windlass import ObjView
from windlass.apis.resources import CONFIGMAPS, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, SECRETS
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.moves import model as moves
from windlass_backups.names import (
    BACKUPS,
    FINISHED,
    MOVES,
    REPOSITORIES,
    RESTORES,
    SECRET_NAMESPACE,
    TEMPORARY,
    node_secret_name,
    phase_of,
)
from windlass_backups.writers.identity import CONFIG_MAP
from windlass_kinds.objects.volumes import MADE_BY_NODE, claim_ref

POLICY = "persistentVolumeReclaimPolicy"


def keep(restore: Restore) -> None:
    """Keep what describes the repositories and the volumes, because a restore does not roll back their data.

    `restore.present` has the cluster's objects before the restore, if it still exists. `restore.backup` has the
    unedited backup, and `restore.objects` the result. An old copy is the volume that a claim had before a move.
    """
    present = restore.present
    if present is None:
        return
    _keep_repositories(restore, present)
    restore.keep_existing(BACKUPS)
    restore.keep_present(BACKUPS, lambda backup: phase_of(backup) not in FINISHED)
    if restore.allows_old_volumes:
        _mark_detached(restore, present)
    else:
        _keep_tasks(restore)
    for volume in restore.objects.of(PERSISTENTVOLUMES):
        is_bound_again = not moves.is_old_copy(volume) and moves.OLD_COPY in annotations_of(volume)
        if is_bound_again and moves.is_old_copy(present.counterpart(PERSISTENTVOLUMES, volume) or volume):
            del volume["metadata"]["annotations"][moves.OLD_COPY]
            former = restore.backup.counterpart(PERSISTENTVOLUMES, volume) or volume
            volume["spec"][POLICY] = former["spec"][POLICY]  # it was retained only as an old copy
            claim = restore.name_of({"metadata": claim_ref(volume)})
            restore.warnings.append(
                f"claim {claim} returns to its old copy {restore.name_of(volume)}, which is outdated"
            )


def forget_machines(restore: Restore) -> None:
    """Remove the tasks that were in progress."""
    restore.remove_all(RESTORES)
    restore.remove_all(MOVES)
    restore.remove_all(BACKUPS, lambda backup: phase_of(backup) not in FINISHED)
    restore.remove_all(PODS, _is_temporary)
    _remove_gates(restore.objects, set())


def _mark_detached(restore: Restore, present: StoredObjects) -> None:
    """Turn the volumes that lose their claims into old copies, which `why` lists and `discard` deletes."""
    lost = {claim["metadata"]["uid"] for claim in present.of(PERSISTENTVOLUMECLAIMS)}
    lost -= {claim["metadata"]["uid"] for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS)}
    for volume in restore.objects.of(PERSISTENTVOLUMES):
        if claim_ref(volume).get("uid") in lost:
            annotations = volume["metadata"].setdefault("annotations", {})
            annotations[moves.OLD_COPY] = annotations.get(MADE_BY_NODE, "")


def _keep_repositories(restore: Restore, present: StoredObjects) -> None:
    """Earlier settings could stop the backups or delete some, and an earlier writer would count as replaced."""
    restore.keep_present(CONFIGMAPS, lambda obj: restore.name_of(obj) == f"{SECRET_NAMESPACE}/{CONFIG_MAP}")
    changed = []
    secrets = set()
    for repository in present.of(REPOSITORIES):
        name = repository["metadata"]["name"]
        secrets.add(f"{SECRET_NAMESPACE}/{repository['spec']['secretName']}")
        secrets.add(f"{SECRET_NAMESPACE}/{node_secret_name(name)}")
        if repository["spec"] != (restore.backup.get(REPOSITORIES, name) or {}).get("spec"):
            changed.append(name)
    restore.keep_existing(REPOSITORIES)
    restore.keep_existing(SECRETS, lambda secret: restore.name_of(secret) in secrets)
    restore.note("keep backup repositories with their present settings", changed)


def _keep_tasks(restore: Restore) -> None:
    """Let no finished move run again, and let an unfinished one find its claims and volumes as it has left them."""
    restore.keep_present(MOVES)
    restore.keep_present(RESTORES)
    locked = set()
    volumes = set()
    for move in restore.objects.of(MOVES):
        for name, entry in moves.locked_claims([move]).items():
            locked.add(f"{move['metadata']['namespace']}/{name}")
            volumes |= {entry.get("oldVolume"), entry.get("newVolume")}
    restore.keep_present(PERSISTENTVOLUMECLAIMS, lambda claim: _is_temporary(claim) or restore.name_of(claim) in locked)
    restore.keep_present(PERSISTENTVOLUMES, lambda volume: restore.name_of(volume) in volumes)
    # A pod that started on the old volume would write after the last backup of the move.
    restore.remove_all(PODS, lambda pod: _uses(pod, locked) and not moves.is_gated(pod))
    restore.keep_present(PODS, _is_temporary)
    _remove_gates(restore.objects, locked)
    restore.note("continue moving claims", sorted(locked))


def _remove_gates(objects: StoredObjects, locked: set[str]) -> None:
    """Remove a move's scheduling gate from the pods that use none of the `locked` claims."""
    for pod in objects.of(PODS):
        if moves.is_gated(pod) and not _uses(pod, locked):
            gates = [gate for gate in pod["spec"].pop("schedulingGates") if gate["name"] != moves.GATE]
            if gates:
                pod["spec"]["schedulingGates"] = gates


def _uses(pod: ObjView, claims: set[str]) -> bool:
    return any(f"{pod['metadata']['namespace']}/{name}" in claims for name in moves.claim_names(pod))


def _is_temporary(obj: ObjView) -> bool:
    return TEMPORARY in labels_of(obj)

"""Keeps a restore from separating the servers from their files, and a drill from opening the original's."""

from windlass import ObjView
from windlass.apis.resources import DAEMONSETS, PODS, SECRETS, SERVICES
from windlass.objects import get_controller_of, labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_garage.copies import members_of
from windlass_garage.names import BUCKETS, GROUP, LABEL, NAME, STORES, SYSTEM


def keep(restore: Restore) -> None:
    """Keep the store as it is now, like the files. Buckets stay too, because only their deletion revokes their keys."""
    restore.note("keep the replicated files as they are now", restore.keep_existing(STORES))
    for resource in (SECRETS, SERVICES, DAEMONSETS):
        restore.keep_existing(resource, _runs_store)
    restore.keep_existing(BUCKETS)
    for bucket in restore.objects.of(BUCKETS):
        bucket.get("status", {}).pop("applied", None)  # its key may have been deleted since


def forget_machines(restore: Restore) -> None:
    """Warn that the files were on the lost machines."""
    if restore.is_drill:
        return
    for store in restore.objects.of(STORES):
        nodes = ", ".join(member["node"] for member in members_of(store))
        restore.warnings.append(
            f"the replicated files are in {store['spec']['directory']} on {nodes}. Join those machines again under "
            "their names, or move each claim to another class with `windlass volumes move CLAIM --from-backup`"
        )


def silence(restore: Restore) -> None:
    """Remove the store. On the original's machine, a second server would open the same files."""
    restore.note("remove the replicated files' store", restore.remove_all(STORES))
    restore.note("remove buckets", restore.remove_all(BUCKETS))
    for resource in (SECRETS, SERVICES, DAEMONSETS, PODS):
        restore.remove_all(resource, _runs_store)
    restore.remove_all(SECRETS, _has_key)


def _runs_store(obj: ObjView) -> bool:
    return obj["metadata"].get("namespace") == SYSTEM and labels_of(obj).get(LABEL) == NAME


def _has_key(secret: ObjView) -> bool:
    owner = get_controller_of(secret)
    return owner is not None and owner["apiVersion"].startswith(f"{GROUP}/")

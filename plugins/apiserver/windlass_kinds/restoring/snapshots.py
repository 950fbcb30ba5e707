"""Keeps the records of volume snapshots in line with the data that exists."""

from windlass.apis.resources import VOLUMESNAPSHOTCONTENTS, VOLUMESNAPSHOTS
from windlass.plugin.interfaces.restore import Restore
from windlass_kinds.restoring.volumes import keep_namespace


def keep(restore: Restore) -> None:
    """Keep newer snapshots, and leave out those whose data was deleted."""
    present = restore.present
    if present is None:
        return
    for snapshot in present.of(VOLUMESNAPSHOTS):
        keep_namespace(restore, present, snapshot["metadata"]["namespace"])
    names = []
    for content in restore.objects.of(VOLUMESNAPSHOTCONTENTS):
        if content["spec"]["deletionPolicy"] == "Delete" and not present.counterpart(VOLUMESNAPSHOTCONTENTS, content):
            snapshot = {"metadata": content["spec"]["volumeSnapshotRef"]}
            restore.objects.remove(VOLUMESNAPSHOTCONTENTS, content)
            restore.objects.remove(VOLUMESNAPSHOTS, snapshot)
            names.append(restore.name_of(snapshot))
    restore.keep_existing(VOLUMESNAPSHOTCONTENTS)
    names += restore.keep_existing(VOLUMESNAPSHOTS)
    restore.note("leave snapshots as they are now", sorted(set(names)))

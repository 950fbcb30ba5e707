"""Keeps a restore from granting a Queue or a priority to a namespace that has lost it. Pure."""

from windlass import ObjView
from windlass.apis.resources import NAMESPACES
from windlass.objects import annotations_of
from windlass.plugin.interfaces.restore import Restore
from windlass_queues.members import MEMBER, PRIORITIES, granted_priorities, is_member
from windlass_queues.names import QUEUES, is_granted


def keep(restore: Restore) -> None:
    """Leave the Queues as they are now that a namespace can no longer use."""
    present = restore.present

    def grants_more(queue: ObjView) -> bool:
        current = present.counterpart(QUEUES, queue) if present else None
        granted = queue["spec"].get("namespaces") or ()
        return current is not None and not all(is_granted(current, namespace) for namespace in granted)

    restore.note("leave Queues as they are now (see --allow-revoked-access)", restore.keep_revoked(QUEUES, grants_more))
    _keep_priorities_revoked(restore)
    _keep_members(restore)


def _keep_members(restore: Restore) -> None:
    if restore.present is None or restore.allows_revoked_access:
        return
    names = []
    for namespace in restore.objects.of(NAMESPACES):
        if is_member(restore.present.counterpart(NAMESPACES, namespace)) and not is_member(namespace):
            namespace["metadata"].setdefault("labels", {})[MEMBER] = "true"
            names.append(restore.name_of(namespace))
    restore.note("keep the rules for members in namespaces (see --allow-revoked-access)", names)


def _keep_priorities_revoked(restore: Restore) -> None:
    if restore.present is None or restore.allows_revoked_access:
        return
    names = []
    for namespace in restore.objects.of(NAMESPACES):
        current = restore.present.counterpart(NAMESPACES, namespace)
        if current is None or PRIORITIES not in annotations_of(current):
            continue
        annotations = annotations_of(namespace)
        if PRIORITIES not in annotations or set(granted_priorities(namespace)) - set(granted_priorities(current)):
            namespace["metadata"]["annotations"] = {**annotations, PRIORITIES: annotations_of(current)[PRIORITIES]}
            names.append(restore.name_of(namespace))
    restore.note("leave the priorities of namespaces as they are now (see --allow-revoked-access)", names)

"""Keeps a restore from granting a Queue to a namespace that has lost it. Pure."""

from windlass import ObjView
from windlass.plugin.interfaces.restore import Restore
from windlass_queues.names import QUEUES, is_granted


def keep(restore: Restore) -> None:
    """Leave the Queues as they are now that a namespace can no longer use."""
    present = restore.present

    def grants_more(queue: ObjView) -> bool:
        current = present.counterpart(QUEUES, queue) if present else None
        granted = queue["spec"].get("namespaces") or ()
        return current is not None and not all(is_granted(current, namespace) for namespace in granted)

    restore.note("leave Queues as they are now (see --allow-revoked-access)", restore.keep_revoked(QUEUES, grants_more))

"""Keeps the certificates of deleted Nodes revoked in a restore. Pure."""

from windlass import Resource
from windlass.plugin.interfaces.restore import Restore

RECORDS = Resource("windlass.dev", "v1", "revokednodes", namespaced=False)


def keep(restore: Restore) -> None:
    """Keep the present records. One has no effect if the user lets its Node come back."""
    restore.keep_existing(RECORDS)

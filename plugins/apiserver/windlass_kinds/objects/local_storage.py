"""Public names for storage that is on a node's own disk."""

from windlass_kinds.rules.local_storage import HOSTPATH_PROVISIONER, LOCAL_PROVISIONERS, NEEDS_LOCAL

__all__ = ["HOSTPATH_PROVISIONER", "LOCAL_PROVISIONERS", "NEEDS_LOCAL"]

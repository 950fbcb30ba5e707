"""Names for storage that is on a node's own disk."""

from windlass.apimachinery.names import HOSTPATH_PROVISIONER
from windlass_kinds.rules.local_storage import LOCAL_PROVISIONERS, NEEDS_LOCAL

__all__ = ["HOSTPATH_PROVISIONER", "LOCAL_PROVISIONERS", "NEEDS_LOCAL"]

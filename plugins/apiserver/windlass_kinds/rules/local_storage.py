"""The names of storage that is on a node's own disk."""

from windlass.apimachinery.names import HOSTPATH_PROVISIONER

LOCAL_PROVISIONERS = (HOSTPATH_PROVISIONER, "windlass.dev/loop")
"""The built-in provisioners whose volumes only one node can mount."""
NEEDS_LOCAL = "volume.windlass.dev/needs-local"
"""A claim's annotation. With `true` and no class, the claim gets a local class even if the default one is remote."""

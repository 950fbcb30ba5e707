"""The names that users and other programs see."""

from windlass import Resource

PLUGIN = "windlass-pools"
POOLS = Resource("pools.windlass.dev", "v1", "machinepools", namespaced=False)
SECRET_NAMESPACE = "kube-system"  # noqa: S105
POOL_LABEL = "pools.windlass.dev/pool"
"""On a Node, the name of its pool."""
FINALIZER = "pools.windlass.dev/machines"

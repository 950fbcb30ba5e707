"""The names that users and other programs see."""

from windlass import Resource

PLUGIN = "windlass-pools"
POOLS = Resource("pools.windlass.dev", "v1", "machinepools", namespaced=False)
SECRET_NAMESPACE = "kube-system"  # noqa: S105
POOL_LABEL = "pools.windlass.dev/pool"
"""On a Node, the name of its pool."""
FINALIZER = "pools.windlass.dev/machines"
"""On a pool, from its first machine until it is deleted and has none."""
NEEDS_PLUGIN_ANNOTATION = "windlass.dev/needs-plugin"
"""On a pool, the plugin of its provider."""
KEEP_ANNOTATION = "pools.windlass.dev/keep"
"""On a Node, `true` keeps its machine."""
CLUSTER_ANNOTATION = "pools.windlass.dev/cluster"
"""On the namespace kube-system of a drill: the identifier that new pools use in place of that namespace's UID."""
NODE_EXPECTED = "NodeExpected"
"""The condition of a pod or a queued Job that a pool's machine could run. It is true if one is starting."""
SCHEDULER_PLUGIN = "Pools"


def secret_finalizer(pool: str) -> str:
    """Return the finalizer that keeps a pool's credentials until its machines are deleted."""
    return f"pools.windlass.dev/pool-{pool}"

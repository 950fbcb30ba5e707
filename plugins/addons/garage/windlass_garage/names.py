"""Names and numbers that several modules share."""

from windlass import Resource

PLUGIN = "windlass-garage"
GROUP = "garage.windlass.dev"
STORES = Resource(GROUP, "v1", "filestores", namespaced=False)
BUCKETS = Resource(GROUP, "v1", "buckets")
STORE = "cluster"
"""The name of the only FileStore."""
SYSTEM = "kube-system"
NAME = "windlass-garage"
"""The name of the DaemonSet, the Service and the Secret."""
LABEL = "app.kubernetes.io/name"
JOINED = f"{GROUP}/joined"
"""A pod's readiness gate. Before it has joined, a server knows no key, and would reject every client."""
POOL_LABEL = "pools.windlass.dev/pool"
REGION = "us-east-1"
"""Clients use this one if they are given none."""
S3_PORT = 3900
RPC_PORT = 3901
ADMIN_PORT = 3903
RPC_TIMEOUT_SECONDS = 10
COPIES = 3

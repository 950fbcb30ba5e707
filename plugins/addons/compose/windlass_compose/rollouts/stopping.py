"""Deletes and stops what a controller has found in the way of a service's new version."""

from contextlib import suppress

from windlass import ConflictError, NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, JOBS, PODS, REPLICASETS
from windlass.client import Client
from windlass.objects import get_controller_of

RESOURCES = {"Deployment": DEPLOYMENTS, "Job": JOBS, "DaemonSet": DAEMONSETS, "Pod": PODS}


async def delete(client: Client, obj: Obj) -> None:
    """Delete a pod, or a workload unless it has changed."""
    name = obj["metadata"]["name"]
    namespace = obj["metadata"]["namespace"]
    uid = obj["metadata"]["uid"]
    # An apply may just have made the workload the current one again.
    version = "" if obj["kind"] == "Pod" else obj["metadata"]["resourceVersion"]
    with suppress(NotFoundError, ConflictError):
        await client.delete(
            RESOURCES[obj["kind"]], name, namespace, uid=uid, resource_version=version, propagation_policy="Background"
        )


async def stop_pod(client: Client, pod: Obj) -> None:
    """Stop a pod so that it is not replaced by one of its own revision."""
    owner = get_controller_of(pod) or {}
    if owner.get("kind") != "ReplicaSet":
        await delete(client, pod)
        return
    with suppress(NotFoundError):
        await client.patch(REPLICASETS, owner["name"], {"spec": {"replicas": 0}}, pod["metadata"]["namespace"])

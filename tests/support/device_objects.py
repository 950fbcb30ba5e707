"""A Node with published devices, its ResourceSlices, and claims for them."""

import json

from windlass.apis.resources import RESOURCECLAIMS

DRIVER = "gpu.example.com"


def node_with_devices(name, whole_uid, share_uid, message="fell off the bus"):
    devices = [
        {"id": "GPU-0", "healthy": True, "model": "A100", "holders": {whole_uid: 1000}},
        {"id": "GPU-1", "healthy": True, "holders": {share_uid: 600, "unlisted": 100}},
        {"id": "GPU-2", "healthy": False, "message": message},
    ]
    published = json.dumps([{"resource": "nvidia.com/gpu", **device} for device in devices])
    metadata = {"name": name, "annotations": {"windlass.dev/devices": published}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {"unschedulable": True}}


def resource_slice(name, node, generation, *device_names):
    devices = [{"name": device, "attributes": {"model": {"string": "L4"}}} for device in device_names]
    pool = {"name": "pool", "generation": generation, "resourceSliceCount": 1}
    spec = {"driver": DRIVER, "nodeName": node, "pool": pool, "devices": devices}
    return {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "metadata": {"name": name}, "spec": spec}


def create_allocated_claim(cluster, namespace, pod, device):
    request = {"name": "gpu", "exactly": {"deviceClassName": DRIVER}}
    claim = {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "spec": {"devices": {"requests": [request]}}}
    cluster.apply({**claim, "metadata": {"name": "claim", "namespace": namespace}})
    key = {"driver": DRIVER, "pool": "pool", "device": device}
    ready = {"type": "Ready", "status": "False", "reason": "Hot", "message": "too hot"}
    status = {
        "allocation": {"devices": {"results": [{"request": "gpu", **key}]}},
        "reservedFor": [{"resource": "pods", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}],
        "devices": [{**key, "conditions": [{**ready, "lastTransitionTime": "2026-01-01T00:00:00Z"}]}],
    }
    cluster.run(
        lambda client: client.patch(RESOURCECLAIMS, "claim", {"status": status}, namespace, subresource="status")
    )


def create_devices(cluster, namespace, node="gpus", **options):
    """Create a node without an agent, whose devices the pods `whole` and `share` hold."""
    pods = {}
    cluster.apply(node_with_devices(node, "", ""))
    for name in ("whole", "share"):
        spec = {"nodeName": node, "containers": [{"name": "main", "image": "app:1"}]}
        cluster.apply(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": namespace}, "spec": spec}
        )
        pods[name] = cluster.get("pods", name, namespace)
    cluster.apply(node_with_devices(node, *(pod["metadata"]["uid"] for pod in pods.values()), **options))
    cluster.apply(resource_slice("old", node, 1, "removed"), resource_slice("new", node, 2, "a", "b"))
    create_allocated_claim(cluster, namespace, pods["whole"], "a")

"""The Nodes and Pods that the scheduler sees for a workload."""

import copy
import math

from windlass import Obj
from windlass.plugin.traces import TraceNode, TraceTask
from windlass_kinds.objects.devices import SHARE_ANNOTATION, device_share
from windlass_kinds.objects.pods import pod_requests

GPU = "nvidia.com/gpu"
MODEL_LABEL = "nvidia.com/gpu.product"
QUEUE_LABEL = "windlass.dev/queue"
NAMESPACE = "default"
WHOLE_GPU = 1000
MAX_GPUS = 1024
UNLIMITED_PODS = 1_000_000
UNLIMITED_MEMORY_BYTES = 2**50


def node_object(node: TraceNode) -> Obj:
    """Return a new, ready Node."""
    if node.manifest is not None:
        return copy.deepcopy(node.manifest)
    labels = {"kubernetes.io/hostname": node.name}
    resources = {
        "cpu": f"{node.cpu_millis}m",
        "memory": str(node.memory_bytes or UNLIMITED_MEMORY_BYTES),
        "pods": str(UNLIMITED_PODS),
    }
    if node.gpus:
        resources[GPU] = str(node.gpus)
    if node.gpu_model:
        labels[MODEL_LABEL] = node.gpu_model
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": node.name, "uid": node.name, "labels": labels},
        "spec": {},
        "status": {
            "capacity": resources,
            "allocatable": dict(resources),
            "conditions": [{"type": "Ready", "status": "True"}],
        },
    }


def pod_object(task: TraceTask, name: str) -> Obj:
    """Return a new, pending Pod of a task. `name` is also its UID, so it must be unique in the replay."""
    pod = _generated_pod(task) if task.manifest is None else copy.deepcopy(task.manifest)
    pod["metadata"].update(name=name, uid=name)
    pod["spec"].setdefault("schedulerName", "default-scheduler")
    pod["status"] = {"phase": "Pending"}
    return pod


def task_of(pod: Obj) -> TraceTask:
    """Return the task that has a Pod as its manifest."""
    requests = pod_requests(pod["spec"])
    share = device_share(pod)
    return TraceTask(
        name=pod["metadata"]["name"],
        cpu_millis=requests.get("cpu", 0),
        memory_bytes=requests.get("memory", 0),
        gpus=requests.get(GPU, 0),
        gpu_thousandths=share.thousandths if share and share.resource == GPU else WHOLE_GPU,
        priority=pod["spec"].get("priority", 0),
        manifest=pod,
    )


def gpu_request(task: TraceTask) -> int:
    """Return the thousandths of GPUs that one pod of a task requests."""
    return task.gpus * task.gpu_thousandths


def _generated_pod(task: TraceTask) -> Obj:
    metadata: Obj = {"namespace": NAMESPACE, "labels": {}, "annotations": {}}
    resources = {"requests": {"cpu": f"{task.cpu_millis}m", "memory": str(task.memory_bytes)}}
    spec: Obj = {
        "containers": [{"name": "task", "image": "task", "resources": resources}],
        "restartPolicy": "Never",
        "priority": task.priority,
    }
    if task.gpus:
        resources["requests"][GPU] = str(task.gpus)
        resources["limits"] = {GPU: str(task.gpus)}
    if 0 < gpu_request(task) < WHOLE_GPU:
        metadata["annotations"][SHARE_ANNOTATION] = f"{GPU}={task.gpu_thousandths}"
    if task.gpu_models:
        model = {"key": MODEL_LABEL, "operator": "In", "values": list(task.gpu_models)}
        selector = {"nodeSelectorTerms": [{"matchExpressions": [model]}]}
        spec["affinity"] = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": selector}}
    if task.estimate_seconds:
        spec["activeDeadlineSeconds"] = math.ceil(task.estimate_seconds)
    if task.queue:
        metadata["labels"][QUEUE_LABEL] = task.queue
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}

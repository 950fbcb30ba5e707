"""What the placed tasks allocate, and how much of the free capacity is fragmented.

Free capacity is fragmented to the extent that a task, drawn at random from the workload, could not use it on its node.
The capacity is GPUs if any task requests them, and CPUs otherwise. Only the tasks that request it are drawn.
"""

from collections import Counter
from dataclasses import dataclass, field

import numpy as np

from windlass import Obj
from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass_kinds.objects.devices import WHOLE_DEVICE, device_number
from windlass_replay.traces.objects import UNLIMITED_MEMORY_BYTES, gpu_request, task_of


@dataclass(slots=True)
class _NodeUsage:
    """What is free on one node. `shared` has the thousandths in use by device."""

    cpu_millis: int
    memory_bytes: int
    gpus: int
    gpu_model: str
    shared: Counter[int] = field(default_factory=Counter)
    fragmented: float = 0.0

    def free_shares(self) -> list[int]:
        """Return the free thousandths of each device that is not taken whole."""
        partly_free = [WHOLE_DEVICE - used for used in self.shared.values() if used]
        return partly_free + [WHOLE_DEVICE] * (self.gpus - len(partly_free))


class Demand:
    """The resource by which load and fragmentation are measured, and the tasks that request it."""

    def __init__(self, workload: Workload) -> None:
        self.is_gpu = any(node.gpus for node in workload.nodes) and any(task.gpus for task in workload.tasks)
        self.capacity = sum(node.gpus * WHOLE_DEVICE if self.is_gpu else node.cpu_millis for node in workload.nodes)
        shapes = Counter(
            (task.cpu_millis, task.memory_bytes, task.gpus, task.gpu_thousandths, task.gpu_models)
            for task in workload.tasks
            if self.request(task)
        )
        columns = np.array([shape[:4] for shape in shapes], dtype=np.float64).reshape(-1, 4).T
        self._cpu_millis, self._memory_bytes = columns[:2].copy()
        # A trace may have as many shapes as tasks, but it has few requests for GPUs.
        (self._gpus, self._thousandths), request = np.unique(columns[2:], axis=1, return_inverse=True)
        self._gpu_request = request.ravel()
        self._frequencies = np.array(list(shapes.values())) / max(1, shapes.total())
        self._accepts = {
            model: np.array([not accepted or model in accepted for *_, accepted in shapes], dtype=np.bool_)
            for model in {node.gpu_model for node in workload.nodes}
        }

    def request(self, task: TraceTask) -> int:
        """Return what all pods of a task request, in the unit of `capacity`."""
        return task.pods * (gpu_request(task) if self.is_gpu else task.cpu_millis)

    def fragmented(self, node: _NodeUsage) -> float:
        """Return a node's fragmented capacity."""
        fits = (self._cpu_millis <= node.cpu_millis) & (self._memory_bytes <= node.memory_bytes)
        if not self.is_gpu:
            return float(self._frequencies[~fits].sum()) * node.cpu_millis
        free = np.array(node.free_shares())
        # A row for each distinct GPU request, and a column for each device. Multiplying by a mask zeroes what a request
        # cannot use: devices with too little free, and all of them if they are too few.
        is_usable = free >= self._thousandths[:, np.newaxis]
        usable = (is_usable * free).sum(axis=1) * (is_usable.sum(axis=1) >= self._gpus)
        unusable = free.sum() - (fits & self._accepts[node.gpu_model]) * usable[self._gpu_request]
        return float((self._frequencies * unusable).sum())


def _empty(node: TraceNode) -> _NodeUsage:
    return _NodeUsage(node.cpu_millis, node.memory_bytes or UNLIMITED_MEMORY_BYTES, node.gpus, node.gpu_model)


class Usage:
    """The allocation of all nodes."""

    def __init__(self, workload: Workload) -> None:
        self.demand = Demand(workload)
        self._nodes = {node.name: _empty(node) for node in workload.nodes}
        self._changed = dict(self._nodes)
        self._fragmented = 0.0
        self._allocated: Counter[str] = Counter()
        self._capacity = {
            "gpu": sum(node.gpus for node in workload.nodes) * WHOLE_DEVICE,
            "cpu": sum(node.cpu_millis for node in workload.nodes),
            "memory": sum(node.memory_bytes for node in workload.nodes),
        }
        for obj in workload.objects:
            if obj["kind"] == "Pod" and obj["spec"].get("nodeName") in self._nodes:
                self.change(task_of(obj), obj, 1)

    def change(self, task: TraceTask, pod: Obj, sign: int) -> None:
        """Add (1) or remove (-1) a bound pod of a task."""
        node_name = pod["spec"]["nodeName"]
        node = self._nodes[node_name]
        self._changed[node_name] = node
        node.cpu_millis -= sign * task.cpu_millis
        node.memory_bytes -= sign * task.memory_bytes
        device = device_number(pod)
        if device is None:
            node.gpus -= sign * task.gpus
        else:
            node.shared[device] += sign * task.gpu_thousandths
        self._allocated["gpu"] += sign * gpu_request(task)
        self._allocated["cpu"] += sign * task.cpu_millis
        self._allocated["memory"] += sign * task.memory_bytes

    def percentages(self) -> dict[str, float]:
        """Return the current metrics. Those of a resource that the nodes lack are left out."""
        for node in self._changed.values():
            before = node.fragmented
            node.fragmented = self.demand.fragmented(node)
            self._fragmented += node.fragmented - before
        self._changed.clear()
        metrics = {
            f"{resource}AllocatedPercent": 100 * self._allocated[resource] / capacity
            for resource, capacity in self._capacity.items()
            if capacity
        }
        metrics["fragmentationPercent"] = 100 * max(0.0, self._fragmented) / max(1, self.demand.capacity)
        return metrics

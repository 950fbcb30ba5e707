"""The file of `windlass replay record`: JSON lines.

The first line has the marker. Each other line has `seconds` since the snapshot, and either `object`, the new state of
an object, or `ended`, the UID of an object that was deleted or of a pod that terminated.

A replay's cluster does not change, so it has the nodes that exist when the recording ends, and the last state of
every volume. Pods that belong to a node, those of DaemonSets and static ones, stay bound to it throughout.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace

import orjson

from windlass import Obj
from windlass.errors import WindlassError
from windlass.objects import cpu_millis, get_controller_of, int_value, labels_of
from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass_kinds.objects.devices import NUMBER_ANNOTATION
from windlass_kinds.objects.volumes import claims_of, is_bound
from windlass_replay.traces.objects import GPU, MODEL_LABEL, task_of

MARKER = "windlassRecording"
VERSION = 1
NODE_BOUND_OWNERS = frozenset({"DaemonSet", "Node"})
MALFORMED = (ValueError, KeyError, TypeError, AttributeError)


@dataclass(slots=True)
class History:
    """One object's last state, and the times of its life."""

    obj: Obj
    line: int
    appeared_seconds: float
    bound_seconds: float | None = None
    ended_seconds: float | None = None


def claims(_name: str, text: str) -> bool:
    """Return whether the first line has the marker."""
    return text.lstrip().startswith("{") and f'"{MARKER}"' in text[:200]


def read(name: str, text: str) -> Workload:
    """Return the recorded cluster, with a task for each pod that a scheduler places."""
    cluster = RecordedCluster()
    histories = _histories(name, text, cluster.skipped)
    for history in sorted(histories, key=lambda history: history.obj["kind"] == "Pod"):
        try:
            cluster.add(history)
        except MALFORMED as error:
            raise _damaged(name, history.line, error) from error
    return cluster.workload()


def _damaged(name: str, line: int, error: Exception) -> WindlassError:
    return WindlassError(f"{name}, line {line}: not a valid record ({error!r}); remove the line, or record again")


def _histories(name: str, text: str, skipped: Counter[str]) -> list[History]:
    histories: dict[str, History] = {}
    for number, record in _records(name, text, skipped):
        try:
            if MARKER in record:
                if record[MARKER] != VERSION:
                    raise WindlassError(f"{name} was recorded by a newer version of Windlass; upgrade to replay it")
                continue
            seconds = float(record["seconds"])
            if "ended" in record:
                if record["ended"] in histories:
                    histories[record["ended"]].ended_seconds = seconds
                continue
            obj = record["object"]
            history = histories.setdefault(obj["metadata"]["uid"], History(obj, number, seconds))
            history.obj = obj
            history.line = number
            if obj["kind"] == "Pod" and obj["spec"].get("nodeName") and history.bound_seconds is None:
                history.bound_seconds = seconds
        except MALFORMED as error:
            raise _damaged(name, number, error) from error
    return list(histories.values())


def _records(name: str, text: str, skipped: Counter[str]) -> Iterator[tuple[int, Obj]]:
    lines = text.split("\n")
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        try:
            yield number, orjson.loads(line)
        except orjson.JSONDecodeError as error:
            if number < len(lines):
                raise _damaged(name, number, error) from error
            skipped["lines that were cut off"] += 1


class RecordedCluster:
    """Builds the workload. Pods are added after all other objects."""

    def __init__(self) -> None:
        self.skipped = Counter[str]()
        self._nodes: dict[str, TraceNode] = {}
        self._tasks: list[tuple[float, str, TraceTask]] = []
        self._objects: dict[tuple[str, ...], Obj] = {}

    def add(self, history: History) -> None:
        """Add an object. It replaces an earlier one of the same name."""
        obj = history.obj
        metadata = obj["metadata"]
        if obj["kind"] == "Pod":
            self._add_pod(history)
        elif obj["kind"] != "Node":
            self._objects[obj["kind"], metadata.get("namespace", ""), metadata["name"]] = obj
        elif history.ended_seconds is None:
            self._nodes[metadata["name"]] = _node(obj)
        else:
            self.skipped["nodes that were deleted"] += 1

    def workload(self) -> Workload:
        """Return the workload. The snapshot's pods arrive together, in the order of their creation."""
        tasks = [task for *_, task in sorted(self._tasks, key=lambda entry: entry[:2])]
        return Workload(list(self._nodes.values()), tasks, list(self._objects.values()), skipped=dict(self.skipped))

    def _add_pod(self, history: History) -> None:
        pod = history.obj
        namespace = pod["metadata"]["namespace"]
        owner = get_controller_of(pod) or {}
        if owner.get("kind") in NODE_BOUND_OWNERS and history.bound_seconds is not None:
            # One that has ended was replaced, as in a rolling update, or its DaemonSet was deleted.
            if history.ended_seconds is None and pod["spec"]["nodeName"] in self._nodes:
                self._objects["Pod", namespace, pod["metadata"]["name"]] = {**pod, "status": {"phase": "Running"}}
            else:
                self.skipped["DaemonSet and static pods that were deleted"] += 1
        elif pod["spec"].get("resourceClaims"):
            self.skipped["pods with resource claims"] += 1
        elif not all(self._is_bound(namespace, claim) for claim, _ in claims_of(pod)):
            self.skipped["pods whose volume claims were never bound"] += 1
        else:
            self._tasks.append((history.appeared_seconds, pod["metadata"].get("creationTimestamp", ""), _task(history)))

    def _is_bound(self, namespace: str, claim: str) -> bool:
        return is_bound(self._objects.get(("PersistentVolumeClaim", namespace, claim), {}))


def _node(node: Obj) -> TraceNode:
    allocatable = node.get("status", {}).get("allocatable", {})
    return TraceNode(
        name=node["metadata"]["name"],
        cpu_millis=cpu_millis(allocatable.get("cpu", "0")),
        memory_bytes=int_value(allocatable.get("memory", "0")),
        gpus=int_value(allocatable.get(GPU, "0")),
        gpu_model=labels_of(node).get(MODEL_LABEL, ""),
        manifest=node,
    )


def _task(history: History) -> TraceTask:
    pod = history.obj
    pod["spec"].pop("nodeName", None)
    pod["metadata"].get("annotations", {}).pop(NUMBER_ANNOTATION, None)
    started = history.appeared_seconds if history.bound_seconds is None else history.bound_seconds
    duration = None if history.ended_seconds is None else history.ended_seconds - started
    return replace(task_of(pod), arrival_seconds=history.appeared_seconds, duration_seconds=duration)

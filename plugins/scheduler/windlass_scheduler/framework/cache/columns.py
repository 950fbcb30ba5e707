"""The node table: one column per node attribute, updated incrementally from informer events.

A node keeps its row as long as it, or a pod assigned to it, exists. Freed rows are reused. Each change gives the row a
new version, so that cached results can be updated row by row.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

import numpy as np

from windlass.caches import transient
from windlass.objects import labels_of
from windlass.plugin.interfaces.arrays import Counts, Mask
from windlass.plugin.interfaces.cluster_view import NodeInfo, PodInfo, PodRequirements, Taint
from windlass_kinds.objects.pods import CPU, resource_amount
from windlass_scheduler.framework.cache.images import ImageColumns
from windlass_scheduler.framework.cache.labels import LabelColumns
from windlass_scheduler.framework.cache.placements import Placements, grown
from windlass_scheduler.framework.cache.podinfo import MEMORY
from windlass_scheduler.framework.cache.shares import SharedDevices

PODS_RESOURCE = "pods"

# The layout of `NodeTable.held`: the pod count, CPU and memory as used for scoring, then each resource's requests.
POD_COUNT = 0
NONZERO = {CPU: 1, MEMORY: 2}
REQUESTED = 3


def _read_taints(spec: Mapping[str, Any]) -> tuple[Taint, ...]:
    return tuple(Taint(raw["key"], raw.get("value") or "", raw["effect"]) for raw in spec.get("taints") or ())


def _read_allocatable(status: Mapping[str, Any]) -> dict[str, int]:
    amounts = status.get("allocatable") or status.get("capacity") or {}
    return {name: resource_amount(name, text) for name, text in amounts.items()}


def _accounted(pod: PodInfo) -> tuple[object, ...]:
    """Return everything that the table counts of a pod, except for its labels."""
    requirements = pod.requirements
    neighbour = requirements.neighbour
    return (
        pod.priority,
        pod.device,
        requirements.requests,
        requirements.nonzero_requests,
        requirements.device_share,
        requirements.host_ports,
        requirements.owner_uid,
        neighbour.pod_affinity,
        neighbour.pod_anti_affinity,
        neighbour.terminating,
    )


class RemovedPods(NamedTuple):
    """Pods whose removal from some rows is simulated, and their resources in the layout of `NodeTable.held`."""

    held: Counts
    pods: Sequence[Sequence[PodInfo]]

    def summed(self, weigh: Callable[[PodInfo], int]) -> Counts:
        """Return a sum over each row's pods."""
        return np.array([sum(map(weigh, some)) for some in self.pods], dtype=np.int64)


class PodFollower(Protocol):
    """Is notified of each pod that is added to or removed from a row."""

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """Handle a pod that was added to a node."""

    def remove_pod(self, pod: PodInfo, node_name: str) -> None:
        """Handle a pod that was removed from a node."""


class NodeTable:
    """All nodes in columns, with their bound and assumed pods.

    `size` rows are in use, and `valid` marks those with a node. `version` increases with each change. `row_versions`
    has each row's last change, and `whole_version` the last change that may affect all rows. Arrays are longer than
    `size`. All resources in use on a node form one column of `held`, so adding or removing a pod is one addition.

    `columns_version` is the last change other than an update of a pod that affects no column, such as new labels.
    """

    def __init__(self) -> None:
        capacity = 64
        self.size = 0
        self.version = 0
        self.whole_version = 0
        self.columns_version = 0
        self.node_count = 0
        self.resources: dict[str, int] = {}
        self.allocatable: Counts = np.zeros((4, capacity), dtype=np.int64)
        self.held: Counts = np.zeros((REQUESTED + 4, capacity), dtype=np.int64)
        self.allowed_pods: Counts = np.zeros(capacity, dtype=np.int64)
        self.valid: Mask = np.zeros(capacity, dtype=np.bool_)
        self.unschedulable: Mask = np.zeros(capacity, dtype=np.bool_)
        self.taint_codes: Counts = np.zeros(capacity, dtype=np.int64)
        self.row_versions: Counts = np.zeros(capacity, dtype=np.int64)
        self.taint_sets: list[tuple[Taint, ...]] = [()]
        self.labels = LabelColumns()
        self.images = ImageColumns()
        self.shares = SharedDevices()
        self.placements = Placements(self.labels)
        self.namespace_labels: dict[str, Mapping[str, str]] = {}
        self.followers: list[PodFollower] = []
        self.names: list[str] = []
        self.rows: dict[str, int] = {}
        self._taint_set_codes: dict[tuple[Taint, ...], int] = {(): 0}
        self._free: list[int] = []
        self._objects: list[Mapping[str, Any]] = []
        self._assumed: set[str] = set()
        self._vectors: dict[PodRequirements, Counts] = {}
        for name in (CPU, MEMORY, "ephemeral-storage"):
            self.resource_row(name)
        transient(self)

    def cache_clear(self) -> None:
        """Drop the cached vectors, which keep the requirements of deleted pods in memory."""
        self._vectors.clear()

    @property
    def requested(self) -> Counts:
        """The pods' requests, in the same layout as `allocatable`."""
        return self.held[REQUESTED:]

    @property
    def pod_counts(self) -> Counts:
        """The number of pods on each row."""
        counts: Counts = self.held[POD_COUNT]
        return counts

    def set_namespace(self, name: str, labels: Mapping[str, str] | None) -> bool:
        """Set a namespace's labels, or None if it was deleted.

        Return whether they changed, which invalidates results.
        """
        if labels == self.namespace_labels.get(name):
            return False
        if labels is None:
            del self.namespace_labels[name]
        else:
            self.namespace_labels[name] = labels
        self.placements.tallies.clear()
        self.version += 1
        self.columns_version = self.version
        return True

    # -- nodes

    def set_node(self, obj: Mapping[str, Any]) -> bool:
        """Add or update a node. Return whether anything that matters for scheduling changed."""
        name = obj["metadata"]["name"]
        row = self.rows.get(name)
        if row is None:
            row = self._new_row(name)
        if self.images.set_row(row, (obj.get("status") or {}).get("images") or ()):
            self.version += 1
            self.whole_version = self.version
            self.columns_version = self.version
        if self.valid[row] and self._same_scheduling_fields(row, obj):
            self._objects[row] = obj
            return False
        spec = obj.get("spec") or {}
        self._objects[row] = obj
        self._set_allocatable(row, _read_allocatable(obj.get("status") or {}))
        self.unschedulable[row] = bool(spec.get("unschedulable"))
        self.taint_codes[row] = self._taint_code(_read_taints(spec))
        self.labels.set_row(row, labels_of(obj))
        if not self.valid[row]:
            self.valid[row] = True
            self.node_count += 1
        self._touch(row)
        return True

    def remove_node(self, name: str) -> None:
        """Remove a node. Its pods' resources stay recorded until the pods are removed."""
        row = self.rows.get(name)
        if row is None or not self.valid[row]:
            return
        self.valid[row] = False
        self.node_count -= 1
        self._objects[row] = {}
        self.labels.set_row(row, {})
        self.images.set_row(row, ())
        self.allocatable[:, row] = 0
        self.allowed_pods[row] = 0
        self.taint_codes[row] = 0
        self.unschedulable[row] = False
        self._touch(row)
        self._release(row)

    def set_hidden(self, row: int, *, is_hidden: bool) -> None:
        """Keep pods from a node during a trial, or end that. No pod may be removed from it meanwhile."""
        self.valid[row] = not is_hidden
        self._touch(row)

    def _same_scheduling_fields(self, row: int, obj: Mapping[str, Any]) -> bool:
        old = self._objects[row]
        old_status = old.get("status") or {}
        status = obj.get("status") or {}
        return bool(
            old.get("spec") == obj.get("spec")
            and old["metadata"].get("labels") == obj["metadata"].get("labels")
            and old_status.get("declaredFeatures") == status.get("declaredFeatures")
            and old_status.get("nodeInfo") == status.get("nodeInfo")  # the version implies features
            and old_status.get("allocatable") == status.get("allocatable")
            and (status.get("allocatable") or old_status.get("capacity") == status.get("capacity"))
        )

    def _set_allocatable(self, row: int, amounts: dict[str, int]) -> None:
        self.allowed_pods[row] = amounts.pop(PODS_RESOURCE, 0)
        indexes = {self.resource_row(name): amount for name, amount in amounts.items()}
        self.allocatable[:, row] = 0
        for index, amount in indexes.items():
            self.allocatable[index, row] = amount

    def _taint_code(self, taints: tuple[Taint, ...]) -> int:
        code = self._taint_set_codes.get(taints)
        if code is None:
            code = self._taint_set_codes[taints] = len(self.taint_sets)
            self.taint_sets.append(taints)
        return code

    def _new_row(self, name: str) -> int:
        if self._free:
            row = self._free.pop()
            self.names[row] = name
        else:
            row = self.size
            self.size += 1
            self.names.append(name)
            self._objects.append({})
            if self.size > len(self.valid):
                self._grow(2 * len(self.valid))
        self.labels.set_row(row, {})
        self.rows[name] = row
        return row

    def _release(self, row: int) -> None:
        if not self.valid[row] and not self.pod_counts[row] and self.rows.get(self.names[row]) == row:
            del self.rows[self.names[row]]
            self._free.append(row)

    def _grow(self, capacity: int) -> None:
        for name in ("allocatable", "held", "allowed_pods", "valid", "unschedulable", "taint_codes", "row_versions"):
            setattr(self, name, grown(getattr(self, name), capacity))

    def _touch(self, row: int) -> None:
        self.version += 1
        self.row_versions[row] = self.version
        self.columns_version = self.version

    # -- resources

    def resource_row(self, name: str) -> int:
        """Return a resource's index in `allocatable` and `requested`, allocating one for a new resource."""
        index = self.resources.get(name)
        if index is None:
            index = self.resources[name] = len(self.resources)
            if index >= len(self.allocatable):
                more = np.zeros_like(self.allocatable)
                self.allocatable = np.concatenate([self.allocatable, more])
                self.held = np.concatenate([self.held, more])
                self._vectors.clear()
        return index

    def _vector(self, requirements: PodRequirements) -> Counts:
        """Return what one pod adds to its row's column of `held`. A new resource name reallocates `held`."""
        requirements = requirements.row_class
        vector = self._vectors.get(requirements)
        if vector is None:
            amounts = {POD_COUNT: 1}
            amounts |= {line: requirements.nonzero_requests.get(name, 0) for name, line in NONZERO.items()}
            amounts |= {REQUESTED + self.resource_row(name): amount for name, amount in requirements.requests.items()}
            if len(self._vectors) >= 4096:
                self._vectors.clear()
            vector = self._vectors[requirements] = np.zeros(len(self.held), dtype=np.int64)
            for line, amount in amounts.items():
                vector[line] = amount
        return vector

    def removed(self, rows: Sequence[int], pods: Sequence[Sequence[PodInfo]]) -> RemovedPods:
        """Return the resources that the removal of some pods would free on each row."""
        by_class: defaultdict[PodRequirements, list[int]] = defaultdict(list)
        for index, some in enumerate(pods):
            for pod in some:
                by_class[pod.requirements.row_class].append(index)
        held = np.zeros((len(self.held), len(pods)), dtype=np.int64)
        for requirements, indexes in by_class.items():
            held += np.outer(self._vector(requirements), np.bincount(indexes, minlength=len(pods)))
        for resource in {requirements.device_share.resource for requirements in by_class if requirements.device_share}:
            freed = [self.shares.freed(resource, row, some) for row, some in zip(rows, pods, strict=True)]
            held[REQUESTED + self.resources[resource]] += freed
        return RemovedPods(held, pods)

    # -- pods

    def assume(self, pod: PodInfo, row: int) -> None:
        """Assume that a pod is on a row, until `set_pod` confirms it or `forget` removes it."""
        self._place(pod, row)
        self._assumed.add(pod.uid)

    def forget(self, uid: str) -> None:
        """Remove an assumed pod. Do nothing if it has been confirmed or deleted."""
        if uid in self._assumed:
            self.remove_pod(uid)

    def set_pod(self, pod: PodInfo, node_name: str) -> None:
        """Record that a pod is on a node, which need not be known yet."""
        self._assumed.discard(pod.uid)
        current = self.placements.get(pod.uid)
        row = self.rows.get(node_name)
        in_place = row == self.placements.row_of(pod.uid)
        if current is not None and in_place and _accounted(current) == _accounted(pod):
            self._replace(current, pod, node_name)
            return
        if current is not None:
            self.remove_pod(pod.uid)
            row = self.rows.get(node_name)
        self._place(pod, self._new_row(node_name) if row is None else row)

    def _replace(self, old: PodInfo, new: PodInfo, node_name: str) -> None:
        """Update a pod whose columns stay the same, as when its binding adds the node's topology labels."""
        self.placements.replace(new)
        if new.requirements is old.requirements:
            return
        for follower in self.followers:
            follower.remove_pod(old, node_name)
            follower.add_pod(new, node_name)
        self.version += 1
        self.row_versions[self.rows[node_name]] = self.version

    def remove_pod(self, uid: str) -> int | None:
        """Remove a pod and return its row, or None if it was not placed."""
        self._assumed.discard(uid)
        if self.placements.row_of(uid) is None:
            return None
        pod, row = self.placements.remove(uid)
        for follower in self.followers:
            follower.remove_pod(pod, self.names[row])
        self._account(pod, row, -1)
        self._release(row)
        return row

    def _place(self, pod: PodInfo, row: int) -> None:
        self.placements.add(pod, row)
        for follower in self.followers:
            follower.add_pod(pod, self.names[row])
        self._account(pod, row, 1)

    def _account(self, pod: PodInfo, row: int, sign: int) -> None:
        vector = self._vector(pod.requirements)
        held = self.held[:, row]
        held += vector if sign > 0 else -vector
        share = pod.requirements.device_share
        if share is not None:
            line = REQUESTED + self.resource_row(share.resource)
            self.held[line, row] += self.shares.change(share, row, pod.device, sign)
        self._touch(row)

    def is_assumed(self, uid: str) -> bool:
        """Return whether a pod is assumed and not yet confirmed by the API."""
        return uid in self._assumed

    # -- rows as plain Python

    def has_node(self, name: str) -> bool:
        """Return whether a node of this name exists now."""
        row = self.rows.get(name)
        return row is not None and bool(self.valid[row])

    def node_info(self, row: int) -> NodeInfo:
        """Return one row as plain Python."""
        allocatable = self.allocatable[:, row].tolist()
        held = self.held[:, row].tolist()
        return NodeInfo(
            name=self.names[row],
            labels=self.labels.row(row),
            taints=self.taint_sets[self.taint_codes[row]],
            unschedulable=bool(self.unschedulable[row]),
            allocatable={name: allocatable[index] for name, index in self.resources.items()},
            requested={name: held[REQUESTED + index] for name, index in self.resources.items()},
            pod_count=held[POD_COUNT],
            obj=self._objects[row],
        )

"""The scheduler's view of the cluster: pods with their requirements, and all nodes as columns.

Only implementations import NumPy, so that processes that do not schedule never load it. The array types are in
`windlass.plugin.interfaces.arrays`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    from windlass.plugin.interfaces.arrays import Counts, Mask, Scores


class DeviceShare(NamedTuple):
    """A part of one device of an extended resource, from 1 to 999 thousandths."""

    resource: str
    thousandths: int


class Taint(NamedTuple):
    """A node's taint. `effect`: NoSchedule, PreferNoSchedule or NoExecute."""

    key: str
    value: str
    effect: str


class Toleration(NamedTuple):
    """A pod's toleration; an empty key with Exists tolerates everything, an empty effect every effect."""

    key: str
    operator: str
    value: str
    effect: str

    def tolerates(self, taint: Taint) -> bool:
        """Return whether the taint is tolerated."""
        if self.effect and self.effect != taint.effect:
            return False
        if self.key and self.key != taint.key:
            return False
        if self.operator == "Exists":
            return True
        return self.operator in {"", "Equal"} and bool(self.key) and self.value == taint.value


class HostPort(NamedTuple):
    """A port claimed on the node. `ip` 0.0.0.0 claims it on every address."""

    ip: str
    protocol: str
    port: int


@dataclass(frozen=True, slots=True, eq=False, weakref_slot=True)
class Neighbour:
    """The properties of a pod that affinity terms match, and its own terms. Pods with equal values share one instance.

    Compared by identity. `pod_affinity` and `pod_anti_affinity` have the API's format.
    """

    namespace: str
    labels: Mapping[str, str]
    pod_affinity: Mapping[str, Any]
    pod_anti_affinity: Mapping[str, Any]
    terminating: bool = False


Weigh = Callable[[Neighbour], int]
"""A function that returns a pod's weight in a tally."""


@dataclass(frozen=True, slots=True, eq=False, weakref_slot=True)
class PodRequirements:
    """The properties of a pod that affect placement. All pods of an equivalence class share one instance.

    Compared by identity. `requests` includes init containers and overhead; `cpu` is in millicores and other resources
    are in whole units. `node_affinity` and `topology_spread_constraints` have the API's format.
    """

    neighbour: Neighbour
    owner_uid: str
    requests: Mapping[str, int]
    nonzero_requests: Mapping[str, int]
    node_selector: Mapping[str, str]
    node_affinity: Mapping[str, Any]
    topology_spread_constraints: Sequence[Mapping[str, Any]]
    tolerations: tuple[Toleration, ...]
    host_ports: tuple[HostPort, ...]
    claims: tuple[str, ...] = ()
    """Names of the PersistentVolumeClaims that the pod uses."""
    images: tuple[str, ...] = ()
    """The images of all containers, including init containers."""
    scheduler_name: str = "default-scheduler"
    without_claims: PodRequirements | None = None
    """The requirements shared by pods that differ only in their claims. None if the pod has no claims."""
    device_share: DeviceShare | None = None
    """The part of one device that the pod needs. `requests` then lacks that resource."""
    node_features: tuple[str, ...] = ()
    """What a node must have in `status.declaredFeatures`. Empty for a bound pod."""

    @property
    def row_class(self) -> PodRequirements:
        """The class of pods for which row-local plugins give the same results. It ignores claims."""
        return self.without_claims or self

    @property
    def namespace(self) -> str:
        """The pod's namespace."""
        return self.neighbour.namespace

    @property
    def labels(self) -> Mapping[str, str]:
        """The pod's labels."""
        return self.neighbour.labels


@dataclass(frozen=True, slots=True, eq=False)
class PodInfo:
    """A pod that is being scheduled or is bound. `obj` is the API object; never modify it.

    `filter` and `score` receive one pod that represents its whole equivalence class. They may therefore read only
    `requirements`, unless the plugin has `equivalence_key`. Row-local plugins must not read `claims` either.
    """

    namespace: str
    name: str
    uid: str
    priority: int
    created: str
    requirements: PodRequirements
    obj: Mapping[str, Any] = field(repr=False)
    device: int | None = None
    """For a pod with a `device_share` that is on a node: its column in `NodeColumns.free_shares`."""

    @property
    def key(self) -> str:
        """`namespace/name`."""
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class NodeInfo:
    """One node as a plain Python object, as an alternative to columns. `pods` excludes simulated pods."""

    name: str
    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    unschedulable: bool
    allocatable: Mapping[str, int]
    requested: Mapping[str, int]
    pod_count: int
    obj: Mapping[str, Any] = field(repr=False)


class Tally(Protocol):
    """A current sum over the pods on nodes. Get it from `NodeColumns.tally` in each call; do not keep it."""

    @property
    def total(self) -> int:
        """Return the sum over all pods on all nodes."""
        ...

    @property
    def counted(self) -> int:
        """Return the number of pods with a positive or negative weight. If it is 0, all sums are 0."""
        ...

    def weight(self, neighbour: Neighbour) -> int:
        """Return a pod's weight, whether or not it is on a node."""
        ...

    def by_node(self) -> Counts:
        """Return each node's sum."""
        ...

    def by_domain(self, topology_key: str) -> Counts:
        """Return each domain's sum, indexed by `label_codes(topology_key)`. The last entry, for the code -1, is 0."""
        ...


class NodeColumns(Protocol):
    """Some or all nodes, with one read-only array per attribute. Every array has `size` entries in the same order.

    There may be rows of deleted nodes; the framework ignores the results for them. The resources are `cpu`
    (millicores), `memory` and `ephemeral-storage` (bytes), and extended resources (units).
    """

    @property
    def size(self) -> int:
        """Return the number of rows."""
        ...

    def allocatable(self, resource: str) -> Counts:
        """Return each node's allocatable amount of a resource, or 0 if it has none."""
        ...

    def requested(self, resource: str) -> Counts:
        """Return the total request of each node's pods for a resource. A shared device counts once."""
        ...

    def free_shares(self, resource: str) -> Counts:
        """Return the free thousandths of each device, with one row per node and one column per device.

        An idle device has 1000. One that a pod has whole, or that the node lacks, has 0.
        """
        ...

    def nonzero_requested(self, resource: str) -> Counts:
        """Return `requested` for cpu or memory, counting containers without a request as 100m and 200Mi."""
        ...

    def allowed_pods(self) -> Counts:
        """Return each node's maximum number of pods."""
        ...

    def pod_counts(self) -> Counts:
        """Return how many pods each node has."""
        ...

    def unschedulable(self) -> Mask:
        """Return which nodes have `spec.unschedulable`."""
        ...

    def taint_sets(self) -> Sequence[tuple[Taint, ...]]:
        """Return the distinct lists of taints that nodes have."""
        ...

    def taint_set_codes(self) -> Counts:
        """Return each node's index into `taint_sets()`."""
        ...

    def label_exists(self, key: str) -> Mask:
        """Return which nodes have the label."""
        ...

    def label_in(self, key: str, values: Iterable[str]) -> Mask:
        """Return which nodes have the label with one of the values."""
        ...

    def label_numbers(self, key: str) -> Scores:
        """Return the label's value as an integer, or NaN where it is missing or not an integer."""
        ...

    def domain_sizes(self, key: str) -> Counts:
        """Return how many nodes have each value of the label, indexed by its code; the last one is 0."""
        ...

    def label_codes(self, key: str) -> Counts:
        """Return each node's topology domain: a small integer per distinct label value, or -1 without the label."""
        ...

    def name_in(self, names: Iterable[str]) -> Mask:
        """Return which nodes have one of the names."""
        ...

    def image_sizes(self, image: str) -> Counts:
        """Return an image's size in bytes on each node, or 0 where it is not present."""
        ...

    def image_share(self, image: str) -> float:
        """Return the share of the cluster's nodes that have the image, 0 to 1."""
        ...

    def host_port_conflicts(self, ports: Sequence[HostPort]) -> Mask:
        """Return which nodes have a pod that uses one of the ports."""
        ...

    def owner_pods(self, owner_uid: str) -> Counts:
        """Return how many pods of one controller each node has."""
        ...

    def tally(self, key: Hashable, weighing: Callable[[], Weigh]) -> Tally:
        """Return a sum over all pods on nodes, which can be read per node or per topology domain.

        The tally is cached under `key` and updated incrementally. `weighing` is called when the key is new. The
        function that it returns is called once per `Neighbour`, not per pod, and may depend on no changing state except
        `namespace_labels`.
        """
        ...

    def affinity_topologies(self) -> Collection[str]:
        """Return the topology keys in the affinity and anti-affinity terms of the pods on nodes."""
        ...

    def namespace_labels(self, namespace: str) -> Mapping[str, str]:
        """Return a namespace's labels. They are empty if the namespace is unknown."""
        ...

    def node_infos(self) -> Sequence[NodeInfo]:
        """Return every row as a `NodeInfo`. Slow for many nodes."""
        ...


class Placement(NamedTuple):
    """A pod and its node. The pod has its `device` if it needs a share of one."""

    pod: PodInfo
    node_name: str


class Simulation(Protocol):
    """Trial placements with the scheduler's own plugins.

    Call it on the event loop, and never await inside a `trial`.
    """

    def find(self, uid: str) -> Placement | None:
        """Return a pod that is on a node, or one that `pre_enqueue` holds back, with an empty `node_name`."""
        ...

    def allocatable(self, resource: str) -> int:
        """Return the sum over all nodes, in the units of `NodeColumns`."""
        ...

    def free(self, resource: str) -> dict[str, int]:
        """Return what each node has left of a resource or of `pods`, in the units of `NodeColumns`."""
        ...

    def read(self, pod: Mapping[str, Any]) -> PodInfo:
        """Parse a pod that need not exist. Raises ValueError if no profile has its `schedulerName`."""
        ...

    def nodes_for(self, pod: PodInfo) -> list[str]:
        """Return the nodes on which a pod passes all filters."""
        ...

    def trial(self) -> AbstractContextManager[None]:
        """Return a context at whose end every `add`, `add_node` and `remove` in it is undone. Trials may be nested."""
        ...

    def place(
        self, pods: Sequence[PodInfo], at_most: Mapping[str, int] | None = None, *, skips_gates: bool = False
    ) -> list[Placement] | str:
        """Return where the scheduler would put these pods, one after the other, or why one does not fit.

        `at_most` limits how many of them the named nodes may get. With `skips_gates`, no plugin's `pre_enqueue` is
        called, so the result also covers pods that a Queue holds back.
        """
        ...

    def add_node(self, node: Mapping[str, Any]) -> None:
        """In a trial, add a Node that need not exist. Raises ValueError if a node has its name.

        The scheduler reads its labels, its `spec` and its `status.allocatable`, which must include `pods`.
        """
        ...

    def add(self, placement: Placement) -> None:
        """In a trial, add a pod that is on no node to the given one, even if it does not fit."""
        ...

    def remove(self, uid: str) -> None:
        """In a trial, remove a pod from its node."""
        ...

    def bind(self, placements: Sequence[Placement]) -> str:
        """Reserve the nodes for all of these held pods, and start binding them. Call it outside a trial.

        If a filter or `reserve` rejects one, bind none and return why. A pod whose binding fails later is retried as
        usual.
        """
        ...

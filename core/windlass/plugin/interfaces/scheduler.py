"""The extension points of the scheduler. Plugins evaluate all nodes at once, as columns with one row per node.

A scheduling cycle handles a batch of pods with equal requirements. It calls `pre_filter`, `filter` and `score`. Then,
for each pod, it selects the best node and calls `choose_device`, `reserve`, `permit`, `pre_bind`, `bind` and
`post_bind`. If no node fits, it calls `post_filter`. A plugin is any object with one or more of these methods, and the
Protocols below are their contracts. `windlass.plugin.interfaces.per_node` adapts a plain function of one node.

Filters and scores must be pure functions of a row. The scheduler caches their results and evaluates only the rows that
changed. It evaluates some rows in advance: `NodeColumns` then shows the node as it would be with more pods of the
batch.

If a plugin's result for one node depends on other nodes, it must set `row_local = False`. It is then called with all
nodes for each pod, unless its `pre_filter` returns SKIP. `NodeColumns.tally` keeps such plugins fast.

A plugin that is notified of placements (`add_pod`, `remove_pod`, or a method from `reserve` to `post_bind`) may have
state, so it is not cached: `row_local` defaults to False, and `pre_filter` runs for each pod. It can opt in with
`row_local = True` if its results do not depend on that state, or with `stable_skip = True` if only its SKIP does not.
`windlass.testing.conformance.scheduler` tests both claims.

A row-local plugin that learns can have an integer `score_version`, and change it to discard its cached results.
`per_shape = True` declares that it reads only a pod's requests, share, node selector, node affinity, tolerations and
host ports, so that pods with other labels, owners and images share those results.

`replaces_default_scores = True` makes a plugin the placement policy for the pods that it does not skip. That turns off
the scores of NodeResourcesFit, NodeResourcesBalancedAllocation, SelectorSpread, ImageLocality and DevicePacking, except
those that the configuration gives a weight or a scoring option. `has_default_score = True` adds a plugin to that list.

A third party's synchronous methods run in another thread, while the event loop waits. To start a task from one, keep
the loop in `start`, and use its `call_soon_threadsafe`.

Only implementations import NumPy, so that processes that do not schedule never load it. The array types are in
`windlass.plugin.interfaces.arrays`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from windlass.apimachinery.types import ObjView

if TYPE_CHECKING:
    from windlass.apimachinery.resource import Resource
    from windlass.client.client import Client
    from windlass.client.informer import InformerFactory
    from windlass.clock import Clock
    from windlass.plugin.interfaces.arrays import Mask, Scores
    from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo, Simulation

Obj = ObjView  # the name under which this module first exported it


MAX_SCORE = 100.0


class Code(StrEnum):
    """The result of an extension point. It determines what happens to the pod next."""

    SUCCESS = "Success"
    """Continue."""

    UNSCHEDULABLE = "Unschedulable"
    """The pod does not fit now, and waits for an event that may help. Preemption may help too."""

    UNSCHEDULABLE_AND_UNRESOLVABLE = "UnschedulableAndUnresolvable"
    """Like UNSCHEDULABLE, but preemption cannot help, so `post_filter` skips these nodes."""

    SKIP = "Skip"
    """From `pre_filter`: the plugin does not apply to this pod. From `bind`: defer to the next binder."""

    ERROR = "Error"
    """An internal error. The pod is retried after its back-off, regardless of cluster events."""


@dataclass(frozen=True, slots=True)
class PluginStatus:
    """A plugin's result: a code and, except for SUCCESS and SKIP, a message for users.

    The framework adds the plugin's name.
    """

    code: Code = Code.SUCCESS
    message: str = ""
    plugin: str = ""
    node_names: frozenset[str] | None = None
    """With SUCCESS from `pre_filter`: only these nodes need to be evaluated. `filter` must still reject the others."""


SUCCESS = PluginStatus()
SKIP = PluginStatus(Code.SKIP)


class Rejection(NamedTuple):
    """The rows that a filter rejects for one reason. Users see `reason` after the number of nodes."""

    reason: str
    rows: Mask
    unresolvable: bool = False


class ClusterEvent(NamedTuple):
    """A resource whose changes may make a pod schedulable that this plugin rejected.

    `queueing_hint(pod, old, new)` returns whether a change should retry a waiting pod. Without a hint, the pods that
    now pass all filters are retried. Nodes, their pods and namespaces are always watched, so a pod that a filter
    rejected is retried once it would pass. A pod that this plugin rejected later, for example in `permit`, waits only
    for these events.
    """

    resource: Resource[ObjView]
    queueing_hint: Callable[[PodInfo, ObjView | None, ObjView | None], bool] | None = None


@dataclass(frozen=True, slots=True)
class SchedulerHandle:
    """A plugin's access to the scheduler and the API. Informers are shared, so reusing one adds no cost."""

    client: Client
    informers: InformerFactory
    clock: Clock
    activate: Callable[[Iterable[str]], None]
    """Retry waiting pods soon, by UID, whatever they are waiting for. This includes pods gated by `pre_enqueue`."""
    is_read_only: bool = False
    """True in `windlass explain`, which places no pod. A plugin then finishes work that it would otherwise defer."""
    simulation: Callable[[str], Awaitable[Simulation]] | None = None
    """Given a plugin's name, return a simulation that ignores its `pre_enqueue`.

    Waits until all plugins have started.
    """
    is_offline: bool = False
    """True in `windlass replay`, which runs no admission, and in which nobody reads what a plugin reports."""


class StartPlugin(Protocol):
    """`start`: for plugins that need more than the columns."""

    async def start(self, handle: SchedulerHandle) -> None:
        """Initialize the plugin and wait for its informers to sync. Called once, before the first pod."""
        ...


class StopPlugin(Protocol):
    """`stop`: the scheduler is shutting down. A new scheduler builds new plugin instances."""

    def stop(self) -> None:
        """Remove the handlers that `start` added. Not called unless `start` completed."""
        ...


class EventsPlugin(Protocol):
    """`events_to_register`: for plugins whose results depend on objects that are not in the columns."""

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """Return the resources to watch. Called once, after `start`. A change to one invalidates cached results."""
        ...


class PodTrackingPlugin(Protocol):
    """`add_pod` and `remove_pod`: for plugins that count pods in their own way."""

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """Count a pod that is bound, is being bound, or is restored after `post_filter` simulated its removal."""
        ...

    def remove_pod(self, pod: PodInfo, node_name: str) -> None:
        """Stop counting a pod. Each call follows a call of `add_pod`."""
        ...


class ForecastPlugin(Protocol):
    """`expect_pods`: for policies that are defined with knowledge of the workload. Only `windlass replay` calls it."""

    def expect_pods(self, pods: Sequence[PodInfo]) -> None:
        """Receive a pod for each task of the trace, not in their order of arrival.

        Called once, before the first pod.
        """
        ...


class EquivalencePlugin(Protocol):
    """`equivalence_key`: for plugins that read more of a pod than its `PodRequirements`."""

    def equivalence_key(self, pod: Mapping[str, Any]) -> str:
        """Return a key that is equal for two pods only if this plugin treats them alike."""
        ...


class PreEnqueuePlugin(Protocol):
    """`pre_enqueue`: whether a pod may enter the active queue."""

    def pre_enqueue(self, pod: PodInfo) -> PluginStatus:
        """Return SUCCESS, or UNSCHEDULABLE with the reason, which is shown unless empty.

        Called again when the pod changes.
        """
        ...


class QueueSortPlugin(Protocol):
    """`queue_sort`: the order of the active queue. Exactly one is used."""

    def queue_sort(self, pod: PodInfo) -> Any:
        """Return a comparable key of one fixed type; the smallest goes first."""
        ...


class PreFilterPlugin(Protocol):
    """`pre_filter`: once per batch, before filters."""

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """Return SUCCESS, a rejection, or SKIP, which skips this plugin's methods from `filter` to `pre_bind`."""
        ...


class FilterPlugin(Protocol):
    """`filter`: which nodes can run the pod. Filters run in the order of registration."""

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """Return the rejected rows, grouped by reason. A row may be in several groups. An empty result accepts all."""
        ...


class SupplyPlugin(Protocol):
    """`supplies`: for plugins that provide an extended resource on nodes that have none of it allocatable."""

    def supplies(self, resource: str) -> bool:
        """Return whether NodeResourcesFit leaves such nodes to this plugin's `filter`."""
        ...

    def supply_events(self) -> Sequence[ClusterEvent]:
        """Return the events that can change the result of `supplies`."""
        ...


class PostFilterPlugin(Protocol):
    """`post_filter`: called if no node fits, for example to preempt pods."""

    def post_filter(self, pod: PodInfo, cluster: Preview) -> PostFilterResult | None:
        """Return a nomination, or None. Plugins run in order until one returns a result with a node."""
        ...


class Preview(Protocol):
    """The queries available to `post_filter`."""

    def candidates(self) -> Sequence[str]:
        """Return the nodes that were rejected for reasons that preemption could resolve."""
        ...

    def total(self) -> int:
        """Return the number of nodes."""
        ...

    def pods(self, node_name: str) -> Sequence[PodInfo]:
        """Return the pods on a node."""
        ...

    def fits_each(self, trials: Sequence[tuple[str, Sequence[PodInfo]]]) -> Sequence[bool]:
        """Return, for each (node, pods), whether the pod would pass all filters on the node without those pods.

        Pass many nodes in one call: that costs little more than one node.
        """
        ...

    def version(self, node_name: str) -> int:
        """Return a number that changes whenever the results for a node, for equivalent pods, may have changed."""
        ...

    def disruption_budgets(self) -> Sequence[Mapping[str, Any]]:
        """Return the PodDisruptionBudgets of all namespaces, as API objects."""
        ...


@dataclass(frozen=True, slots=True)
class PostFilterResult:
    """The `victims` to delete and the node to nominate. `node_name` is empty if nothing helps. Users see `message`.

    As soon as the pod passes all filters on its nominated node, it is bound there without scoring.
    """

    node_name: str = ""
    victims: Sequence[PodInfo] = ()
    message: str = ""


class ScorePlugin(Protocol):
    """`score`: rates each node from 0 to 100; higher is better. The score is multiplied by the plugin's weight."""

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """Return one float per row; None when all are equal."""
        ...


class DeviceChoicePlugin(Protocol):
    """`choose_device`: which device a pod's `device_share` is put on. Without such a plugin, pods get whole devices."""

    def choose_device(self, pod: PodInfo, nodes: NodeColumns) -> int | None:
        """Return a column of `free_shares` with enough left, or None to defer to the plugin with the next lower weight.

        `nodes` has one row, the selected node. If all plugins defer, the pod gets the first device that fits.
        """
        ...


class ReservePlugin(Protocol):
    """`reserve` and `unreserve`: a pod was assigned to a node, or the assignment was undone.

    Synchronous and in memory.
    """

    def reserve(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Reserve what the pod needs. Any result other than SUCCESS undoes the assignment."""
        ...

    def unreserve(self, pod: PodInfo, node_name: str) -> None:
        """Release the reservation. Must be idempotent, safe without `reserve`, and never raise."""
        ...


class PermitPlugin(Protocol):
    """`permit`: delays or rejects a pod before binding. Other pods are scheduled meanwhile."""

    async def permit(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Return SUCCESS once the pod may be bound, or a rejection. Cancelled after the configured timeout."""
        ...


class PreBindPlugin(Protocol):
    """`pre_bind`: prepares what the pod needs before it is bound, such as a volume."""

    async def pre_bind(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Prepare for the binding. Must be idempotent: it runs again if a later step fails."""
        ...


class WaitingPlugin(Protocol):
    """`waits_for`: for plugins whose `permit` or `pre_bind` may take long."""

    def waits_for(self, pod: PodInfo) -> str:
        """Return a message about what the pod is waiting for, or ''. Called while a binding is slow."""
        ...


class BindPlugin(Protocol):
    """`bind`: writes the binding. Without such a plugin, the framework posts a Binding."""

    async def bind(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Bind the pod, or return SKIP."""
        ...


class PostBindPlugin(Protocol):
    """`post_bind`: a notification that the pod is bound."""

    def post_bind(self, pod: PodInfo, node_name: str) -> None:
        """Handle a successful binding."""
        ...


@dataclass(frozen=True, slots=True)
class SchedulerPluginRegistration:
    """An item that `register_scheduler_plugins` returns: a unique name, a default weight and a `build` function.

    `build` receives the plugin's own section of the scheduler's configuration. `check_options` returns the mistakes in
    such a section, for `windlass plugins check`. Without it, the plugin's configuration schema is used.
    `replaces` names the scheduler plugins that this one turns off. It may reuse such a name.
    """

    name: str
    build: Callable[[Mapping[str, Any]], Any]
    weight: float = 1.0
    enabled_by_default: bool = True
    check_options: Callable[[Mapping[str, Any]], Sequence[str]] | None = None
    replaces: str | Sequence[str] = ()


def without_options(name: str, create: Callable[[], Any], **fields: Any) -> SchedulerPluginRegistration:
    """Register a plugin that takes no options of its own. `fields` are the registration's others."""

    def check_options(options: Mapping[str, Any]) -> list[str]:
        return [f"accepts only the options enabled and weight, but got {', '.join(sorted(options))}"] if options else []

    def build(options: Mapping[str, Any]) -> Any:
        if options:
            raise ValueError(check_options(options)[0])
        return create()

    return SchedulerPluginRegistration(name, build, check_options=check_options, **fields)

"""Applies informer events to the node table and the queue, and collects the events that wake waiting pods."""

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from windlass.apimachinery.meta import is_terminal
from windlass.logs import get_logger
from windlass.plugin.interfaces.arrays import Counts
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.cache.podinfo import PodParser, scheduler_name_of
from windlass_scheduler.framework.metrics import PLUGIN_FAILURES
from windlass_scheduler.framework.queue import Place, QueuedPod, SchedulingQueue

logger = get_logger(__name__)


class Change(NamedTuple):
    """A change of an object that a plugin depends on, with its queueing hint."""

    plugin: str
    hint: Callable[[PodInfo, Mapping[str, Any] | None, Mapping[str, Any] | None], bool] | None
    old: Mapping[str, Any] | None
    new: Mapping[str, Any] | None

    def concerns(self, pod: PodInfo) -> bool:
        """Return whether the queueing hint selects this pod. A hint that raises selects every pod."""
        if self.hint is None:
            return False
        try:
            return bool(self.hint(pod, self.old, self.new))
        except Exception:
            PLUGIN_FAILURES.labels(self.plugin, "queueing_hint").inc()
            logger.exception("scheduler plugin failed", plugin=self.plugin, extension_point="queueing_hint")
            return True


@dataclass(slots=True)
class ClusterEvents:
    """The events since the last scheduling cycle: rows that may fit a pod now, placed pods, and other changes.

    A change of a namespace's labels counts as placed pods, because it affects inter-pod affinity.
    """

    rows: set[int] = field(default_factory=set)
    pods_placed: bool = False
    changes: list[Change] = field(default_factory=list)
    activated: set[str] = field(default_factory=set)

    def row_array(self, size: int) -> Counts:
        """Return the rows that still exist, in order."""
        return np.array(sorted(row for row in self.rows if row < size), dtype=np.int64)


def _uid(obj: Mapping[str, Any]) -> str:
    metadata = obj["metadata"]
    return str(metadata.get("uid") or f"{metadata.get('namespace', '')}/{metadata['name']}")


class ClusterTracker:
    """The informer event handlers. All of them are idempotent."""

    def __init__(
        self,
        table: NodeTable,
        queue: SchedulingQueue,
        parser: PodParser,
        *,
        scheduler_names: Collection[str],
        on_gated: Callable[[QueuedPod], None],
        on_unreadable: Callable[[Mapping[str, Any], str], None],
    ) -> None:
        self._table = table
        self._queue = queue
        self._parser = parser
        self._scheduler_names = scheduler_names
        self._unserved: set[str] = set()
        self._on_gated = on_gated
        self._on_unreadable = on_unreadable
        self._events = ClusterEvents()
        self._has_events = asyncio.Event()

    async def wait_for_events(self) -> None:
        """Wait until there are events that `take_events` has not returned."""
        await self._has_events.wait()

    def take_events(self) -> ClusterEvents | None:
        """Return the events since the last call, or None if there are none."""
        if not self._has_events.is_set():
            return None
        self._has_events.clear()
        events = self._events
        self._events = ClusterEvents()
        return events

    def record_row_change(self, row: int | None) -> None:
        """Record that a row has more free capacity or has otherwise changed."""
        if row is not None:
            self._events.rows.add(row)
            self._has_events.set()

    def record_change(self, change: Change) -> None:
        """Record a change of an object that a plugin depends on."""
        if self._queue.awaits_events():
            self._events.changes.append(change)
            self._has_events.set()

    def activate(self, uids: Iterable[str]) -> None:
        """Record that a plugin has requested a retry of some pods."""
        self._events.activated.update(uids)
        self._has_events.set()

    def unserved(self) -> int:
        """Return the number of pending pods whose `schedulerName` matches no profile."""
        return len(self._unserved)

    # -- nodes

    def on_node(self, _event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
        """Handle an event of the node informer: `new` None means deleted."""
        if new is None:
            if old is not None:
                self._table.remove_node(old["metadata"]["name"])
                self._queue.record_node_change()
            return
        try:
            changed = self._table.set_node(new)
        except (ValueError, KeyError) as error:
            logger.warning("node cannot be read", node=new["metadata"].get("name"), problem=repr(error))
            self._table.remove_node(new["metadata"]["name"])
            return
        if changed:
            self._queue.record_node_change()
            self.record_row_change(self._table.rows[new["metadata"]["name"]])

    # -- namespaces

    def on_namespace(self, _event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
        """Handle an event of the namespace informer: pod affinity may select namespaces by their labels."""
        metadata = (new or old or {})["metadata"]
        if self._table.set_namespace(metadata["name"], None if new is None else metadata.get("labels") or {}):
            self._events.pods_placed = True
            self._has_events.set()

    # -- pods

    def on_pod(self, _event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
        """Handle an event of the pod informer: `new` None means deleted."""
        if old is not None and (new is None or new["metadata"].get("uid") != old["metadata"].get("uid")):
            self._forget(old)
        if new is not None:
            self._take(new)

    def _forget(self, obj: Mapping[str, Any]) -> None:
        uid = _uid(obj)
        self._unserved.discard(uid)
        self._queue.delete(uid)
        self.record_row_change(self._table.remove_pod(uid))

    def _take(self, obj: Mapping[str, Any]) -> None:
        spec = obj.get("spec") or {}
        node_name = spec.get("nodeName")
        waits = not node_name and not obj["metadata"].get("deletionTimestamp")
        self._unserved.discard(_uid(obj))
        if waits and scheduler_name_of(obj) not in self._scheduler_names:
            self._unserved.add(_uid(obj))
            return
        if is_terminal(obj) or not (node_name or waits):
            self._drop_waiting(obj, finished=is_terminal(obj))
            return
        try:
            pod = self._parser.parse(obj)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            self._on_unreadable(obj, f"pod cannot be read: {error!r}")
            return
        if node_name:
            self._place(pod, node_name)
        else:
            self._enqueue(pod)

    def _drop_waiting(self, obj: Mapping[str, Any], *, finished: bool) -> None:
        """Stop scheduling a terminated or terminating pod. A bind in flight may still place a terminating one."""
        uid = _uid(obj)
        self._queue.delete(uid)
        if finished:
            self.record_row_change(self._table.remove_pod(uid))

    def _place(self, pod: PodInfo, node_name: str) -> None:
        self._queue.delete(pod.uid)
        before = self._table.version
        left = self._table.placements.row_of(pod.uid)
        was_assumed = self._table.is_assumed(pod.uid)
        self._table.set_pod(pod, node_name)
        if self._table.version != before:
            self.record_row_change(left)
        if was_assumed or self._table.version != before:
            self._events.pods_placed = True
            self._has_events.set()

    def _enqueue(self, pod: PodInfo) -> None:
        queued = self._queue.add(pod)
        if queued.place is Place.GATED:
            self._on_gated(queued)

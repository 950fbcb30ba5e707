"""Calls plugins at their extension points, validates their results, and contains their failures.

A plugin that raises, exits or returns an invalid result is named in the log and in a metric. Only that scheduling cycle
fails, and the pod is retried after its back-off. Plugins are trusted code and are not isolated from the process.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np

from windlass.errors import PluginError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.arrays import Mask, Scores
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import (
    SUCCESS,
    ClusterEvent,
    Code,
    PluginStatus,
    PostFilterResult,
    Preview,
    Rejection,
    SchedulerHandle,
    SchedulerPluginRegistration,
)
from windlass_scheduler.default_preemption import UNFINISHED
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.metrics import PLUGIN_FAILURES
from windlass_scheduler.shapes import Sharing

logger = get_logger(__name__)
_PLAIN = frozenset({Code.SUCCESS, Code.SKIP})
_SEES_PLACEMENTS = ("add_pod", "remove_pod", "reserve", "unreserve", "permit", "pre_bind", "bind", "post_bind")
_CACHEABLE = ("pre_filter", "filter", "score")
_UNRELATED_TO_SCORES = frozenset({"enabled", "ignored_resources"})


class PluginFailureError(PluginError):
    """A plugin raised an exception or returned an invalid result."""

    def __init__(self, plugin: str, extension_point: str, problem: str) -> None:
        super().__init__(f"scheduler plugin {plugin!r} failed in {extension_point}: {problem}")
        self.plugin = plugin


@dataclass(frozen=True, slots=True)
class LoadedPlugin:
    """A plugin instance with its name and weight."""

    name: str
    weight: float
    plugin: Any
    row_local: bool
    has_default_score: bool = False
    """Whether the user did not ask for its score, so that a plugin with `replaces_default_scores` turns it off."""


def _load(registration: SchedulerPluginRegistration, config: Mapping[str, Any]) -> LoadedPlugin:
    options = {name: value for name, value in config.items() if name not in {"enabled", "weight"}}
    try:
        plugin = registration.build(options)
    except (Exception, SystemExit) as error:
        detail = ", ".join([repr(error), *getattr(error, "__notes__", ())])  # a note names the plugin's distribution
        raise PluginError(f"scheduler plugin {registration.name!r} cannot be built: {detail}") from error
    weight = config.get("weight", registration.weight)
    if not isinstance(weight, int | float) or not math.isfinite(weight):
        raise PluginError(f"scheduler plugin {registration.name!r}: weight must be a number, not {weight!r}")
    row_local = bool(getattr(plugin, "row_local", not _has_state(plugin)))
    has_default_score = getattr(plugin, "has_default_score", False) and config.keys() <= _UNRELATED_TO_SCORES
    return LoadedPlugin(registration.name, float(weight), plugin, row_local, has_default_score)


def _sharing(plugin: Any) -> Any:
    return Sharing.PER_SHAPE if getattr(plugin, "per_shape", False) else getattr(plugin, "sharing", None)


def _reads_only_columns(plugin: Any) -> bool:
    return isinstance(getattr(plugin, "sharing", None), Sharing)


def _has_state(plugin: Any) -> bool:
    """Return whether a plugin's results may depend on its own record of placements, which the cache cannot see."""
    return all(any(callable(getattr(plugin, name, None)) for name in names) for names in (_SEES_PLACEMENTS, _CACHEABLE))


def load_plugins(
    registrations: Sequence[SchedulerPluginRegistration], config: Mapping[str, Mapping[str, Any]]
) -> list[LoadedPlugin]:
    """Build the enabled plugins in order. Raises PluginError for duplicate names and sections of unknown plugins."""
    names = [registration.name for registration in registrations]
    duplicates = sorted({name for name in names if names.count(name) > 1})
    if duplicates:
        raise PluginError(f"scheduler plugins registered more than once: {', '.join(duplicates)}")
    unknown = sorted(set(config) - set(names))
    if unknown:
        raise PluginError(
            f"configuration for unknown scheduler plugins: {', '.join(unknown)}; known: {', '.join(names)}"
        )
    loaded = []
    for registration in registrations:
        section = config.get(registration.name, {})
        if section.get("enabled", registration.enabled_by_default):
            loaded.append(_load(registration, section))
    return loaded


def _default_queue_sort(pod: PodInfo) -> tuple[int, str]:
    return (-pod.priority, pod.created)


class PreFiltered(NamedTuple):
    """The PreFilter result: the plugins that skip the pod, any rejection, and the allowed nodes (None for all).

    An entry `NAME.score` in `skipped` turns off only that extension point.
    """

    skipped: frozenset[str]
    status: PluginStatus = SUCCESS
    node_names: frozenset[str] | None = None

    @property
    def rejected_by(self) -> str:
        """The plugin that rejected the pod, '' when none did."""
        return self.status.plugin


class Framework:
    """The plugins of one scheduler, by extension point."""

    def __init__(self, plugins: Sequence[LoadedPlugin]) -> None:
        self.plugins = plugins
        self._by_point: dict[str, list[LoadedPlugin]] = {}
        self._not_skipped: dict[tuple[str, frozenset[str]], list[LoadedPlugin]] = {}
        self._not_started: set[str] = set()
        for loaded in self._with("set_suppliers"):
            loaded.plugin.set_suppliers([supplier.plugin for supplier in self._with("supply_events")])
        sorters = self._with("queue_sort")
        if len(sorters) > 1:
            raise PluginError(f"more than one queue_sort plugin: {', '.join(loaded.name for loaded in sorters)}")
        self._sorter = sorters[0] if sorters else None
        self.sorter_name = sorters[0].name if sorters else ""
        self.row_local_plugins = frozenset(loaded.name for loaded in plugins if loaded.row_local)
        self._versioned = [loaded for loaded in plugins if hasattr(loaded.plugin, "score_version")]
        only_scoring = {loaded.name for loaded in self._versioned if not hasattr(loaded.plugin, "filter")}
        self.tracking_plugins = frozenset(loaded.name for loaded in self._with("add_pod")) - only_scoring
        self.other_plugins = frozenset(loaded.name for loaded in plugins if not loaded.row_local)
        self.wide_plugins = self.other_plugins | self.tracking_plugins
        self.caches_pre_filter = all(
            getattr(loaded.plugin, "stable_skip", False) or loaded.row_local or not _has_state(loaded.plugin)
            for loaded in self._with("pre_filter")
        )
        """Whether a SKIP also applies to the following pods of a batch."""
        cached = [loaded for loaded in (*self._with("filter"), *self._with("score")) if loaded.row_local]
        sharing = {loaded.name: _sharing(loaded.plugin) for loaded in cached}
        self.per_pod_plugins = frozenset(name for name, how in sharing.items() if how is Sharing.PER_POD)
        self.shares_shapes = all(isinstance(how, Sharing) for how in sharing.values())
        """Whether pods of different classes can share cached results."""
        self.pod_reading_plugins = frozenset(loaded.name for loaded in cached if not _reads_only_columns(loaded.plugin))
        """The row-local plugins whose results may depend on the labels of placed pods."""
        self._replacing = [
            loaded.name for loaded in plugins if getattr(loaded.plugin, "replaces_default_scores", False)
        ]

    def _with(self, extension_point: str) -> list[LoadedPlugin]:
        found = self._by_point.get(extension_point)
        if found is None:
            found = [loaded for loaded in self.plugins if callable(getattr(loaded.plugin, extension_point, None))]
            self._by_point[extension_point] = found
        return found

    def equivalence_keys(self, obj: Mapping[str, Any]) -> list[str]:
        """Return a pod's equivalence keys beyond its requirements. If a plugin fails, the pod equals no other."""
        keys = []
        for loaded in self._with("equivalence_key"):
            try:
                keys.append(str(self._call(loaded, "equivalence_key", obj)))
            except PluginFailureError:
                keys.append(str(obj["metadata"].get("uid")))
        return keys

    def _call(self, loaded: LoadedPlugin, extension_point: str, *arguments: Any) -> Any:
        try:
            return getattr(loaded.plugin, extension_point)(*arguments)
        except (Exception, SystemExit) as error:
            raise self.failure(loaded.name, extension_point, error) from error

    def failure(self, plugin: str, extension_point: str, problem: BaseException | str) -> PluginFailureError:
        """Log and count a plugin's failure and return the error to raise."""
        PLUGIN_FAILURES.labels(plugin, extension_point).inc()
        cause = problem if isinstance(problem, BaseException) else None
        logger.error(
            "scheduler plugin failed",
            plugin=plugin,
            extension_point=extension_point,
            problem=repr(problem),
            exc_info=cause,
        )
        if isinstance(problem, str):
            self._report_to_guard(plugin, extension_point, problem)
        reported = isinstance(problem, str | WindlassError)  # the guard of a third-party plugin already names it
        return PluginFailureError(plugin, extension_point, str(problem) if reported else repr(problem))

    def _report_to_guard(self, plugin: str, extension_point: str, problem: str) -> None:
        """Let the guard of a third-party plugin record an invalid result, which only the scheduler can recognize."""
        for loaded in self._with("report_failure"):
            if loaded.name == plugin:
                loaded.plugin.report_failure(extension_point, problem)

    def _status(self, loaded: LoadedPlugin, extension_point: str, *arguments: Any) -> PluginStatus:
        status = self._call(loaded, extension_point, *arguments)
        if not isinstance(status, PluginStatus):
            raise self.failure(loaded.name, extension_point, f"returned {type(status).__name__}, not PluginStatus")
        return status if status.code in _PLAIN else replace(status, plugin=loaded.name)

    # -- start-up and cluster events

    async def start(self, handle: SchedulerHandle) -> None:
        """Start the plugins that implement `start`, in order. Raises PluginFailureError."""
        starting = self._with("start")
        self._not_started = {loaded.name for loaded in starting}
        for loaded in starting:
            try:
                await loaded.plugin.start(handle)
            except (Exception, SystemExit) as error:
                raise self.failure(loaded.name, "start", error) from error
            self._not_started.discard(loaded.name)

    def stop(self) -> None:
        """Stop the plugins that implement `stop`, except those whose `start` was interrupted."""
        for loaded in self._with("stop"):
            if loaded.name in self._not_started:
                continue
            with suppress(PluginFailureError):  # logged and counted
                self._call(loaded, "stop")

    def events(self) -> list[tuple[str, ClusterEvent]]:
        """Return the cluster events that each plugin's results depend on, besides the node table."""
        return [
            (loaded.name, event)
            for loaded in self._with("events_to_register")
            for event in self._call(loaded, "events_to_register")
        ]

    def registers_events(self, plugin: str) -> bool:
        """Return whether a plugin registers the cluster events that can make a pod schedulable."""
        return any(loaded.name == plugin for loaded in self._with("events_to_register"))

    def expect_pods(self, pods: Sequence[PodInfo]) -> None:
        """Give a trace's pods to the plugins that accept them. Raises PluginFailureError."""
        for loaded in self._with("expect_pods"):
            self._call(loaded, "expect_pods", pods)

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """Notify the plugins that track pods. A failure is logged, and that plugin misses this pod."""
        self._track("add_pod", pod, node_name)

    def remove_pod(self, pod: PodInfo, node_name: str) -> None:
        """Notify the plugins that track pods of a removal."""
        self._track("remove_pod", pod, node_name)

    def _track(self, extension_point: str, pod: PodInfo, node_name: str) -> None:
        for loaded in self._with(extension_point):
            try:
                self._call(loaded, extension_point, pod, node_name)
            except PluginFailureError:
                continue  # logged and counted

    # -- the queue

    def queue_sort(self, pod: PodInfo) -> Any:
        """Return the pod's sort key. If the plugin fails, the pod sorts last, so that it is not lost."""
        if self._sorter is None:
            return _default_queue_sort(pod)
        try:
            return (0, self._call(self._sorter, "queue_sort", pod))
        except PluginFailureError:
            return (1, _default_queue_sort(pod))

    def pre_enqueue(self, pod: PodInfo, skipped: frozenset[str] = frozenset()) -> PluginStatus:
        """Return the first rejection, or SUCCESS. A plugin that fails rejects."""
        for loaded in self._active_plugins("pre_enqueue", skipped):
            try:
                status = self._status(loaded, "pre_enqueue", pod)
            except PluginFailureError as error:
                return PluginStatus(Code.ERROR, str(error))
            if status.code is not Code.SUCCESS:
                return status
        return SUCCESS

    # -- the scheduling cycle

    def pre_filter(self, pod: PodInfo, nodes: TableView) -> PreFiltered:
        """Run the PreFilter plugins, up to the first rejection, to find which plugins take part for this pod."""
        skipped: set[str] = set()
        names: frozenset[str] | None = None
        for loaded in self._with("pre_filter"):
            status = self._status(loaded, "pre_filter", pod, nodes)
            if status.code is Code.SKIP:
                skipped.add(loaded.name)
            elif status.code is Code.ERROR:
                raise self.failure(loaded.name, "pre_filter", status.message)
            elif status.code is not Code.SUCCESS:
                return PreFiltered(frozenset(skipped), status)
            elif status.node_names is not None:
                names = status.node_names if names is None else names & status.node_names
        return PreFiltered(frozenset(skipped | self._replaced_scores(skipped)), SUCCESS, names)

    def _replaced_scores(self, skipped: set[str]) -> set[str]:
        return {
            f"{loaded.name}.score"
            for name in self._replacing
            if name not in skipped
            for loaded in self.plugins
            if loaded.has_default_score and loaded.name != name
        }

    def score_versions(self) -> list[tuple[str, object]]:
        """Return the name and `score_version` of each plugin that has one."""
        return [(loaded.name, loaded.plugin.score_version) for loaded in self._versioned]

    def is_row_local(self, skipped: frozenset[str]) -> bool:
        """Return whether all participating plugins are row-local."""
        return self.other_plugins <= skipped

    def _rejections(self, loaded: LoadedPlugin, pod: PodInfo, nodes: TableView) -> Sequence[Rejection]:
        rejections = self._call(loaded, "filter", pod, nodes)
        if not isinstance(rejections, (list, tuple)):
            raise self.failure(loaded.name, "filter", f"returned {type(rejections).__name__}, not a list of Rejection")
        for rejection in rejections:
            rows = getattr(rejection, "rows", None)
            if not isinstance(rows, np.ndarray) or rows.shape != (nodes.size,) or rows.dtype != np.bool_:
                raise self.failure(loaded.name, "filter", f"rows must be {nodes.size} booleans")
        return rejections

    def feasible(self, pod: PodInfo, nodes: TableView, skipped: frozenset[str]) -> Mask:
        """Return which rows pass every filter."""
        mask = nodes.valid().copy()
        for _, rejections in self.rejections_by_plugin(pod, nodes, skipped):
            for rejection in rejections:
                mask &= ~rejection.rows
        return mask

    def rejections_by_plugin(
        self, pod: PodInfo, nodes: TableView, skipped: frozenset[str]
    ) -> Iterator[tuple[str, Sequence[Rejection]]]:
        """Yield each filter plugin's rejections."""
        for loaded in self._active_plugins("filter", skipped):
            yield loaded.name, self._rejections(loaded, pod, nodes)

    def scores(self, pod: PodInfo, nodes: TableView, skipped: frozenset[str]) -> Iterator[tuple[str, Scores]]:
        """Yield each plugin's weighted scores."""
        for loaded in self._active_plugins("score", skipped):
            scores = self._call(loaded, "score", pod, nodes)
            if scores is None:
                continue
            if not isinstance(scores, np.ndarray) or scores.shape != (nodes.size,) or np.isnan(scores).any():
                raise self.failure(loaded.name, "score", f"scores must be {nodes.size} numbers")
            yield loaded.name, scores * loaded.weight

    def total_score(self, pod: PodInfo, nodes: TableView, skipped: frozenset[str]) -> Scores:
        """Return the weighted sum of all scores."""
        total = np.zeros(nodes.size, dtype=np.float64)
        for _, scores in self.scores(pod, nodes, skipped):
            total += scores
        return total

    def explain(self, pod: PodInfo, nodes: TableView) -> Diagnosis:
        """Run the filters again and count the reasons why no row fits. `nodes` must cover all rows."""
        alive = nodes.valid().copy()
        diagnosis = Diagnosis(total=int(alive.sum()))
        found = self.pre_filter(pod, nodes)
        if found.rejected_by:
            diagnosis.pre_filter_message = found.status.message
            diagnosis.rejecters.append(found.rejected_by)
            return diagnosis
        resolvable = alive.copy()
        for plugin, rejections in self.rejections_by_plugin(pod, nodes, found.skipped):
            rejected = np.zeros(nodes.size, dtype=np.bool_)
            for rejection in rejections:
                rows = rejection.rows & alive
                count = int(rows.sum())
                if count:
                    diagnosis.reasons[rejection.reason] += count
                    rejected |= rows
                if rejection.unresolvable:
                    resolvable &= ~rows
            if rejected.any():
                diagnosis.rejecters.append(plugin)
            alive &= ~rejected
        diagnosis.candidates = nodes.names(resolvable & ~alive)
        return diagnosis

    def post_filter(self, pod: PodInfo, preview: Preview) -> PostFilterResult:
        """Run the PostFilter plugins. Return the first result with a node, or else all messages combined."""
        messages = []
        for loaded in self._with("post_filter"):
            result = self._call(loaded, "post_filter", pod, preview)
            if result is None:
                continue
            if not isinstance(result, PostFilterResult):
                raise self.failure(
                    loaded.name, "post_filter", f"returned {type(result).__name__}, not PostFilterResult"
                )
            if result.node_name or result is UNFINISHED:
                return result
            messages.append(result.message)
        return PostFilterResult(message=" ".join(message for message in messages if message))

    def _active_plugins(self, extension_point: str, skipped: frozenset[str]) -> list[LoadedPlugin]:
        found = self._not_skipped.get((extension_point, skipped))
        if found is None:
            found = [
                loaded
                for loaded in self._with(extension_point)
                if skipped.isdisjoint((loaded.name, f"{loaded.name}.{extension_point}"))
            ]
            self._not_skipped[extension_point, skipped] = found
        return found

    def choose_device(self, pod: PodInfo, node: TableView, skipped: frozenset[str]) -> int | None:
        """Return the device for a pod's share on the view's one node.

        None if none fits, which filters should prevent.
        """
        share = pod.requirements.device_share
        assert share is not None
        fitting: list[int] = np.flatnonzero(node.free_shares(share.resource)[0] >= share.thousandths).tolist()
        if not fitting:
            return None
        for loaded in sorted(self._active_plugins("choose_device", skipped), key=lambda loaded: -loaded.weight):
            device = self._call(loaded, "choose_device", pod, node)
            if device is None:
                continue
            if not isinstance(device, int | np.integer) or device not in fitting:
                raise self.failure(loaded.name, "choose_device", f"returned {device!r}, but only {fitting} fit the pod")
            return int(device)
        return fitting[0]

    def reserve(self, pod: PodInfo, node_name: str, skipped: frozenset[str]) -> PluginStatus:
        """Run the Reserve plugins. The first rejection unreserves all of them."""
        for loaded in self._active_plugins("reserve", skipped):
            try:
                status = self._status(loaded, "reserve", pod, node_name)
            except PluginFailureError as error:
                status = PluginStatus(Code.ERROR, str(error))
            if status.code is not Code.SUCCESS:
                self.unreserve(pod, node_name, skipped)
                return status
        return SUCCESS

    def unreserve(self, pod: PodInfo, node_name: str, skipped: frozenset[str]) -> None:
        """Run every `unreserve` in reverse order, even if some fail."""
        for loaded in reversed(self._active_plugins("unreserve", skipped)):
            with suppress(PluginFailureError):  # logged and counted; the other plugins must still unreserve
                self._call(loaded, "unreserve", pod, node_name)

    # -- the binding cycle

    async def run_async(
        self, extension_point: str, pod: PodInfo, node_name: str, skipped: frozenset[str] = frozenset()
    ) -> PluginStatus:
        """Run `permit` or `pre_bind` until a plugin rejects the pod, or `bind` until a plugin does not skip it."""
        last = PluginStatus(Code.SKIP)
        for loaded in self._active_plugins(extension_point, skipped):
            try:
                last = await getattr(loaded.plugin, extension_point)(pod, node_name)
            except (Exception, SystemExit) as error:  # noqa: BLE001 - plugin isolation: named in log and metric
                return PluginStatus(Code.ERROR, str(self.failure(loaded.name, extension_point, error)))
            if not isinstance(last, PluginStatus):
                return PluginStatus(
                    Code.ERROR, str(self.failure(loaded.name, extension_point, "returned no PluginStatus"))
                )
            if last.code is not (Code.SKIP if extension_point == "bind" else Code.SUCCESS):
                return replace(last, plugin=loaded.name)
        return last if extension_point == "bind" else SUCCESS

    def has(self, extension_point: str, skipped: frozenset[str] = frozenset()) -> bool:
        """Return whether any plugin takes part at an extension point."""
        return bool(self._active_plugins(extension_point, skipped))

    def waits_for(self, pod: PodInfo) -> str:
        """Return what a pod's binding waits for; '' if no plugin reports anything."""
        for loaded in self._with("waits_for"):
            try:
                reported = str(self._call(loaded, "waits_for", pod))
            except PluginFailureError:
                continue  # logged and counted
            if reported:
                return reported
        return ""

    def post_bind(self, pod: PodInfo, node_name: str) -> None:
        """Run the PostBind plugins."""
        for loaded in self._with("post_bind"):
            with suppress(PluginFailureError):  # logged and counted; the pod is already bound
                self._call(loaded, "post_bind", pod, node_name)

"""Places pods of one class in sequence, without calling every plugin for every node each time.

For each class the planner keeps one vector: the weighted score of every feasible row, and minus infinity elsewhere. The
best row is its argmax. A placement changes only that row. Its new score comes from a look-ahead vector, which is
evaluated for all rows at once as if each had one more pod of the class ("level" 1), then two, and so on. Other changes
(other classes, nodes, deleted pods) are detected through the table's row versions, and only those rows are evaluated
again. A typical decision thus costs one argmax and a few scalar updates, and equals a full evaluation.

A row is a node in the `NodeTable`. A plugin is *row-local* if its result for a row depends on that row alone, and only
such results are cached. The others, such as pod affinity, are *multi-row*, and run for each pod. `place` shows the
steps: find the class's state, refresh it, take the best row, assume the pod there, and advance the state.

Small classes share the vector of their shape (`windlass_scheduler.shapes`), and add the remaining scores for each pod.

Two alternatives were rejected. A heap of rows is faster for very many nodes, but each rebuild costs a Python object per
node. Evaluating the changed row immediately costs about 60 microseconds of NumPy calls per decision.
"""

from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Scores
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.runtime import Framework, PreFiltered
from windlass_scheduler.shapes import shape_of

MAX_CLASSES = 64
LARGE_BATCH = 16
"""A class with at least this many pods gets its own vector."""
LOOKAHEAD_ROWS = 2048
"""How many rows one look-ahead evaluates. That costs little more than a single row."""
TIE_SPAN = 1e-6
"""Scores that differ by less are treated as equal, and the seeded row order breaks the tie."""


@dataclass(slots=True, eq=False)
class _ClassState:
    """What the planner remembers about one class, or about one shape that several small classes share.

    The fields form three groups: the cached vector, the plugins that it covers, and the look-ahead that keeps it
    current. The invariant is that `scores` equals a full evaluation whenever `version` is the table's, no plugin is
    `outdated`, and `named_rows` is None. `BatchPlanner._refresh` establishes it, and `_advance` preserves it.
    """

    is_shared: bool
    """Whether it serves a shape. The next pod may then be of another class, so `pre_filter` runs for each pod."""
    unshared: frozenset[str]
    """The row-local plugins that read more of a pod than its shape. Empty unless `is_shared`."""
    tie_shift: int
    """Rotates the order that breaks ties, so that different classes do not all prefer the same of equal rows."""

    # The cached vector.
    scores: Scores = field(default_factory=lambda: np.empty(0))
    """The weighted score of each row from the cached plugins, or minus infinity if one of them rejects the row."""
    version: int = -1
    """The table's version for which `scores` is valid. -1 forces a full evaluation."""
    outdated: set[str] = field(default_factory=set)
    """The plugins whose input has changed outside the table, which no version would show."""

    # The last result of `pre_filter`, and what follows from it. The framework takes the plugins to skip, not to run.
    rejected: bool = False
    """Whether it rejected the pod on all rows."""
    named_rows: Counts | None = None
    """The only rows that it allows, if it names any. These few are evaluated for each pod, and `scores` is not used."""
    skipped: frozenset[str] = frozenset()
    """The plugins that do not apply to the pod."""
    skip_in_cache: frozenset[str] = frozenset()
    """The plugins that `scores` leaves out: the skipped, the multi-row and the unshared ones."""
    skip_per_pod: frozenset[str] | None = None
    """The plugins that the evaluation for each pod leaves out: the skipped and the cached ones. None if that is all."""

    # The look-ahead. It assumes that only this state's pods change the rows, so a new evaluation discards it.
    ahead: list[Scores] = field(default_factory=list)
    """`ahead[n][row]` is the row's score once it has received n + 1 pods since the last evaluation."""
    row_levels: Counts = field(default_factory=lambda: np.empty(0, dtype=np.int64))
    """How many pods each row has received since the last evaluation."""
    served: int = 0
    """How many placements have taken their row's new score from `ahead`."""
    disturbed: bool = False
    """Whether the last look-ahead was discarded before it served two pods. No other starts until the table is quiet."""
    streak: int = 0
    """How many pods have followed each other with no other change between them. A shape cannot know how many more
    will come, because they are of different classes, so this is its estimate."""
    placed_at: int = -1
    """The table's version after the last placement. A later `columns_version` ends the streak."""


class BatchPlanner:
    """Chooses rows in a node table and assumes pods there."""

    def __init__(self, framework: Framework, table: NodeTable, seed: int = 0) -> None:
        self._framework = framework
        self._table = table
        self._seed = seed
        self._ties: Scores = np.empty(0)
        self._states: OrderedDict[PodRequirements | str, _ClassState] = OrderedDict()
        self._last: tuple[PodRequirements, _ClassState] | None = None
        self._score_versions = framework.score_versions()

    @cached_property
    def _random(self) -> np.random.Generator:
        return np.random.default_rng(self._seed)

    def try_out(self, pod: PodInfo, more: int) -> int | Diagnosis:
        """Like `place`, for a planner that is not kept: the last pod on the only node needs no scores and no cache."""
        if more or self._table.size != 1:
            return self.place(pod, more)
        skipped = self.skipped_if_fits(pod, 0)
        if skipped is None:
            return self.place(pod, more)
        self._assume(pod, 0, skipped)
        return 0

    def place(self, pod: PodInfo, more: int = 0) -> int | Diagnosis:
        """Assume the pod on the best row and return that row, or a diagnosis if no row fits.

        `more` is the number of pods of the same class that follow, which determines the look-ahead. Raises
        PluginFailureError.
        """
        self._check_score_versions()
        state = self._state(pod.requirements.row_class, more)
        self._refresh(state, pod)
        if self._table.size and not state.rejected:
            row = self._best_row(state, pod)
            if row is not None:
                state.streak = state.streak + 1 if state.placed_at >= self._table.columns_version else 0
                self._assume(pod, row, state.skipped)
                state.placed_at = self._table.version
                self._advance(state, pod, row, max(more, state.streak) if state.is_shared else more)
                return row
        return self.explain(pod)

    def place_on(self, pod: PodInfo, row: int) -> PreFiltered:
        """Assume the pod on a row that is known to pass the filters, unless `pre_filter` rejects it.

        Return that result.
        """
        found = self._framework.pre_filter(pod, TableView(self._table, pod.requirements))
        if not found.rejected_by:
            self._assume(pod, row, found.skipped)
        return found

    def _assume(self, pod: PodInfo, row: int, skipped: frozenset[str]) -> None:
        if pod.requirements.device_share is not None:
            node = TableView(self._table, pod.requirements, np.array([row]))
            pod = replace(pod, device=self._framework.choose_device(pod, node, skipped))
        self._table.assume(pod, row)

    def _best_row(self, state: _ClassState, pod: PodInfo) -> int | None:
        if state.named_rows is not None:
            return self._best_named(state, pod, state.named_rows)
        scores = state.scores
        if state.skip_per_pod is not None:
            scores = self._with_others(pod, state.scores.copy(), state.skip_per_pod)
        row = int(scores.argmax())
        return row if scores[row] > -np.inf else None

    def _best_named(self, state: _ClassState, pod: PodInfo, rows: Counts) -> int | None:
        """Return the best of a few rows. Row-local plugins are called for these rows only, without caching."""
        if not len(rows):
            return None
        scores = self._evaluate(state, pod, rows, None)
        if state.skip_per_pod is not None and scores.max() > -np.inf:
            scores += self._with_others(pod, np.zeros(self._table.size), state.skip_per_pod)[rows]
        best = int(scores.argmax())
        return int(rows[best]) if scores[best] > -np.inf else None

    def _with_others(self, pod: PodInfo, total: Scores, skip_per_pod: frozenset[str]) -> Scores:
        """Add the results of plugins that read several rows and must run for each pod."""
        view = TableView(self._table, pod.requirements)
        for _, scores in self._framework.scores(pod, view, skip_per_pod):
            total += scores
        np.putmask(total, ~self._framework.feasible(pod, view, skip_per_pod), -np.inf)
        return total

    def invalidate(self, plugin: str) -> None:
        """Invalidate a plugin's results for the pods that it handles, because one of its inputs has changed."""
        for state in self._states.values():
            state.outdated.add(plugin)

    def _check_score_versions(self) -> None:
        versions = self._framework.score_versions()
        if versions == self._score_versions:
            return
        for plugin, version in versions:
            if (plugin, version) not in self._score_versions:
                self.invalidate(plugin)
        self._score_versions = versions

    def skipped(self, pod: PodInfo) -> frozenset[str]:
        """Return the plugins that skipped the pod that was just placed."""
        assert self._last is not None
        assert self._last[0] is pod.requirements.row_class
        return self._last[1].skipped

    def explain(self, pod: PodInfo) -> Diagnosis:
        """Return why no row fits the pod."""
        return self._framework.explain(pod, TableView(self._table, pod.requirements))

    def fits_any(self, pod: PodInfo, rows: Counts | None, *, neighbours: bool = False) -> bool:
        """Return whether the pod fits one of these rows. All rows are checked if they are None or interdependent.

        `neighbours` means that pods on other nodes have changed, which affects only multi-row plugins.
        """
        whole = TableView(self._table, pod.requirements)
        found = self._framework.pre_filter(pod, whole)
        if found.rejected_by:
            return False
        if rows is None or not self._framework.is_row_local(found.skipped):
            wanted = rows is None or len(rows) or neighbours
            return bool(wanted and self._framework.feasible(pod, whole, found.skipped).any())
        view = TableView(self._table, pod.requirements, rows)
        return bool(len(rows) and self._framework.feasible(pod, view, found.skipped).any())

    def fits(self, pod: PodInfo, row: int) -> bool:
        """Return whether the pod passes all filters on one row as the table is now."""
        return self.skipped_if_fits(pod, row) is not None

    def skipped_if_fits(self, pod: PodInfo, row: int) -> frozenset[str] | None:
        """Return the plugins that skip a pod, or None if it does not fit the row."""
        framework = self._framework
        whole = TableView(self._table, pod.requirements)
        found = framework.pre_filter(pod, whole)
        if found.rejected_by or (found.node_names is not None and self._table.names[row] not in found.node_names):
            return None
        alone = whole if self._table.size == 1 else TableView(self._table, pod.requirements, np.array([row]))
        if not framework.feasible(pod, alone, found.skipped | framework.other_plugins)[0]:
            return None
        wide_only = found.skipped | framework.row_local_plugins
        is_rejected = framework.has("filter", wide_only) and not framework.feasible(pod, whole, wide_only)[row]
        return None if is_rejected else found.skipped

    def fits_without(
        self, pod: PodInfo, rows: Sequence[int], without: Sequence[Sequence[PodInfo]]
    ) -> list[bool] | None:
        """Return for each row whether the pod passes all filters there once some of the row's pods are removed.

        Return None if rows cannot be evaluated independently: a plugin reads several rows, or counts pods itself.
        """
        framework = self._framework
        found = framework.pre_filter(pod, TableView(self._table, pod.requirements))
        if not framework.wide_plugins <= found.skipped:
            return None
        if found.rejected_by:
            return [False] * len(rows)
        view = TableView(
            self._table, pod.requirements, np.array(rows, dtype=np.int64), removed=self._table.removed(rows, without)
        )
        fits: list[bool] = framework.feasible(pod, view, found.skipped).tolist()
        return fits

    def is_alone(self, pod: PodInfo) -> bool:
        """Return whether the pod's class was the last one tried, with independent rows.

        Rows are independent if each one's filter result depended on that row alone.
        """
        if self._last is None or self._last[0] is not pod.requirements.row_class:
            return False
        return not self._last[1].rejected and self._framework.wide_plugins <= self._last[1].skipped

    def _state(self, requirements: PodRequirements, more: int) -> _ClassState:
        is_shared = self._framework.shares_shapes and more < LARGE_BATCH and requirements not in self._states
        key = shape_of(requirements) if is_shared else requirements
        state = self._states.get(key)
        if state is None:
            unshared = self._framework.per_pod_plugins if is_shared else frozenset()
            state = _ClassState(is_shared, unshared, tie_shift=int(self._random.integers(1 << 30)))
            self._states[key] = state
            if len(self._states) > MAX_CLASSES:
                self._states.popitem(last=False)
        else:
            self._states.move_to_end(key)
        self._last = requirements, state
        return state

    def _refresh(self, state: _ClassState, pod: PodInfo) -> None:
        """Bring a state up to the table's version at the least cost: evaluate no row, the changed rows, or all."""
        table = self._table
        is_current = state.version == table.version
        is_cacheable = self._framework.caches_pre_filter and state.skip_per_pod is None and not pod.requirements.claims
        if is_current and is_cacheable and not (state.outdated or state.is_shared):
            return
        if len(self._ties) < table.size:
            order = self._random.permutation(len(table.valid)).astype(np.float64)
            self._ties = order * (TIE_SPAN / len(table.valid))
            state.version = -1
        found = self._framework.pre_filter(pod, TableView(table, pod.requirements))
        state.rejected = bool(found.rejected_by)
        if state.rejected:
            state.version = -1
            return
        same_plugins = self._set_active_plugins(state, found)
        if state.named_rows is not None or (is_current and same_plugins):
            return
        ignores_labels = self._framework.pod_reading_plugins <= state.skip_in_cache
        if same_plugins and ignores_labels and state.version >= table.columns_version:
            state.version = table.version  # every binding may add labels, which must not cost the look-ahead
            return
        # Invalidate first, so that a plugin failure cannot leave a partly updated cache marked as current.
        version = state.version
        state.version = -1
        if (
            same_plugins
            and version >= (0 if state.is_shared else table.whole_version)
            and len(state.scores) == table.size
        ):
            self._update(state, pod, version)
        else:
            state.scores = self._evaluate(state, pod, None, None)
        state.version = table.version
        # The look-ahead started from the old scores. Whether it paid off decides whether another one starts.
        if state.ahead:
            state.disturbed = state.served < 2
        elif table.columns_version == version + 1:  # a single change, usually this state's own placement
            state.disturbed = False
        state.ahead = []
        state.served = 0
        state.row_levels = np.zeros(table.size, dtype=np.int64)

    def _set_active_plugins(self, state: _ClassState, found: PreFiltered) -> bool:
        """Record which plugins take part. Return whether the cached per-row results are still valid."""
        framework = self._framework
        is_outdated = not state.outdated <= found.skipped | framework.other_plugins
        state.outdated = set()
        if found.skipped != state.skipped or state.version < 0:
            skip_in_cache = found.skipped | framework.other_plugins | state.unshared
            is_outdated = is_outdated or skip_in_cache != state.skip_in_cache
            state.skipped = found.skipped
            state.skip_in_cache = skip_in_cache
            alone = framework.is_row_local(found.skipped) and not state.unshared
            state.skip_per_pod = None if alone else found.skipped | (framework.row_local_plugins - state.unshared)
        named = None if found.node_names is None else self._rows_named(found.node_names)
        is_outdated = is_outdated or (named is None) != (state.named_rows is None)
        state.named_rows = named
        return not is_outdated

    def _rows_named(self, names: frozenset[str]) -> Counts:
        rows = (self._table.rows.get(name) for name in names)
        return np.array(sorted(row for row in rows if row is not None), dtype=np.int64)

    def _update(self, state: _ClassState, pod: PodInfo, version: int) -> None:
        """Re-evaluate the rows that changed since `version`."""
        dirty = np.flatnonzero(self._table.row_versions[: self._table.size] > version)
        if len(dirty) * 4 >= self._table.size:
            state.scores = self._evaluate(state, pod, None, None)
        elif len(dirty):
            state.scores[dirty] = self._evaluate(state, pod, dirty, None)

    def _evaluate(self, state: _ClassState, pod: PodInfo, rows: Counts | None, ahead: Counts | None) -> Scores:
        view = TableView(self._table, pod.requirements, rows, ahead)
        mask = self._framework.feasible(pod, view, state.skip_in_cache)
        if ahead is None and rows is not None and len(rows) == 1 and (not mask[0] or state.named_rows is not None):
            return np.where(mask, 0.0, -np.inf)  # a single candidate needs no score
        scores = self._framework.total_score(pod, view, state.skip_in_cache)
        indexes = np.arange(self._table.size) if rows is None else rows
        scores += self._ties.take(indexes + state.tie_shift % max(1, len(self._ties)), mode="wrap")
        scores[~mask] = -np.inf
        return scores

    def _look_ahead(self, state: _ClassState, pod: PodInfo, more: int) -> None:
        """Evaluate all rows as if each had one more pod. In small clusters, evaluate several levels at once."""
        size = self._table.size
        levels = len(state.ahead) + 1 + np.arange(min(more, max(1, LOOKAHEAD_ROWS // size)))
        ahead = (levels[:, np.newaxis] - state.row_levels).ravel()
        scores = self._evaluate(state, pod, np.tile(np.arange(size), len(levels)) if len(levels) > 1 else None, ahead)
        state.ahead.extend(scores.reshape(len(levels), size))

    def _advance(self, state: _ClassState, pod: PodInfo, row: int, more: int) -> None:
        """Update the row that received a pod from the look-ahead's results."""
        if state.named_rows is not None or pod.requirements.device_share is not None:
            return
        level = int(state.row_levels[row]) + 1
        if level > len(state.ahead):
            if state.disturbed or more < 4 + self._table.size // 1000:
                return  # too few pods follow; the next refresh evaluates just this row
            state.row_levels[row] = level
            version = state.version
            state.version = -1
            self._look_ahead(state, pod, more)
            state.version = version
        state.row_levels[row] = level
        state.served += 1
        state.scores[row] = state.ahead[level - 1][row]
        state.version = self._table.version

"""Places pods of one class in sequence, without calling every plugin for every node each time.

For each class the planner keeps one vector: the weighted score of every feasible row, and minus infinity elsewhere. The
best row is its argmax. A placement changes only that row. Its new score comes from a look-ahead vector, which is
evaluated for all rows at once as if each had one more pod of the class ("level" 1), then two, and so on. Other changes
(other classes, nodes, deleted pods) are detected through the table's row versions, and only those rows are evaluated
again. A typical decision thus costs one argmax and a few scalar updates, and equals a full evaluation.

Small classes share the vector of their shape (`windlass_scheduler.shapes`), and add the remaining scores for each pod.

Two alternatives were rejected. A heap of rows is faster for very many nodes, but each rebuild costs a Python object per
node. Evaluating the changed row immediately costs about 60 microseconds of NumPy calls per decision.
"""

from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from numpy.random import Generator, default_rng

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


class _ClassState:
    """The cached results of one class.

    `final` has the results of row-local plugins, and is valid for the table's `version`. Both `only_local` and
    `only_others` omit the plugins that skip the class. The first also omits multi-row plugins, the second row-local
    ones. `used` counts the pods that one look-ahead served. `disturbed` means that the table changes between any two of
    them. `per_pod` are the row-local plugins that `final` omits because it serves a shape. `streak` counts the pods
    that were placed with no other change between them, the last one at the table's version `placed_at`.
    """

    __slots__ = (
        "disturbed",
        "final",
        "is_shared",
        "level",
        "levels",
        "named",
        "only_local",
        "only_others",
        "outdated",
        "per_pod",
        "placed_at",
        "rejected",
        "shift",
        "skipped",
        "streak",
        "used",
        "version",
    )

    def __init__(self, shift: int, per_pod: frozenset[str], *, is_shared: bool) -> None:
        self.is_shared = is_shared
        self.version = self.placed_at = -1
        self.per_pod = per_pod
        self.streak = 0
        self.shift = shift
        self.skipped: frozenset[str] = frozenset()
        self.only_local: frozenset[str] = frozenset()
        self.only_others: frozenset[str] | None = None
        self.outdated: set[str] = set()
        self.rejected = False
        self.disturbed = False
        self.used = 0
        self.named: Counts | None = None
        self.final: Scores = np.empty(0)
        self.level: Counts = np.empty(0, dtype=np.int64)
        self.levels: list[Scores] = []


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
    def _random(self) -> Generator:
        return default_rng(self._seed)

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
        if state.named is not None:
            return self._best_named(state, pod, state.named)
        scores = state.final
        if state.only_others is not None:
            scores = self._with_others(pod, state.final.copy(), state.only_others)
        row = int(scores.argmax())
        return row if scores[row] > -np.inf else None

    def _best_named(self, state: _ClassState, pod: PodInfo, rows: Counts) -> int | None:
        """Return the best of a few rows. Row-local plugins are called for these rows only, without caching."""
        if not len(rows):
            return None
        scores = self._evaluate(state, pod, rows, None)
        if state.only_others is not None and scores.max() > -np.inf:
            scores += self._with_others(pod, np.zeros(self._table.size), state.only_others)[rows]
        best = int(scores.argmax())
        return int(rows[best]) if scores[best] > -np.inf else None

    def _with_others(self, pod: PodInfo, total: Scores, only_others: frozenset[str]) -> Scores:
        """Add the results of plugins that read several rows and must run for each pod."""
        view = TableView(self._table, pod.requirements)
        for _, scores in self._framework.scores(pod, view, only_others):
            total += scores
        np.putmask(total, ~self._framework.feasible(pod, view, only_others), -np.inf)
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
            per_pod = self._framework.per_pod_plugins if is_shared else frozenset()
            state = self._states[key] = _ClassState(int(self._random.integers(1 << 30)), per_pod, is_shared=is_shared)
            if len(self._states) > MAX_CLASSES:
                self._states.popitem(last=False)
        else:
            self._states.move_to_end(key)
        self._last = requirements, state
        return state

    def _refresh(self, state: _ClassState, pod: PodInfo) -> None:
        table = self._table
        is_current = state.version == table.version
        is_cacheable = self._framework.caches_pre_filter and state.only_others is None and not pod.requirements.claims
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
        if state.named is not None or (is_current and same_plugins):
            return
        ignores_labels = self._framework.pod_reading_plugins <= state.only_local
        if same_plugins and ignores_labels and state.version >= table.columns_version:
            state.version = table.version  # every binding may add labels, which must not cost the look-ahead
            return
        # Invalidate first, so that a plugin failure cannot leave a partly updated cache marked as current.
        version = state.version
        state.version = -1
        if (
            same_plugins
            and version >= (0 if state.is_shared else table.whole_version)
            and len(state.final) == table.size
        ):
            self._update(state, pod, version)
        else:
            state.final = self._evaluate(state, pod, None, None)
        state.version = table.version
        if state.levels:
            state.disturbed = state.used < 2
        elif table.columns_version == version + 1:
            state.disturbed = False
        state.levels = []
        state.used = 0
        state.level = np.zeros(table.size, dtype=np.int64)

    def _set_active_plugins(self, state: _ClassState, found: PreFiltered) -> bool:
        """Record which plugins take part. Return whether the cached per-row results are still valid."""
        framework = self._framework
        is_outdated = not state.outdated <= found.skipped | framework.other_plugins
        state.outdated = set()
        if found.skipped != state.skipped or state.version < 0:
            only_local = found.skipped | framework.other_plugins | state.per_pod
            is_outdated = is_outdated or only_local != state.only_local
            state.skipped = found.skipped
            state.only_local = only_local
            alone = framework.is_row_local(found.skipped) and not state.per_pod
            state.only_others = None if alone else found.skipped | (framework.row_local_plugins - state.per_pod)
        named = None if found.node_names is None else self._rows_named(found.node_names)
        is_outdated = is_outdated or (named is None) != (state.named is None)
        state.named = named
        return not is_outdated

    def _rows_named(self, names: frozenset[str]) -> Counts:
        rows = (self._table.rows.get(name) for name in names)
        return np.array(sorted(row for row in rows if row is not None), dtype=np.int64)

    def _update(self, state: _ClassState, pod: PodInfo, version: int) -> None:
        """Re-evaluate the rows that changed since `version`."""
        dirty = np.flatnonzero(self._table.row_versions[: self._table.size] > version)
        if len(dirty) * 4 >= self._table.size:
            state.final = self._evaluate(state, pod, None, None)
        elif len(dirty):
            state.final[dirty] = self._evaluate(state, pod, dirty, None)

    def _evaluate(self, state: _ClassState, pod: PodInfo, rows: Counts | None, ahead: Counts | None) -> Scores:
        view = TableView(self._table, pod.requirements, rows, ahead)
        mask = self._framework.feasible(pod, view, state.only_local)
        if ahead is None and rows is not None and len(rows) == 1 and (not mask[0] or state.named is not None):
            return np.where(mask, 0.0, -np.inf)  # a single candidate needs no score
        scores = self._framework.total_score(pod, view, state.only_local)
        indexes = np.arange(self._table.size) if rows is None else rows
        scores += self._ties.take(indexes + state.shift % max(1, len(self._ties)), mode="wrap")
        scores[~mask] = -np.inf
        return scores

    def _look_ahead(self, state: _ClassState, pod: PodInfo, more: int) -> None:
        """Evaluate all rows as if each had one more pod. In small clusters, evaluate several levels at once."""
        size = self._table.size
        levels = len(state.levels) + 1 + np.arange(min(more, max(1, LOOKAHEAD_ROWS // size)))
        ahead = (levels[:, np.newaxis] - state.level).ravel()
        scores = self._evaluate(state, pod, np.tile(np.arange(size), len(levels)) if len(levels) > 1 else None, ahead)
        state.levels.extend(scores.reshape(len(levels), size))

    def _advance(self, state: _ClassState, pod: PodInfo, row: int, more: int) -> None:
        """Update the row that received a pod from the look-ahead's results."""
        if state.named is not None or pod.requirements.device_share is not None:
            return
        level = int(state.level[row]) + 1
        if level > len(state.levels):
            if state.disturbed or more < 4 + self._table.size // 1000:
                return  # too few pods follow; the next refresh evaluates just this row
            state.level[row] = level
            version = state.version
            state.version = -1
            self._look_ahead(state, pod, more)
            state.version = version
        state.level[row] = level
        state.used += 1
        state.final[row] = state.levels[level - 1][row]
        state.version = self._table.version

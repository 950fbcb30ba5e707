"""The cached objects of one stored kind, with their selector indexes, recent history and watchers."""

import heapq
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import islice

from windlass.aio.fairness import each, slices
from windlass.apimachinery.selectors import FieldSelector, LabelSelector
from windlass.errors import CompactedError
from windlass.store.cache.cached import CacheChange, CachedObject, ChangeEvents
from windlass.store.cache.history import KindHistory
from windlass.store.cache.ordered import OrderedObjects, Snapshot, position_of
from windlass.store.cache.watcher import Watcher

NOTHING: Mapping[str, str] = {}
_NAMES = ("metadata.name", "metadata.namespace")
MAX_CANDIDATES = 2000
"""An index is used if it finds at most this many objects, because they are sorted in one step."""


class _Index:
    """Maps (key, value) pairs to objects. Most values have only one object, which is stored without a set."""

    def __init__(self) -> None:
        self._positions: dict[str, dict[str, str | set[str]]] = {}

    def move(self, key: str, before: str | None, after: str | None, position: str) -> None:
        """Move an object from one value of a key to another. None means that it lacks the key."""
        if before == after:
            return
        values = self._positions.setdefault(key, {})
        if before is not None:
            known = values.get(before)  # an index that is being built may lack the object
            if isinstance(known, set) and len(known) > 1:
                known.discard(position)
            elif known in (position, {position}):
                del values[before]
        if after is not None:
            known = values.setdefault(after, position)
            if isinstance(known, set):
                known.add(position)
            elif known != position:
                values[after] = {known, position}
        elif not values:
            del self._positions[key]

    def find(self, key: str, values: Iterable[str]) -> AbstractSet[str]:
        index = self._positions.get(key, {})
        found: list[AbstractSet[str]] = []
        for value in values:
            known = index.get(value)
            if known is not None:
                found.append(known if isinstance(known, set) else {known})
        return found[0] if len(found) == 1 else set().union(*found)


def _matching(
    candidates: Iterable[CachedObject], labels: LabelSelector | None, fields: FieldSelector | None
) -> list[CachedObject]:
    return [
        cached
        for cached in candidates
        if (labels is None or labels.matches(cached.labels)) and (fields is None or fields.matches(cached.fields))
    ]


def _requirements(labels: LabelSelector | None, fields: FieldSelector | None) -> int:
    return len(labels.requirements if labels else ()) + len(fields.requirements if fields else ())


class KindCache:
    """Objects by namespace and name. Nothing changes during a synchronous method, or between two of them."""

    def __init__(self) -> None:
        self._objects: dict[str, CachedObject] = {}
        self._ordered = OrderedObjects()
        self._namespaces: Counter[str] = Counter()
        self._labels = _Index()
        self._fields = _Index()
        self._indexed_fields: list[str] = []
        """The fields that lists have selected by. Changes update their indexes, also while these are being built."""
        self._complete_indexes: set[str] = set()
        self.history = KindHistory()
        self._watchers: set[Watcher] = set()
        self._indexed_watchers: dict[tuple[str, str], set[Watcher]] = {}
        self.changes = 0
        """Increases with every change, so that data derived from the objects can be invalidated."""

    def __len__(self) -> int:
        return len(self._objects)

    def get(self, namespace: str, name: str) -> CachedObject | None:
        """Return one object."""
        return self._objects.get(f"{namespace}/{name}")

    def select(
        self, namespace: str = "", labels: LabelSelector | None = None, fields: FieldSelector | None = None
    ) -> Sequence[CachedObject]:
        """Return the selected objects in order. '' is every namespace. Selectors are evaluated in one step."""
        candidates = self._candidates(namespace, labels, fields)
        return _matching(candidates, labels, fields) if _requirements(labels, fields) else candidates

    def snapshot(
        self, namespace: str, labels: LabelSelector | None, fields: FieldSelector | None
    ) -> Callable[[], Awaitable[Sequence[CachedObject]]]:
        """Return a function that selects, in slices, from the objects as they are now."""
        candidates = self._candidates(namespace, labels, fields)
        requirements = _requirements(labels, fields)

        async def select() -> Sequence[CachedObject]:
            if not requirements:
                return candidates
            return Snapshot([_matching(part, labels, fields) async for part in slices(candidates, 1 + requirements)])

        return select

    async def select_at(
        self, revision: int, namespace: str, labels: LabelSelector | None, fields: FieldSelector | None
    ) -> Sequence[CachedObject]:
        """Select, in slices, from the objects as they were at a revision.

        Raises CompactedError if history begins later, or has lost a selected object's contents.
        """
        later = self.history.back_to(revision)
        current = await self.snapshot(namespace, labels, fields)()
        if not later:
            return current
        # The changes are in reverse order, so each object ends up with its state before the first of them.
        undone = {position_of(change.old or change.new): change.old async for change in each(later, 1)}
        earlier = [old for old in undone.values() if old is not None and namespace in ("", old.namespace)]
        cost = 1 + _requirements(labels, fields)
        restored = [old async for part in slices(earlier, cost) for old in _matching(part, labels, fields)]
        if not all(old.encoded for old in restored):
            raise CompactedError(f"history no longer has the large objects of revision {revision}")
        unchanged = [cached async for cached in each(current, 1) if cached.position not in undone]
        merged = heapq.merge(unchanged, sorted(restored, key=position_of), key=position_of)
        return Snapshot(
            [[*islice(merged, len(part))] async for part in slices(range(len(unchanged) + len(restored)), 2)]
        )

    async def build_indexes(self, fields: FieldSelector | None) -> None:
        """Index in slices the fields that a selector needs. Otherwise the first selection does it in one step."""
        for name, operator, value in fields.requirements if fields else ():
            if operator == "=" and value and name not in _NAMES and name not in self._complete_indexes:
                complete = self._complete_indexes
                self._start_index(name)
                async for part in slices(self._ordered.snapshot(), 1):
                    if complete is not self._complete_indexes:  # it was reset
                        return
                    self._add_to_index(name, (cached.position for cached in part))
                complete.add(name)

    def _start_index(self, name: str) -> None:
        if name not in self._indexed_fields:
            self._indexed_fields.append(name)

    def _add_to_index(self, name: str, positions: Iterable[str]) -> None:
        for position in positions:
            cached = self._objects.get(position)
            if cached is not None:
                self._fields.move(name, None, cached.selectable.get(name), position)

    def _candidates(
        self, namespace: str, labels: LabelSelector | None, fields: FieldSelector | None
    ) -> Sequence[CachedObject]:
        """Return objects of a namespace, in order, that include all those which the selectors select."""
        if labels is not None and labels.nothing:
            return ()
        indexed = self._narrowest(labels, fields)
        in_namespace = self._namespaces[namespace] if namespace else len(self)
        if indexed is None or len(indexed) > min(in_namespace, MAX_CANDIDATES):
            return self._ordered.snapshot(namespace)
        found = (self._objects[position] for position in sorted(indexed))
        return [cached for cached in found if not namespace or cached.namespace == namespace]

    def _narrowest(self, labels: LabelSelector | None, fields: FieldSelector | None) -> AbstractSet[str] | None:
        found: list[AbstractSet[str]] = []
        if labels is not None:
            found += [self._labels.find(r.key, r.values) for r in labels.requirements if r.operator == "in"]
        if fields is not None:
            found += [
                self._named(value) if name == "metadata.name" else self._with_field(name, value)
                for name, operator, value in fields.requirements
                if operator == "=" and name != "metadata.namespace" and value
            ]
        return min(found, key=len) if found else None

    def _with_field(self, name: str, value: str) -> AbstractSet[str]:
        if name not in self._complete_indexes:
            self._start_index(name)
            self._add_to_index(name, self._objects)
            self._complete_indexes.add(name)
        return self._fields.find(name, (value,))

    def _named(self, name: str) -> AbstractSet[str]:
        positions = [f"{namespace}/{name}" for namespace in self._namespaces]
        return {position for position in positions if position in self._objects}

    def changed_since(self, changes: int) -> Iterable[tuple[str, str]] | None:
        """Return the namespace and name of each object changed since the count `changes`.

        Return None if the history is too short.
        """
        missed = self.changes - changes
        if not 0 <= missed <= len(self.history):
            return None
        newest = (change.new or change.old for change in self.history.newest(missed))
        return {(cached.namespace, cached.name) for cached in newest if cached is not None}

    def watch(
        self, since: int, namespace: str = "", labels: LabelSelector | None = None, fields: FieldSelector | None = None
    ) -> Watcher:
        """Start a watcher with every change after `since`. Raises CompactedError when history begins later."""
        past = self.history.after(since)
        watcher = Watcher(namespace, labels, fields, self._remove_watcher)
        watcher.replay(past, self.history.events_of)
        key = watcher.index_key
        (self._watchers if key is None else self._indexed_watchers.setdefault(key, set())).add(watcher)
        return watcher

    def apply(self, position: str, new: CachedObject | None, revision: int) -> None:
        """Put an object, or remove it if `new` is None, and notify the watchers. An outdated change is ignored."""
        old = self._objects.get(position)
        if (old is None and new is None) or (old is not None and old.revision >= revision):
            return
        if new is None:
            self._remove(position)
        else:
            self.put(position, new)
        change = CacheChange(old, new, revision)
        self.history.append(change)
        events = ChangeEvents(change)
        for watcher in self._watchers_for(change):
            watcher.offer(events)

    def put(self, position: str, new: CachedObject) -> None:
        """Put an object without notifying the watchers."""
        self.changes += 1
        old = self._objects.get(position)
        if old is None:
            self._namespaces[new.namespace] += 1
        else:
            position = old.position
        new.position = position
        self._objects[position] = new
        self._ordered.put(new)
        self._index(position, old, new)

    def _index(self, position: str, old: CachedObject | None, new: CachedObject | None) -> None:
        old_labels, old_fields = (old.labels, old.selectable) if old else (NOTHING, NOTHING)
        new_labels, new_fields = (new.labels, new.selectable) if new else (NOTHING, NOTHING)
        if old_labels is not new_labels:
            for key in {**old_labels, **new_labels}:
                self._labels.move(key, old_labels.get(key), new_labels.get(key), position)
        for name in self._indexed_fields:
            self._fields.move(name, old_fields.get(name), new_fields.get(name), position)

    def reset(self, history_start: int) -> None:
        """Discard everything before a relist. Watchers end with CompactedError."""
        for watcher in self._all_watchers():
            watcher.fail(CompactedError("the server had to relist its store"))
        changes = self.changes
        self.__init__()  # type: ignore[misc]
        self.history.start = history_start
        self.changes = changes + 1

    def close_watchers(self) -> None:
        """Close all watchers once they have read their pending events, because the kind is no longer served."""
        for watcher in self._all_watchers():
            watcher.close()

    def end_lagging_watchers(self, revision: int) -> None:
        """See `Watcher.end_if_lagging`."""
        for watcher in self._all_watchers():
            watcher.end_if_lagging(revision)

    def _all_watchers(self) -> list[Watcher]:
        return [*self._watchers, *(watcher for group in self._indexed_watchers.values() for watcher in group)]

    def begin_history(self, revision: int) -> None:
        """Record that the history is complete only after this revision."""
        self.history.start = max(self.history.start, revision)

    @property
    def is_unused(self) -> bool:
        """Whether there are neither objects nor watchers."""
        return not (self._objects or self._watchers or self._indexed_watchers)

    def forget_history(self, revision: int) -> None:
        """Discard the history, because it has gaps, or its objects no longer match the kind's definition."""
        while self.history:
            self.history.drop_oldest()
        self.begin_history(revision)

    def _remove(self, position: str) -> None:
        self.changes += 1
        old = self._objects.pop(position)
        self._ordered.remove(position)
        self._index(position, old, None)
        self._namespaces[old.namespace] -= 1
        if not self._namespaces[old.namespace]:
            del self._namespaces[old.namespace]

    def _watchers_for(self, change: CacheChange) -> list[Watcher]:
        watchers = list(self._watchers)
        if self._indexed_watchers:
            pairs: set[tuple[str, str]] = set()
            for cached in (change.old, change.new):
                if cached is not None:
                    pairs.update(cached.fields.items())
            for pair in pairs & self._indexed_watchers.keys():
                watchers += self._indexed_watchers[pair]
        return watchers

    def _remove_watcher(self, watcher: Watcher) -> None:
        self._watchers.discard(watcher)
        key = watcher.index_key
        if key is not None and key in self._indexed_watchers:
            self._indexed_watchers[key].discard(watcher)
            if not self._indexed_watchers[key]:
                del self._indexed_watchers[key]

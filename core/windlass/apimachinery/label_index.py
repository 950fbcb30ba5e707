"""Indexes for both directions of label selection: the objects of a selector, and the selectors of an object.

Both key on (label, value) pairs and treat the namespace as one more label. Only the requirements `=` and `in` narrow a
search, so a selector without any costs as much as its namespaces have objects.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from windlass.apimachinery.selectors import LabelSelector

_Pair = tuple[str, str]
_NAMESPACE = "/namespace"
_EVERYTHING: _Pair = ("/", "")
"""Neither is a valid label key."""


class Selection(NamedTuple):
    """A label selector and the namespaces in which it applies. None means all namespaces."""

    selector: LabelSelector
    namespaces: Collection[str] | None = None

    def matches(self, namespace: str, labels: Mapping[str, str] | None) -> bool:
        """Return whether an object with this namespace and these labels is selected."""
        return (self.namespaces is None or namespace in self.namespaces) and self.selector.matches(labels)


def _pairs(namespace: str, labels: Mapping[str, str] | None) -> tuple[_Pair, ...]:
    return (*(labels or {}).items(), (_NAMESPACE, namespace), _EVERYTHING)


class _Postings[T: Hashable]:
    """Items by pair, in the order in which they were added."""

    def __init__(self) -> None:
        self._items: dict[_Pair, dict[T, None]] = {}

    def add(self, item: T, pairs: Iterable[_Pair]) -> None:
        for pair in pairs:
            self._items.setdefault(pair, {})[item] = None

    def discard(self, item: T, pairs: Iterable[_Pair]) -> None:
        for pair in pairs:
            items = self._items.get(pair)
            if items is not None:
                items.pop(item, None)
                if not items:
                    del self._items[pair]

    def under(self, pairs: Iterable[_Pair]) -> Iterator[T]:
        return chain.from_iterable(self._items.get(pair, ()) for pair in pairs)

    def union(self, pairs: Iterable[_Pair]) -> Collection[T]:
        """Return the items that have any of the pairs, each once."""
        items: dict[T, None] = {}
        for pair in pairs:
            if pair in self._items:
                items.update(self._items[pair])
        return items

    def rarest(self, selection: Selection) -> Sequence[_Pair]:
        """Return the suitable list of pairs with the fewest items.

        A list is suitable if every selected object has exactly one of the pairs.
        """
        if selection.selector.nothing:
            return ()
        choices = [
            [(requirement.key, value) for value in sorted(requirement.values)]
            for requirement in selection.selector.requirements
            if requirement.operator == "in"
        ]
        if selection.namespaces is not None:
            choices.append([(_NAMESPACE, name) for name in sorted(set(selection.namespaces))])
        return min(choices, key=self._count, default=(_EVERYTHING,))

    def _count(self, pairs: Iterable[_Pair]) -> int:
        return sum(len(self._items.get(pair, ())) for pair in pairs)


class LabelIndex[T: Hashable]:
    """Items by namespace and labels. It does not store the labels, so the caller checks the candidates."""

    def __init__(self) -> None:
        self._postings: _Postings[T] = _Postings()

    def add(self, item: T, namespace: str, labels: Mapping[str, str] | None) -> None:
        """Add an item. To change its labels, discard it first."""
        self._postings.add(item, _pairs(namespace, labels))

    def discard(self, item: T, namespace: str, labels: Mapping[str, str] | None) -> None:
        """Remove an item, given the namespace and labels with which it was added."""
        self._postings.discard(item, _pairs(namespace, labels))

    def candidates(self, selection: Selection) -> Iterator[T]:
        """Yield every selected item once, and possibly others. Do not change the index while iterating."""
        return self._postings.under(self._postings.rarest(selection))


class SelectorIndex[T: Hashable]:
    """Items that select objects, such as Services, by what they select.

    A selection is filed under its least used requirement, so a label that all selectors share does not slow a search.
    """

    def __init__(self) -> None:
        self._postings: _Postings[T] = _Postings()
        self._entries: dict[T, tuple[Sequence[Selection], list[_Pair]]] = {}

    def put(self, item: T, selections: Sequence[Selection]) -> None:
        """Set what an item selects: the union of the selections. Without any, the item is removed."""
        if not selections and item not in self._entries:
            return
        old, old_pairs = self._entries.get(item, ((), ()))
        if old == selections:
            return
        self._postings.discard(item, old_pairs)
        self._entries.pop(item, None)
        if selections:
            pairs = [pair for selection in selections for pair in self._postings.rarest(selection)]
            self._postings.add(item, pairs)
            self._entries[item] = selections, pairs

    def selecting(self, namespace: str, labels: Mapping[str, str] | None) -> list[T]:
        """Return the items that select an object with this namespace and these labels."""
        if not self._entries:
            return []
        found = []
        for item in self._postings.union(_pairs(namespace, labels)):
            selections, _ = self._entries[item]
            if any(selection.matches(namespace, labels) for selection in selections):
                found.append(item)
        return found

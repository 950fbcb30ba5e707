"""The objects that an informer knows, by name, namespace, labels, selectors and custom indexes."""

from collections.abc import Callable, Iterable, KeysView, Mapping, Sequence
from typing import Generic

from windlass.apimachinery.label_index import LabelIndex, Selection, SelectorIndex
from windlass.apimachinery.types import ObjectT, ObjView
from windlass.errors import BadRequestError

Objects = list[ObjectT]
Key = tuple[str, str]
IndexFunction = Callable[[ObjectT], Iterable[str]]
SelectionsFunction = Callable[[ObjectT], Sequence[Selection]]


class Indexer(Generic[ObjectT]):
    """A table of objects whose lookups take time proportional to the result. Objects are shared: never mutate them."""

    def __init__(self) -> None:
        self._objects: dict[Key, ObjectT] = {}
        self._by_namespace: dict[str, dict[Key, ObjectT]] = {}
        self._functions: dict[str, IndexFunction[ObjectT]] = {}
        self._indexes: dict[str, dict[str, dict[Key, ObjectT]]] = {}
        self._entries: dict[Key, list[tuple[str, str]]] = {}
        """The index names and values under which each object is listed."""
        self._by_labels: LabelIndex[Key] = LabelIndex()
        self._selectors: dict[str, tuple[SelectionsFunction[ObjectT], SelectorIndex[Key]]] = {}

    def __len__(self) -> int:
        return len(self._objects)

    def keys(self) -> KeysView[Key]:
        """Return a live view of all keys."""
        return self._objects.keys()

    def copy(self) -> dict[Key, ObjectT]:
        """Return all objects by key. It is much faster than building a set of the keys."""
        return self._objects.copy()

    def get(self, key: Key) -> ObjectT | None:
        """Return one object, or None."""
        return self._objects.get(key)

    def list(self, namespace: str = "") -> Objects[ObjectT]:
        """Return the objects of a namespace, or of all namespaces for ''."""
        found = self._by_namespace.get(namespace, {}) if namespace else self._objects
        return list(found.values())

    def add_index(self, name: str, function: IndexFunction[ObjectT]) -> None:
        """Add an index, unless one of that name exists."""
        if name in self._functions:
            return
        self._functions[name] = function
        self._indexes[name] = {}
        for key, obj in self._objects.items():
            self._add_to_indexes(key, obj)

    def add_selector_index(self, name: str, function: SelectionsFunction[ObjectT]) -> None:
        """Index objects by what they select; adding the same name again changes nothing."""
        if name not in self._selectors:
            index: SelectorIndex[Key] = SelectorIndex()
            self._selectors[name] = function, index
            for key, obj in self._objects.items():
                index.put(key, _selections(function, obj))

    def selecting(self, name: str, namespace: str, labels: Mapping[str, str] | None) -> Objects[ObjectT]:
        """Return the objects that select an object with this namespace and these labels."""
        return [self._objects[key] for key in self._selectors[name][1].selecting(namespace, labels)]

    def select(self, selection: Selection) -> Objects[ObjectT]:
        """Return the selected objects."""
        return self.matching(selection, self.candidates(selection))

    def candidates(self, selection: Selection) -> Sequence[Key]:
        """Return the keys of all selected objects, and possibly of others."""
        return list(self._by_labels.candidates(selection))

    def matching(self, selection: Selection, keys: Iterable[Key]) -> Objects[ObjectT]:
        """Return the selected objects among those with these keys."""
        found = ((key[0], self._objects.get(key)) for key in keys)
        return [obj for namespace, obj in found if obj is not None and selection.matches(namespace, _labels(obj))]

    def by_index(self, name: str, value: str) -> Objects[ObjectT]:
        """Return the objects that have the value in the index."""
        return list(self._indexes[name].get(value, {}).values())

    def count(self, name: str, value: str) -> int:
        """Return how many objects have the value in the index."""
        return len(self._indexes[name].get(value, ()))

    def index_values(self, name: str) -> KeysView[str]:
        """Return a live view of the index values that have objects."""
        return self._indexes[name].keys()

    def put(self, key: Key, obj: ObjectT) -> None:
        """Add or replace an object."""
        old = self._objects.get(key)
        labels = _labels(obj)
        if old is None:
            self._by_labels.add(key, key[0], labels)
        elif _labels(old) != labels:
            self._by_labels.discard(key, key[0], _labels(old))
            self._by_labels.add(key, key[0], labels)
        self._objects[key] = obj
        self._by_namespace.setdefault(key[0], {})[key] = obj
        for function, index in self._selectors.values():
            index.put(key, _selections(function, obj))
        if self._functions:
            self._add_to_indexes(key, obj)

    def _add_to_indexes(self, key: Key, obj: ObjectT) -> None:
        entries = [(name, value) for name, function in self._functions.items() for value in function(obj)]
        if entries != self._entries.get(key):
            self._remove_from_indexes(key)
            self._entries[key] = entries
        for name, value in entries:
            self._indexes[name].setdefault(value, {})[key] = obj

    def remove(self, key: Key) -> ObjectT | None:
        """Remove an object and return it, or None if it is unknown."""
        old = self._objects.pop(key, None)
        if old is None:
            return None
        _remove_entry(self._by_namespace, key[0], key)
        self._by_labels.discard(key, key[0], _labels(old))
        for _, index in self._selectors.values():
            index.put(key, ())
        self._remove_from_indexes(key)
        return old

    def _remove_from_indexes(self, key: Key) -> None:
        for name, value in self._entries.pop(key, ()):
            _remove_entry(self._indexes[name], value, key)


def _labels(obj: ObjView) -> Mapping[str, str] | None:
    labels: Mapping[str, str] | None = obj["metadata"].get("labels")
    return labels


def _selections(function: SelectionsFunction[ObjectT], obj: ObjectT) -> Sequence[Selection]:
    """Return what an object selects. An invalid selector selects nothing, and must not stop the informer."""
    try:
        return function(obj)
    except BadRequestError:
        return ()


def _remove_entry(index: dict[str, dict[Key, ObjectT]], value: str, key: Key) -> None:
    entries = index.get(value)
    if entries is not None:
        entries.pop(key, None)
        if not entries:
            del index[value]

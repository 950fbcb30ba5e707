"""The shapes of server-side apply: which parts of a value are owned separately, and which are atomic.

`kinds` compiles schemas to shapes. `None` is the shape of atomic values: scalars, atomic lists and atomic maps. Every
other shape has the four operations that field tracking and apply need:

- `extract`: the fields that a value has. `added` also counts an object or list itself as a field, as an update that
  creates it does; an applier owns only its keys or items.
- `compare`: which fields differ between two values: changed or new ones, and removed ones.
- `merge`: the applied value merged into the live one (structured merge).
- `prune`: a value without some of its fields.

A value that does not match its shape is atomic. https://kubernetes.io/docs/reference/using-api/server-side-apply
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple, Protocol

from windlass.apimachinery.apply.fieldset import LEAF, SELF, FieldSet, is_member
from windlass.apimachinery.apply.steps import FIELD, key_step, named_step, step_text, value_step
from windlass.apimachinery.report import MAX_FINDINGS


class Shape(Protocol):
    """A type whose values can have more than one owner."""

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value, or None if it has no fields."""
        ...

    def compare(self, old: Any, new: Any) -> Comparison:
        """Return the fields that differ between two values that are present and not equal."""
        ...

    def merge(self, live: Any, applied: Any) -> Any:
        """Merge the applied value into the live one. The result shares parts with both, and neither is modified."""
        ...

    def prune(self, value: Any, fields: FieldSet) -> Any:
        """Return the value without the members of the set and their children."""
        ...


Typed = Shape | None
"""The shape of a value, or None if it is atomic."""


class Comparison(NamedTuple):
    """The fields that differ between an old and a new value, None if there are none.

    A removed field includes its children.
    """

    changed: FieldSet | None
    removed: FieldSet | None


_ABSENT: Any = object()
WHOLE = Comparison(LEAF, None)
SAME = Comparison(None, None)


def extract(shape: Typed, value: Any, *, added: bool) -> FieldSet | None:
    """Return the node of a value."""
    return LEAF if shape is None else shape.extract(value, added=added)


def compare(shape: Typed, old: Any, new: Any) -> Comparison:
    """Return the fields that differ between two values."""
    if old is new or old == new:
        return SAME
    return WHOLE if shape is None else shape.compare(old, new)


def merge(shape: Typed, live: Any, applied: Any) -> Any:
    """Merge the applied value into the live one."""
    return applied if shape is None else shape.merge(live, applied)


class FieldsShape:
    """An object whose fields are owned separately. Unknown fields have no owner and are kept."""

    empty: Mapping[str, Any] = MappingProxyType({"metadata": {}})
    """The fields that every object of the kind has, and that its creator therefore does not own."""

    def __init__(self, fields: Mapping[str, Typed], nullable: Iterable[str] = ()) -> None:
        """Take the fields' shapes.

        An applied null leaves the parts of a field to their owners, unless it is `nullable`.
        """
        self._nullable = frozenset(nullable)
        self._steps: dict[str, tuple[str, Typed]] = {name: (FIELD + name, shape) for name, shape in fields.items()}

    def typed(self, name: str) -> tuple[str, Typed] | None:
        """Return the step to a field and its shape, or None if the field cannot be owned."""
        return self._steps.get(name)

    def created(self, obj: Mapping[str, Any]) -> FieldSet:
        """Return the fields that the creation of a whole object sets."""
        return self.compare(dict(self.empty), obj).changed or {}

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value."""
        if type(value) is not dict or not value:
            return LEAF
        node: FieldSet = {SELF: LEAF} if added else {}
        for key, item in value.items():
            step = self._steps.get(key) or self.typed(key)
            if step is None:
                continue
            if step[1] is None:
                node[step[0]] = LEAF
                continue
            below = step[1].extract(item, added=added)
            if key not in self._steps:  # the key of a map is a field itself
                node[step[0]] = {SELF: LEAF, **below} if below else LEAF
            elif below is not None:
                node[step[0]] = below
        return LEAF if added and len(node) == 1 else node or None

    def compare(self, old: Any, new: Any) -> Comparison:
        """Return the fields that differ."""
        if type(old) is not dict or type(new) is not dict:
            return WHOLE
        changed: FieldSet = {}
        removed: FieldSet = {}
        common = 0
        for key, item in new.items():
            before = old.get(key, _ABSENT)
            if before is not _ABSENT:
                common += 1
                if before == item:
                    continue
            step = self._steps.get(key) or self.typed(key)
            if step is None:
                continue
            if step[1] is None:
                changed[step[0]] = LEAF
            elif before is _ABSENT:
                _set_child(changed, step[0], step[1].extract(item, added=True))
            else:
                differs = step[1].compare(before, item)
                _set_child(changed, step[0], differs.changed)
                _set_child(removed, step[0], differs.removed)
        if common < len(old):
            self._note_removed(removed, old.keys() - new.keys())
        return Comparison(changed or None, removed or None)

    def _note_removed(self, removed: FieldSet, keys: Iterable[str]) -> None:
        for key in keys:
            step = self.typed(key)
            if step is not None:
                removed[step[0]] = LEAF

    def merge(self, live: Any, applied: Any) -> Any:
        """Merge the applied value into the live one."""
        if type(live) is not dict or type(applied) is not dict:
            return applied
        merged = dict(live)
        for key, item in applied.items():
            step = self._steps.get(key) or self.typed(key)
            if step is None:
                continue
            if step[1] is None or key not in live:
                merged[key] = item
            elif item is not None or key not in self._steps or key in self._nullable:
                merged[key] = step[1].merge(live[key], item)
        return merged

    def prune(self, value: Any, fields: FieldSet) -> Any:
        """Return the value without the members of the set."""
        if type(value) is not dict:
            return value
        kept = dict(value)
        for key in value:
            step = self.typed(key)
            node = fields.get(step[0]) if step is not None else None
            if step is None or node is None:
                continue
            if is_member(node):
                del kept[key]
            elif step[1] is not None:
                kept[key] = step[1].prune(value[key], node)
        return kept


class KeysShape(FieldsShape):
    """A map whose keys are owned separately."""

    def __init__(self, value: Typed) -> None:
        super().__init__({})
        self._value = value

    def typed(self, name: str) -> tuple[str, Typed]:
        """Return the step to a key and the shape of its value."""
        return (FIELD + name, self._value)

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value. An update that creates a map also owns the map itself."""
        if type(value) is not dict or not value:
            return LEAF
        if self._value is not None:
            return super().extract(value, added=added)
        node = {FIELD + key: LEAF for key in value}
        return {SELF: LEAF, **node} if added else node


class UntypedShape(KeysShape):
    """A value without a schema. The keys of an object are owned separately, and everything else is atomic."""

    def __init__(self) -> None:
        super().__init__(self)

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value."""
        return super().extract(value, added=added) if type(value) is dict else LEAF


class SetShape:
    """A list of scalars that are owned separately."""

    def step_to(self, item: Any) -> str:
        """Return the step to an item."""
        return value_step(item)

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value. An empty list counts as a field only if an update created it."""
        if type(value) is not list:
            return LEAF
        if not value:
            return LEAF if added else None
        node: FieldSet = {SELF: LEAF} if added else {}
        for item in value:
            node[value_step(item)] = LEAF
        return node

    def compare(self, old: Any, new: Any) -> Comparison:
        """Return the added and removed items. Reordering is not a difference."""
        if type(old) is not list or type(new) is not list:
            return WHOLE
        before = {value_step(item): LEAF for item in old}
        after = {value_step(item): LEAF for item in new}
        changed = {step: LEAF for step in after if step not in before}
        removed = {step: LEAF for step in before if step not in after}
        return Comparison(changed or None, removed or None)

    def merge(self, live: Any, applied: Any) -> Any:
        """Return the items of both."""
        if type(live) is not list or type(applied) is not list:
            return applied
        ours = {value_step(item): item for item in live}
        theirs = {value_step(item): item for item in applied}
        both = ours | theirs
        return [both[step] for step in _order(list(ours), list(theirs))]

    def prune(self, value: Any, fields: FieldSet) -> Any:
        """Return the list without the members of the set."""
        return [item for item in value if value_step(item) not in fields] if type(value) is list else value


class ItemsShape:
    """An associative list, whose items are identified by key fields."""

    def __init__(self, keys: Mapping[str, Any], item: Typed) -> None:
        """Take the names of the keys with their defaults (None: no default)."""
        self._defaults = sorted(keys.items())
        self._only_key = next(iter(keys)) if len(keys) == 1 else None
        self.item = item

    def keys_of(self, item: Any) -> dict[str, Any]:
        """Return the keys of an item that is an object; null for one that is absent and has no default."""
        return {name: item.get(name, default) for name, default in self._defaults}

    def step_to(self, item: Any) -> str:
        """Return the step to an item."""
        if type(item) is not dict:
            return value_step(item)
        name = item.get(self._only_key)
        return named_step(self._only_key, name) if type(name) is str else key_step(self.keys_of(item))

    def extract(self, value: Any, *, added: bool) -> FieldSet | None:
        """Return the node of a value: each item counts as a field beside its own fields."""
        if type(value) is not list:
            return LEAF
        if not value:
            return LEAF if added else None
        node = {self.step_to(item): self._item_node(item, added=added) for item in value}
        return {SELF: LEAF, **node} if added else node

    def compare(self, old: Any, new: Any) -> Comparison:
        """Return the added, removed and changed items. Reordering is not a difference."""
        if type(old) is not list or type(new) is not list:
            return WHOLE
        if not old:
            return Comparison({self.step_to(item): self._item_node(item, added=True) for item in new} or None, None)
        if len(old) == len(new):
            # Nearly every update: the same items in the same order, and most of them equal.
            in_place = self._compare_in_place(old, new)
            if in_place is not None:
                return in_place
        changed: FieldSet = {}
        removed: FieldSet = {}
        before = self._by_step(old)
        after = self._by_step(new)
        for step, items in after.items():
            known = before.get(step)
            if known is None:
                changed[step] = self._item_node(items[-1], added=True)
            elif known != items:
                differs = compare(self.item, known[-1], items[-1]) if len(known) == len(items) == 1 else WHOLE
                _set_child(changed, step, differs.changed)
                _set_child(removed, step, differs.removed)
        removed.update((step, LEAF) for step in before if step not in after)
        return Comparison(changed or None, removed or None)

    def merge(self, live: Any, applied: Any) -> Any:
        """Return the items of both, merging those with the same key. Applied items keep their order."""
        if type(live) is not list or type(applied) is not list:
            return applied
        ours = self._by_step(live)
        theirs = {self.step_to(item): item for item in applied}
        merged = []
        for step in _order(list(ours), list(theirs)):
            if step not in theirs:
                merged += ours[step]
            elif len(ours.get(step, ())) == 1:
                merged.append(merge(self.item, ours[step][0], theirs[step]))
            else:
                merged.append(theirs[step])
        return merged

    def prune(self, value: Any, fields: FieldSet) -> Any:
        """Return the list without the members of the set."""
        if type(value) is not list:
            return value
        kept = []
        for item in value:
            node = fields.get(self.step_to(item))
            if node is None:
                kept.append(item)
            elif not is_member(node):
                kept.append(item if self.item is None else self.item.prune(item, node))
        return kept

    def _compare_in_place(self, old: list[Any], new: list[Any]) -> Comparison | None:
        """Compare the items at equal positions. Return None if two of them have different keys."""
        pairs = [
            (self.step_to(after), before, after) for before, after in zip(old, new, strict=True) if before != after
        ]
        if any(self.step_to(before) != step for step, before, _ in pairs):
            return None
        changed: FieldSet = {}
        removed: FieldSet = {}
        for step, before, after in pairs:
            differs = compare(self.item, before, after)
            _set_child(changed, step, differs.changed)
            _set_child(removed, step, differs.removed)
        return Comparison(changed or None, removed or None)

    def _item_node(self, item: Any, *, added: bool) -> FieldSet:
        node = extract(self.item, item, added=added)
        if not node:
            return LEAF
        return node if SELF in node else {SELF: LEAF, **node}

    def _by_step(self, items: list[Any]) -> dict[str, list[Any]]:
        found: dict[str, list[Any]] = {}
        for item in items:
            found.setdefault(self.step_to(item), []).append(item)
        return found


def _set_child(node: FieldSet, step: str, below: FieldSet | None) -> None:
    if below is not None:
        node[step] = below


def _order(ours: list[str], theirs: list[str]) -> list[str]:
    """Merge two orders.

    Items of the second keep their order, and items only in the first stay before their successors.
    """
    if ours == theirs:
        return theirs
    first = set(ours)
    second = set(theirs)
    shared = [step for step in theirs if step in first]
    merged: list[str] = []
    left = right = common = 0
    while left < len(ours) or right < len(theirs):
        if left < len(ours):
            step = ours[left]
            if step not in second:
                merged.append(step)
                left += 1
                continue
            if right >= len(theirs) or common >= len(shared) or step != shared[common]:
                left += 1  # the second order determines its position
                continue
        step = theirs[right]
        merged.append(step)
        right += 1
        if step in first:
            common += 1
            if left < len(ours) and ours[left] == step:
                left += 1
    return merged


def duplicates(shape: Typed, value: Any, steps: tuple[str, ...] = ()) -> list[tuple[str, str]]:
    """Return the path and the key of each duplicate list item, up to about `MAX_FINDINGS` for a list."""
    found = []
    if type(value) is dict and isinstance(shape, FieldsShape):
        for key, item in value.items():
            if type(item) is dict or type(item) is list:
                step = shape.typed(key)
                if step is not None and step[1] is not None:
                    found += duplicates(step[1], item, (*steps, step[0]))
    elif type(value) is list and isinstance(shape, (ItemsShape, SetShape)):
        seen: set[str] = set()
        for item in value:
            if len(found) >= MAX_FINDINGS:
                break
            step_to = shape.step_to(item)
            if step_to in seen:
                found.append(("".join(map(step_text, steps)), step_text(step_to)))
            seen.add(step_to)
            if isinstance(shape, ItemsShape):
                found += duplicates(shape.item, item, (*steps, step_to))
    return found

"""Sets of fields in their wire format (`FieldsV1`), and their algebra.

A set is a tree of dicts. A key is one step of a path: `f:name` (a field or a map's key), `k:{"name":"web"}` (an item of
a list that is a map), `v:"text"` (an item of a set). A node is a member of the set when it is empty or has the key `.`;
a node without members does not occur. The root is not a member itself: `{}` there is the empty set.

    {"f:metadata": {"f:labels": {".": {}, "f:app": {}}}, "f:spec": {"f:replicas": {}}}

Nodes are shared between sets, so they must never be changed: every function returns new nodes, or the old ones.
"""

from collections.abc import Iterable, Iterator
from typing import Any

from windlass.apimachinery.apply.steps import step_text

FieldSet = dict[str, Any]
SELF = "."
LEAF: FieldSet = {}
"""The node of a member without children. All sets share it, so it must not be modified."""


def is_member(node: FieldSet) -> bool:
    """Return whether a node, other than the root, is a member of the set."""
    return not node or SELF in node


def union(base: FieldSet, other: FieldSet) -> FieldSet:
    """Return the fields that are in either set."""
    if base is other or not other:
        return base
    if not base:
        return other
    return _union(base, other)


def _union(base: FieldSet, other: FieldSet) -> FieldSet:
    joined = base
    for step, node in other.items():
        known = base.get(step)
        if known is None:
            merged = node
        elif known or node:
            merged = _union_nodes(known, node)
        else:
            continue
        if merged is not known:
            if joined is base:
                joined = dict(base)  # copy on write: usually nothing is new
            joined[step] = merged
    return joined


def _union_nodes(base: FieldSet, other: FieldSet) -> FieldSet:
    if base is other:
        return base
    if not base:
        return other if SELF in other else {SELF: LEAF, **other}
    if not other:
        return base if SELF in base else {SELF: LEAF, **base}
    return _union(base, other)


def union_of(sets: Iterable[FieldSet]) -> FieldSet:
    """Return the union of all sets. Unlike repeated `union`, it does not copy the result for each of them."""
    by_step: dict[str, list[FieldSet]] = {}
    for fields in sets:
        for step, node in fields.items():
            by_step.setdefault(step, []).append(node)
    return {step: _union_of_nodes(nodes) for step, nodes in by_step.items()}


def _union_of_nodes(nodes: list[FieldSet]) -> FieldSet:
    if len(nodes) == 1 or not any(nodes):
        return nodes[0]
    return union_of(node or {SELF: LEAF} for node in nodes)


def difference(base: FieldSet, other: FieldSet) -> FieldSet:
    """Return the members of the first set that are not members of the second. Their children are kept."""
    kept = base
    # A large change is compared with each manager, and a large manager with each change: walk the smaller set.
    for step in base if len(base) < len(other) else other:
        known = base.get(step)
        node = other.get(step)
        if known is None or node is None:
            continue
        left = _node(difference(_below(known), node), member=is_member(known) and not is_member(node))
        if left is known or left == known:
            continue
        if kept is base:
            kept = dict(base)  # copy on write: usually nothing is removed
        if left is None:
            del kept[step]
        else:
            kept[step] = left
    return kept


def recursive_difference(base: FieldSet, other: FieldSet) -> FieldSet:
    """Return the members of the first set that are neither in the second nor below a member of it."""
    kept: FieldSet = {}
    for step, node in base.items():
        taken = other.get(step)
        if taken is None:
            kept[step] = node
        elif not is_member(taken):
            left = _node(recursive_difference(_below(node), taken), member=is_member(node))
            if left is not None:
                kept[step] = left
    return kept


def intersection(base: FieldSet, other: FieldSet) -> FieldSet:
    """Return the fields that are in both sets."""
    both: FieldSet = {}
    if base is other:
        return base
    for step, node in base.items():
        known = other.get(step)
        if known is None:
            continue
        shared = _node(intersection(_below(node), known), member=is_member(node) and is_member(known))
        if shared is not None:
            both[step] = shared
    return both


def paths(fields: FieldSet, prefix: str = "") -> Iterator[str]:
    """Yield the members as kubectl prints them: `.spec.containers[name="web"].image`."""
    steps = sorted(step for step in fields if step != SELF)
    yield from (prefix + step_text(step) for step in steps if is_member(fields[step]))
    for step in steps:
        yield from paths(fields[step], prefix + step_text(step))


def is_field_set(value: Any) -> bool:
    """Return whether a JSON value has the form of a set: nested objects, with steps as keys."""
    return isinstance(value, dict) and all(
        (step == SELF and node == {}) or (step[:2] in ("f:", "k:", "v:", "i:") and is_field_set(node))
        for step, node in value.items()
    )


def _below(node: FieldSet) -> FieldSet:
    return {step: child for step, child in node.items() if step != SELF} if SELF in node else node


def _node(below: FieldSet, *, member: bool) -> FieldSet | None:
    """Return a node, or None if neither it nor any of its children is a member."""
    if not below:
        return LEAF if member else None
    return {SELF: LEAF, **below} if member else below

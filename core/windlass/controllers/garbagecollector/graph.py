"""The graph of owner references. Pure data."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"
_NO_FINALIZERS: frozenset[str] = frozenset()
_CHANGING = ("ownerReferences", "deletionTimestamp", "finalizers")


class Owner(NamedTuple):
    """One owner reference."""

    api_version: str
    kind: str
    name: str
    uid: str
    blocks: bool


class Node(NamedTuple):
    """One object in the graph."""

    uid: str
    api_version: str
    kind: str
    namespace: str
    name: str
    owners: tuple[Owner, ...] = ()
    deleting: bool = False
    finalizers: frozenset[str] = frozenset()

    @property
    def waits_for_dependents(self) -> bool:
        """Whether the object is being deleted in the foreground."""
        return self.deleting and FOREGROUND in self.finalizers

    @property
    def orphans_dependents(self) -> bool:
        """Whether the object is being deleted with the Orphan policy."""
        return self.deleting and ORPHAN in self.finalizers


def node_of(obj: Mapping[str, Any], api_version: str, kind: str) -> Node:
    """Return the node of an object (or of its metadata alone)."""
    metadata = obj["metadata"]
    return Node(
        metadata["uid"],
        api_version,
        kind,
        str(metadata.get("namespace") or ""),
        metadata["name"],
        owners_of(obj),
        bool(metadata.get("deletionTimestamp")),
        frozenset(metadata["finalizers"]) if metadata.get("finalizers") else _NO_FINALIZERS,
    )


def is_same_node(old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Return whether an object's update leaves its node unchanged, as nearly all updates do."""
    return [*map(old["metadata"].get, _CHANGING)] == [*map(new["metadata"].get, _CHANGING)]


def owners_of(obj: Mapping[str, Any]) -> tuple[Owner, ...]:
    """Return an object's owner references."""
    return tuple(
        Owner(r["apiVersion"], r["kind"], r["name"], r["uid"], bool(r.get("blockOwnerDeletion")))
        for r in obj["metadata"].get("ownerReferences") or ()
    )


class Graph:
    """All objects by uid, and the dependents of every uid, including uids that are not in the graph."""

    def __init__(self) -> None:
        self._nodes: dict[str, Node] = {}
        self._dependents: dict[str, dict[str, None]] = {}

    def __len__(self) -> int:
        return len(self._nodes)

    def get(self, uid: str) -> Node | None:
        """Return an object, or None."""
        return self._nodes.get(uid)

    def dependents(self, uid: str) -> Iterator[Node]:
        """Yield the objects that name the uid as an owner. Do not change the graph while iterating."""
        return map(self._nodes.__getitem__, self._dependents.get(uid, ()))

    def dependent_uids(self, uid: str) -> Collection[str]:
        """Return the uids of `dependents`, without copying them."""
        return self._dependents.get(uid, ())

    def put(self, node: Node) -> Node | None:
        """Add or replace an object, and return the previous node."""
        old = self._nodes.get(node.uid)
        self._link(old.owners if old is not None else (), node.owners, node.uid)
        self._nodes[node.uid] = node
        return old

    def remove(self, uid: str) -> Node | None:
        """Remove an object. Its dependents stay in the graph, to be checked."""
        old = self._nodes.pop(uid, None)
        if old is not None:
            self._link(old.owners, (), uid)
        return old

    def _link(self, before: Iterable[Owner], after: Iterable[Owner], uid: str) -> None:
        was = {owner.uid for owner in before}
        now = {owner.uid for owner in after}
        for owner in was - now:
            dependents = self._dependents[owner]
            del dependents[uid]
            if not dependents:
                del self._dependents[owner]
        for owner in now - was:
            self._dependents.setdefault(owner, {})[uid] = None

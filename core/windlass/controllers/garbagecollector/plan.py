"""Decides what to do with an object whose owners may be deleted or terminating. Pure.

The rules are those of Kubernetes. An object with at least one solid owner is kept, and loses its references to absent
or waiting owners. An object whose owners are all absent is deleted. If its last owners are in foreground deletion, it
is deleted in the foreground too.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from windlass.controllers.garbagecollector.graph import FOREGROUND, ORPHAN, Graph, Node, Owner

DEPENDENTS_OF = "dependents/"
"""The prefix of a key that stands for all dependents of a uid, which may be too many for an event handler."""


class OwnerState(StrEnum):
    """An owner's state. UNKNOWN means that it cannot be determined now, and never causes a deletion."""

    SOLID = "solid"
    ABSENT = "absent"
    WAITING = "waiting"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Decision:
    """Either `drop` references to these owner uids, or delete the object with `policy`.

    `unblock` first clears blockOwnerDeletion on its references, so that an ownership cycle cannot deadlock.
    """

    drop: frozenset[str] = frozenset()
    policy: str = ""
    unblock: bool = False
    retry: bool = False


def plan_dependent(node: Node, owners: Mapping[Owner, OwnerState], graph: Graph) -> Decision:
    """Decide an object's outcome from the states of its owners."""
    by_state = {state: {o.uid for o, s in owners.items() if s is state} for state in OwnerState}
    unknown = bool(by_state[OwnerState.UNKNOWN])
    if not owners:
        return Decision()
    if by_state[OwnerState.SOLID]:
        return Decision(drop=frozenset(by_state[OwnerState.ABSENT] | by_state[OwnerState.WAITING]), retry=unknown)
    if unknown:
        return Decision(retry=True)
    if by_state[OwnerState.WAITING] and graph.dependent_uids(node.uid):
        return Decision(policy="Foreground", unblock=any(d.waits_for_dependents for d in graph.dependents(node.uid)))
    return Decision(policy=own_policy(node.finalizers))


def own_policy(finalizers: Iterable[str]) -> str:
    """Return the propagation policy that an object's finalizers specify."""
    names = set(finalizers)
    if ORPHAN in names:
        return "Orphan"
    return "Foreground" if FOREGROUND in names else "Background"


def is_blocked(node: Node, graph: Graph) -> bool:
    """Return whether the foreground deletion of an object has to wait for a dependent."""
    return any(
        owner.uid == node.uid and owner.blocks
        for dependent in graph.dependents(node.uid)
        if dependent.namespace == (node.namespace or dependent.namespace)
        for owner in dependent.owners
    )


def plan_event(old: Node | None, new: Node | None, graph: Graph) -> list[str]:
    """Return the keys to reconcile after a change that the graph already shows."""
    node = new or old
    assert node is not None
    affects_dependents = (new is None or new.waits_for_dependents) and graph.dependent_uids(node.uid)
    uids = [DEPENDENTS_OF + node.uid] if affects_dependents else []
    if new is None:
        return uids + [owner.uid for owner in node.owners]
    if new.owners or new.waits_for_dependents or new.orphans_dependents:
        uids.append(new.uid)
    before = old.owners if old is not None else ()
    if before != new.owners:
        uids += [owner.uid for owner in before]
    return uids


def without_owners(references: Sequence[Mapping[str, Any]], uids: Iterable[str]) -> list[Mapping[str, Any]] | None:
    """Return the references to all other owners, or None if there are none."""
    dropped = set(uids)
    return [reference for reference in references if reference.get("uid") not in dropped] or None


def unblocked(references: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return the references with blockOwnerDeletion cleared."""
    return [{**reference, "blockOwnerDeletion": False} for reference in references]

"""Matches pods against affinity terms and spread constraints."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass.errors import BadRequestError
from windlass.objects import Selection, from_label_selector
from windlass.plugin.interfaces.cluster_view import Neighbour, NodeColumns, Weigh


def _with_label_keys(term: Mapping[str, Any], owner: Neighbour) -> Mapping[str, Any]:
    """Merge `matchLabelKeys` and `mismatchLabelKeys` into the term's selector, with the owner's values."""
    selector = term.get("labelSelector")
    keys = [(key, "In") for key in term.get("matchLabelKeys") or ()]
    keys += [(key, "NotIn") for key in term.get("mismatchLabelKeys") or ()]
    added = [
        {"key": key, "operator": operator, "values": [owner.labels[key]]}
        for key, operator in keys
        if key in owner.labels
    ]
    if selector is None or not added:
        return selector  # type: ignore[return-value]
    return {**selector, "matchExpressions": [*(selector.get("matchExpressions") or ()), *added]}


class PodTerm:
    """An affinity term or spread constraint of the pod `owner`, compiled.

    Its namespaces are those it names and those that its `namespaceSelector` selects (`{}`: all); without either, the
    owner's. `selection` includes every pod that it selects, whatever labels the namespaces have.
    """

    __slots__ = ("_namespace_selector", "_namespaces", "selection")

    def __init__(self, term: Mapping[str, Any], owner: Neighbour) -> None:
        by_labels = term.get("namespaceSelector")
        self._namespaces = tuple(term.get("namespaces") or ((owner.namespace,) if by_labels is None else ()))
        self._namespace_selector = from_label_selector(by_labels)
        selector = from_label_selector(_with_label_keys(term, owner))
        self.selection = Selection(selector, self._namespaces if by_labels is None else None)

    def selects(self, other: Neighbour, nodes: NodeColumns) -> bool:
        """Return whether a pod is in the term's namespaces and has its labels."""
        if not self.selection.selector.matches(other.labels):
            return False
        namespace = other.namespace
        return namespace in self._namespaces or self._namespace_selector.matches(nodes.namespace_labels(namespace))


def affinity_terms(pod: Neighbour) -> list[Mapping[str, Any]]:
    """Return all of a pod's affinity and anti-affinity terms, required and preferred."""
    return [
        entry.get("podAffinityTerm") or entry
        for affinity in (pod.pod_affinity, pod.pod_anti_affinity)
        for entries in affinity.values()
        for entry in entries or ()
    ]


def term_selections(pod: Neighbour) -> list[Selection]:
    """Return the selections of all of a pod's affinity terms. An invalid selector selects nothing."""
    selections = []
    for term in affinity_terms(pod):
        with suppress(BadRequestError):
            selections.append(PodTerm(term, pod).selection)
    return selections


@dataclass(frozen=True, slots=True)
class IndexedWeigh:
    """A `Weigh` that lets a tally find its pods in an index instead of weighing all pods.

    It must be 0 for every pod that is in none of `selections` and has no affinity term that selects `target`.
    """

    weigh: Weigh
    selections: Sequence[Selection] = ()
    target: Neighbour | None = None

    def __call__(self, other: Neighbour) -> int:
        """Return a pod's weight."""
        return self.weigh(other)

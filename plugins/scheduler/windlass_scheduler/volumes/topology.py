"""Computes which nodes can access a volume, or can have one provisioned."""

from collections.abc import Iterable, Sequence

import numpy as np

from windlass import ObjView
from windlass.plugin.interfaces.arrays import Mask
from windlass.plugin.interfaces.cluster_view import NodeColumns
from windlass_kinds.objects.volumes import node_terms, storage_of
from windlass_scheduler.node_affinity import matches_term


def no_nodes(nodes: NodeColumns) -> Mask:
    """Return a mask that selects no node."""
    return np.zeros(nodes.size, dtype=np.bool_)


def nodes_for_volume(nodes: NodeColumns, volume: ObjView) -> Mask | None:
    """Return which nodes may use a volume; None when all may."""
    terms = node_terms(volume)
    if terms is None:
        return None
    mask = no_nodes(nodes)
    for term in terms:
        mask |= matches_term(nodes, term)
    return mask


def nodes_for_any_volume(nodes: NodeColumns, volumes: Iterable[ObjView]) -> Mask:
    """Return which nodes can access at least one of the volumes.

    There may be thousands of node-local volumes, so those that select values of one label are looked up together.
    """
    mask = no_nodes(nodes)
    values_by_key: dict[str, set[str]] = {}
    for volume in volumes:
        terms = node_terms(volume)
        if terms is None:
            return ~no_nodes(nodes)
        for term in terms:
            expressions: Sequence[ObjView] = term.get("matchExpressions") or ()
            if len(expressions) == 1 and not term.get("matchFields") and expressions[0]["operator"] == "In":
                values_by_key.setdefault(expressions[0]["key"], set()).update(expressions[0]["values"])
            else:
                mask |= matches_term(nodes, term)
    for key, values in values_by_key.items():
        mask |= nodes.label_in(key, values)
    return mask


def in_topologies(nodes: NodeColumns, terms: Sequence[ObjView]) -> Mask:
    """Return the nodes in a StorageClass's allowed topologies, or all nodes if it lists none."""
    mask = no_nodes(nodes)
    for term in terms:
        here = ~no_nodes(nodes)
        for expression in term.get("matchLabelExpressions") or ():
            here &= nodes.label_in(expression["key"], expression["values"])
        mask |= here
    return mask if terms else ~mask


def selected_nodes(nodes: NodeColumns, selector: ObjView) -> Mask:
    """Return which nodes a label selector selects; an empty one selects all."""
    labels = selector.get("matchLabels") or {}
    expressions = [{"key": key, "operator": "In", "values": [value]} for key, value in labels.items()]
    expressions += selector.get("matchExpressions") or ()
    return matches_term(nodes, {"matchExpressions": expressions}) if expressions else ~no_nodes(nodes)


def with_capacity(nodes: NodeColumns, capacities: Iterable[ObjView], size: int) -> Mask:
    """Return the nodes whose CSIStorageCapacities allow a volume of this many bytes."""
    mask = no_nodes(nodes)
    for capacity in capacities:
        limit = capacity.get("maximumVolumeSize") or capacity.get("capacity")
        if capacity.get("nodeTopology") is not None and limit and storage_of({"storage": limit}) >= size:
            mask |= selected_nodes(nodes, capacity["nodeTopology"])
    return mask

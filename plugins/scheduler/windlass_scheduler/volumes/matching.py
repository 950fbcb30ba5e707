"""Matches WaitForFirstConsumer claims to volumes: which nodes have a match, and which volume on the chosen node.

As in Kubernetes, claims are processed from the smallest request up, and each claim's volumes from the best down. A
volume that matches one claim is not available to the next.
"""

from collections.abc import Callable, Sequence

from windlass import ObjView
from windlass.plugin.interfaces.arrays import Mask
from windlass.plugin.interfaces.cluster_view import NodeColumns
from windlass_kinds.objects.volumes import fits_node, requested
from windlass_scheduler.volumes.topology import no_nodes, nodes_for_any_volume, nodes_for_volume

Candidates = Callable[[ObjView], Sequence[ObjView]]
"""Returns the volumes that a claim can bind to, best match first."""


def match_on_all_nodes(
    nodes: NodeColumns, claims: Sequence[ObjView], candidates: Candidates
) -> list[tuple[ObjView, Mask]]:
    """Return, for each claim, the nodes that have a matching volume."""
    if len(claims) == 1:
        return [(claims[0], nodes_for_any_volume(nodes, candidates(claims[0])))]
    taken: dict[str, Mask] = {}
    found = []
    for claim in sorted(claims, key=requested):
        has_one = no_nodes(nodes)
        for volume in candidates(claim):
            name = volume["metadata"]["name"]
            accessible = nodes_for_volume(nodes, volume)
            here = ~has_one if accessible is None else accessible & ~has_one
            if name in taken:
                here &= ~taken[name]
            taken[name] = taken[name] | here if name in taken else here
            has_one |= here
        found.append((claim, has_one))
    return found


def choose_on_node(
    node: ObjView, claims: Sequence[ObjView], candidates: Candidates
) -> list[tuple[ObjView, ObjView | None]]:
    """Return each claim's volume on a node. None means that one must be provisioned."""
    taken: set[str] = set()
    chosen: list[tuple[ObjView, ObjView | None]] = []
    for claim in sorted(claims, key=requested):
        free = (volume for volume in candidates(claim) if volume["metadata"]["name"] not in taken)
        volume = next((volume for volume in free if fits_node(volume, node)), None)
        if volume is not None:
            taken.add(volume["metadata"]["name"])
        chosen.append((claim, volume))
    return chosen

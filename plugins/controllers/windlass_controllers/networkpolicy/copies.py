"""Decides whether each policy needs its own copy of its peers' slices, as it does while a cluster is upgraded.

An agent of 0.6.0 reads only those. If it found none, it would drop the traffic that the policy allows.
"""

import math

from windlass import Clock, ObjView
from windlass.client import Informer
from windlass.objects import labels_of
from windlass_kinds.objects.access import POLICY_LABEL, SHARED_PEERS, published_peer

INDEX = "policy-copies"
ROLLBACK_SECONDS = 900.0
"""How long copies outlast the last such agent. An upgrade that fails on its last machine brings that agent back."""


def reads_only_copies(node: ObjView) -> bool:
    """Return whether a Node has an agent that does not know shared slices. A kubelet reads neither kind."""
    status = node.get("status") or {}
    version = (status.get("nodeInfo") or {}).get("kubeletVersion") or ""
    return "windlass" in version and SHARED_PEERS not in (status.get("declaredFeatures") or ())


def _is_copy(endpoint_slice: ObjView) -> bool:
    return POLICY_LABEL in labels_of(endpoint_slice) and bool(published_peer(endpoint_slice))


class Copies:
    """Follows the nodes and the stored copies. The caller runs the informers."""

    def __init__(self, nodes: Informer, slices: Informer, clock: Clock) -> None:
        nodes.add_index(INDEX, lambda node: ["yes"] if reads_only_copies(node) else [])
        slices.add_index(INDEX, lambda endpoint_slice: ["yes"] if _is_copy(endpoint_slice) else [])
        self._has_readers = nodes.index_values(INDEX)
        self._has_copies = slices.index_values(INDEX)
        self._clock = clock
        self._deadline: float | None = None

    def seconds_left(self) -> float:
        """Return for how long copies are needed: 0 if they are not, and infinity while an agent reads them."""
        if self._has_readers:
            self._deadline = None
            return math.inf
        now = self._clock.monotonic()
        if self._deadline is None:
            self._deadline = now + ROLLBACK_SECONDS
        return max(0.0, self._deadline - now) if self._has_copies else 0.0

"""Volume choices for pods in their binding cycle, which the API does not show yet."""

from collections.abc import Sequence
from typing import NamedTuple


class Decision(NamedTuple):
    """A claim binds to `volume_name`. If that is empty, a volume is provisioned for `node_name`."""

    claim: str
    node_name: str
    volume_name: str = ""


class Decisions:
    """Decisions by pod, kept from `reserve` until `post_bind` or `unreserve`. Several pods may share a decision."""

    def __init__(self) -> None:
        self._by_pod: dict[str, Sequence[Decision]] = {}
        self._by_claim: dict[str, dict[str, Decision]] = {}
        self._by_volume: dict[str, dict[str, Decision]] = {}

    def record(self, uid: str, decisions: Sequence[Decision]) -> None:
        """Record a pod's decisions."""
        self.release(uid)
        self._by_pod[uid] = decisions
        for decision in decisions:
            self._by_claim.setdefault(decision.claim, {})[uid] = decision
            if decision.volume_name:
                self._by_volume.setdefault(decision.volume_name, {})[uid] = decision

    def release(self, uid: str) -> None:
        """Remove a pod's decisions, if it has any."""
        for decision in self._by_pod.pop(uid, ()):
            for index, key in ((self._by_claim, decision.claim), (self._by_volume, decision.volume_name)):
                pods = index.get(key, {})
                pods.pop(uid, None)
                if not pods:
                    index.pop(key, None)

    def of_pod(self, uid: str) -> Sequence[Decision]:
        """Return a pod's decisions."""
        return self._by_pod.get(uid, ())

    def of_claim(self, claim: str) -> Decision | None:
        """Return the decision for a claim, or None."""
        return next(iter(self._by_claim.get(claim, {}).values()), None)

    def is_taken(self, volume_name: str) -> bool:
        """Return whether a volume is reserved for a claim."""
        return volume_name in self._by_volume

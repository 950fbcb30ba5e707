"""Remembers nodes that lacked capacity for a claim's volume, so that the scheduler tries other nodes."""

from windlass import Clock

REMEMBERED_SECONDS = 240.0
"""Shorter than the timeout of unschedulable pods, so that their retry considers every node again."""


class ProvisioningFailures:
    """Failed provisioning attempts by claim UID. Capacity that provisioners publish is in CSIStorageCapacities."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._until: dict[str, dict[str, float]] = {}

    def record(self, claim_uid: str, node_name: str) -> None:
        """Record that provisioning failed for a claim on a node."""
        for uid in [uid for uid in self._until if not self.nodes(uid)]:
            del self._until[uid]
        self._until.setdefault(claim_uid, {})[node_name] = self._clock.monotonic() + REMEMBERED_SECONDS

    def nodes(self, claim_uid: str) -> list[str]:
        """Return the nodes to skip for now."""
        now = self._clock.monotonic()
        return [name for name, until in self._until.get(claim_uid, {}).items() if until > now]

    def clear(self) -> None:
        """Record that capacity may be available again."""
        self._until.clear()

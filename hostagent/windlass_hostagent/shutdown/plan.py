"""Plans the order and the grace periods in which pods terminate at a node shutdown. Pure.

As in the kubelet, ordinary pods terminate first. The last `critical_seconds` of `grace_seconds` are reserved for pods
with a system priority.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass.apimachinery.meta import is_terminal
from windlass_hostagent.pod_fields import SYSTEM_CRITICAL_PRIORITY
from windlass_hostagent.pods.steps.termination import pod_grace


@dataclass(frozen=True, slots=True)
class ShutdownPolicy:
    """How long a node shutdown may be delayed for its pods. With 0, they are halted instead."""

    grace_seconds: float = 0.0
    critical_seconds: float = 0.0

    def shortened_to(self, seconds: float) -> ShutdownPolicy:
        """Return a policy that takes at most `seconds`, of which critical pods keep their share."""
        if seconds >= self.grace_seconds:
            return self
        return ShutdownPolicy(seconds, self.critical_seconds * seconds / self.grace_seconds)


@dataclass(frozen=True, slots=True)
class Phase:
    """Pods that terminate concurrently, as (uid, grace period in seconds). `seconds` is the phase's timeout."""

    pods: Sequence[tuple[str, float]]
    seconds: float


def phases(pods: Sequence[Obj], policy: ShutdownPolicy) -> list[Phase]:
    """Return the phases of a shutdown: ordinary pods, then critical ones. Terminated pods are omitted."""
    live = [p for p in pods if not is_terminal(p)]
    critical = [p for p in live if int(p["spec"].get("priority") or 0) >= SYSTEM_CRITICAL_PRIORITY]
    others = [p for p in live if p not in critical]
    planned = []
    for group, seconds in (
        (others, policy.grace_seconds - policy.critical_seconds),
        (critical, policy.critical_seconds),
    ):
        graces = [(p["metadata"]["uid"], min(pod_grace(p), seconds)) for p in group]
        if graces:
            planned.append(Phase(graces, seconds))
    return planned

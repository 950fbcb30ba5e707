"""Why the node terminates a pod: eviction, node shutdown or its active deadline."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, slots=True)
class TerminationReason:
    """The reason in a failed pod's status. `grace_seconds` overrides its grace period, and `conditions` are added.

    `is_rejection` means that the node never admitted the pod.
    """

    reason: str
    message: str
    grace_seconds: float | None = None
    conditions: Sequence[Mapping[str, Any]] = ()
    is_rejection: bool = False


DEADLINE_EXCEEDED = TerminationReason(
    "DeadlineExceeded", "Pod was active on the node longer than the specified deadline"
)
"""The pod is Failed whatever its exit codes. After an eviction or a shutdown, they decide, as after a deletion."""


def disruption_target(message: str) -> Mapping[str, str]:
    """Return the condition of a pod that the node terminates for its own reasons."""
    return {"type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet", "message": message}

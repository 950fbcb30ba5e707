"""Degraded states: a node that runs pods, but without something that users expect of it.

The host agent publishes each one in a Node condition whose type ends in `Degraded`. The condition exists only while it
is true, and does not affect `Ready`. `windlass up`, `status` and `doctor` print these conditions.

The manual's page on networking lists the built-in reasons of `NetworkDegraded`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol, runtime_checkable


class DegradedCondition(StrEnum):
    """The condition types that the host agent owns."""

    NETWORK = "NetworkDegraded"
    RUNTIME = "RuntimeDegraded"
    STORAGE = "StorageDegraded"


@dataclass(frozen=True, slots=True, order=True)
class Degradation:
    """One degraded state.

    `reason` is a CamelCase word; `message` gives the consequence and the fix, in full sentences.
    """

    condition: DegradedCondition
    reason: str
    message: str


@runtime_checkable
class DegradationReporting(Protocol):
    """An optional interface of runtime, network, proxy, policy and volume drivers, and of node workers."""

    async def degradations(self) -> Sequence[Degradation]:
        """Return the driver's current degraded states.

        The agent calls this every few seconds, also before `setup`. Return what is already known; do not probe the
        host.
        """
        ...

"""The presence of pods in a container engine that people also use directly: familiar names, and the engine's networks.

The agent decides what is granted, and the runtime brings the engine to that state. Neither keeps a record.
"""

from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable

NUMBER = "{}"
"""In a name, it stands for the number of a replica."""


@dataclass(frozen=True, slots=True)
class Member:
    """A pod. Those with one `owner` are of one revision. An active one has neither finished nor been deleted."""

    uid: str
    owner: str = ""
    is_active: bool = True
    is_ready: bool = True


@dataclass(frozen=True, slots=True)
class Presence:
    """What the pods of one Service are granted. The first of the `members` has the best claim to the names."""

    key: str
    members: Sequence[Member]
    names: Mapping[str, str] = field(default_factory=dict)
    """The name in the engine, by the name in the pod."""
    networks: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The aliases on each network. A network that the engine lacks is left out."""


@dataclass(frozen=True, slots=True)
class Connection:
    """A pod's address, and the name and the address of each of the engine's own containers that it reaches."""

    address: str
    hosts: frozenset[tuple[str, str]]


@dataclass(frozen=True, slots=True)
class Problem:
    """Something that a pod did not get. With `is_retried`, it may pass without a change in the engine."""

    uid: str
    reason: str
    message: str
    is_retried: bool = True


@dataclass(slots=True)
class Outcome:
    """The result of a sync. `connections` are by the uid of the pod."""

    connections: dict[str, Connection] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)


@runtime_checkable
class PresenceProviding(Protocol):
    """Optional for a runtime. Both methods raise RuntimeDriverError if the engine does not respond."""

    async def sync_presence(self, wanted: Sequence[Presence]) -> Outcome:
        """Provide these names and networks, and withdraw all others. Only one call runs at a time."""
        ...

    def presence_changes(self) -> AsyncGenerator[str]:
        """Yield once connected, and whenever a sync may be due: the uid of the only pod concerned, or ''."""
        ...

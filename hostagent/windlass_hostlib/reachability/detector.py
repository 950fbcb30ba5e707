"""Chooses the probes of each round, and decides from the responses which peers are unreachable. Pure.

Silence is counted in rounds, not in seconds. A process that stalls runs no rounds, so it blames no peer for its pause.

Silence alone is not enough, because a firewall may drop the probes. A peer is unreachable only if its address has
responded before, and if its endpoints are silent too.
"""

import heapq
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from windlass.tcp_probes import SILENT_ROUNDS, Target

RECOVERY_ROUNDS = 6
"""How long a peer must respond if its endpoints do not. A machine that has rebooted responds before its pods do."""

# The limits of a round: peers whose turn it is, and peers that are suspected to be unreachable.
ROUTINE_PEERS = 64
URGENT_PEERS = 32

DISCARD_PORT = 9
"""Normally closed, so the kernel responds with a reset and no process wakes up."""


class State(StrEnum):
    """What is known about a peer. One that does not respond to probes is `UNKNOWN`, and gets traffic."""

    UNKNOWN = "unknown"
    REACHABLE = "reachable"
    UNREACHABLE = "unreachable"


@dataclass(slots=True)
class Peer:
    """Another machine. `addresses` are in order of preference, and `proven` is the best one that has responded."""

    addresses: Sequence[str]
    proven: str = ""
    state: State = State.UNKNOWN
    silent_rounds: int = 0
    recovery_rounds: int = 0
    has_live_endpoint: bool = False
    """Whether an endpoint has responded during the current silence."""
    probed_in_round: int = 0

    @property
    def is_suspected(self) -> bool:
        """Whether the peer is unreachable, or on its way there."""
        return self.silent_rounds > 0 or self.state is State.UNREACHABLE

    def targets(self) -> list[Target]:
        """Return the proven address and the better ones. A worse one would hide the loss of the path to the pods."""
        count = self.addresses.index(self.proven) + 1 if self.proven else len(self.addresses)
        return [Target(address, DISCARD_PORT) for address in self.addresses[:count]]

    def observe(self, responded: Collection[Target], endpoints: Iterable[Target]) -> None:
        """Update the state from one round in which the peer and these endpoints were probed."""
        address = next((target.address for target in self.targets() if target in responded), "")
        has_live_endpoint = any(target in responded for target in endpoints)
        self.proven = address or self.proven
        if self.state is State.UNREACHABLE:
            self.recovery_rounds = self.recovery_rounds + 1 if address else 0
            if has_live_endpoint or self.recovery_rounds >= RECOVERY_ROUNDS:
                self._become(State.REACHABLE)
        elif address:
            self._become(State.REACHABLE)
        elif self.proven:
            self.has_live_endpoint |= has_live_endpoint
            self._count_silence()

    def _count_silence(self) -> None:
        self.silent_rounds += 1
        if self.silent_rounds < SILENT_ROUNDS:
            return
        if self.has_live_endpoint:  # a firewall now drops the probes
            self.proven = ""
        self._become(State.UNREACHABLE if self.proven else State.UNKNOWN)

    def _become(self, state: State) -> None:
        self.state = state
        self.has_live_endpoint = False
        self.silent_rounds = self.recovery_rounds = 0


class Detector:
    """All peers. A round is `plan`, a pause, and `observe`. Its cost does not depend on the number of healthy peers.

    `endpoints_of` returns a few endpoints of a peer. They are probed only while the peer is silent.
    """

    def __init__(self, endpoints_of: Callable[[str], Sequence[Target]]) -> None:
        self.peers: OrderedDict[str, Peer] = OrderedDict()
        """By name, in the order of their turns."""
        self._endpoints_of = endpoints_of
        self._suspected: set[str] = set()
        self._probed: dict[str, Sequence[Target]] = {}
        self._round = 0

    @property
    def takes_turns(self) -> bool:
        """Whether there are too many peers to probe each in every round."""
        return len(self.peers) > ROUTINE_PEERS

    def add(self, name: str, peer: Peer) -> None:
        """Add or replace a peer."""
        self.remove(name)
        self.peers[name] = peer
        if peer.is_suspected:
            self._suspected.add(name)

    def remove(self, name: str) -> None:
        """Forget a peer, if it is known."""
        self.peers.pop(name, None)
        self._probed.pop(name, None)
        self._suspected.discard(name)

    def plan(self, needed: Collection[str] = ()) -> list[Target]:
        """Start a round and return its probes. The `needed` peers do not wait for their turn."""
        self._round += 1
        self._probed = {}
        targets: list[Target] = []
        for name in {*self._next_turns(), *self._most_urgent(needed)}:
            peer = self.peers[name]
            peer.probed_in_round = self._round
            self._probed[name] = self._endpoints_of(name) if peer.is_suspected else ()
            targets += (*peer.targets(), *self._probed[name])
        return targets

    def observe(self, responded: Collection[Target]) -> list[str]:
        """End a round. Return the peers whose state or proven address has changed."""
        changed = []
        for name, endpoints in self._probed.items():
            peer = self.peers[name]
            before = peer.state, peer.proven
            peer.observe(responded, endpoints)
            (self._suspected.add if peer.is_suspected else self._suspected.discard)(name)
            if (peer.state, peer.proven) != before:
                changed.append(name)
        return changed

    def _next_turns(self) -> list[str]:
        names = []
        for _ in range(min(len(self.peers), ROUTINE_PEERS)):
            names.append(next(iter(self.peers)))
            self.peers.move_to_end(names[-1])
        return names

    def _most_urgent(self, needed: Collection[str]) -> list[str]:
        """Rank the peers so that nodes that are long dead do not delay the verdict on one that gets traffic."""

        def rank(name: str) -> tuple[bool, bool, bool, int]:
            peer = self.peers[name]
            return peer.state is State.UNREACHABLE, name not in needed, not peer.silent_rounds, peer.probed_in_round

        candidates = self._suspected.union(name for name in needed if name in self.peers)
        return heapq.nsmallest(URGENT_PEERS, candidates, key=rank)

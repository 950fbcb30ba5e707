"""Chooses the path to one peer. Pure.

WireGuard sends to wherever a peer's last authentic packet came from. So the two sides need not agree: if either finds a
path, the other follows. This only has to try paths while the peer is silent, and a direct one now and then while it is
relayed.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from windlass.backoff import doubled
from windlass_network.wireguard.device import Session
from windlass_network.wireguard.plan import Endpoint, Member

PROBE_AFTER_SECONDS = 1.5
SILENT_SECONDS = 6.0

# How long each path of a silent peer is tried. It grows with the attempts, for a slow link and for a peer that is off.
FIRST_DWELL_SECONDS = 1.0
MAX_DWELL_SECONDS = 5.0

# The pause between tries of a direct path. Each try can lose the packets of a few milliseconds.
FIRST_RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 300.0


class Step(NamedTuple):
    """`restarts` ends the session, so that a handshake is sent to `endpoint` at once. `tries` are tested in passing."""

    probes: bool = False
    restarts: bool = False
    endpoint: Endpoint | None = None
    tries: Sequence[Endpoint] = ()


@dataclass(slots=True)
class Path:
    """What is known about the way to a peer. Times are on the monotonic clock."""

    heard_at: float = -math.inf
    received_bytes: int = 0
    working: Endpoint | None = None
    """Where it was last heard."""
    attempts: int = 0
    next_at: float = -math.inf
    """When the next path, or while it is relayed the next direct one, is tried."""
    retry_seconds: float = FIRST_RETRY_SECONDS
    options: Sequence[Endpoint | None] = ()

    def is_up(self, now: float) -> bool:
        """Return whether the peer has been heard lately."""
        return now - self.heard_at < SILENT_SECONDS

    def step(self, now: float, peer: Member, session: Session | None, *, prefers_relay: bool) -> Step:
        """Note the session, which is None for a peer that the device lacks, and return what to do."""
        options = (peer.relayed, *peer.candidates) if prefers_relay else (*peer.candidates, peer.relayed)
        if options != self.options:
            self.options = options
            self.attempts = 0
            self.next_at = now
            self.retry_seconds = FIRST_RETRY_SECONDS
        if session is None:  # as after it has got a new key
            self.heard_at = -math.inf
            self.attempts = 0
            self.next_at = now
        elif session.received_bytes != self.received_bytes and session.handshake:
            if not self.is_up(now) or _is_relayed(session.endpoint) != _is_relayed(self.working):
                self.next_at = now
                self.retry_seconds = self.retry_seconds if self.is_up(now) else FIRST_RETRY_SECONDS
            self.heard_at = now
            self.received_bytes = session.received_bytes
            self.working = session.endpoint
            self.attempts = 0
        if not self.is_up(now):
            return (
                self._search(now, is_new=session is None) if now >= self.next_at or self._has_just_failed() else Step()
            )
        if _is_relayed(self.working) and peer.candidates and now >= self.next_at:
            self.next_at = now + self.retry_seconds
            self.retry_seconds = doubled(self.retry_seconds, max_seconds=MAX_RETRY_SECONDS)
            return Step(tries=peer.candidates)
        return Step(probes=now - self.heard_at >= PROBE_AFTER_SECONDS)

    def _has_just_failed(self) -> bool:
        return self.attempts == 0

    def _search(self, now: float, *, is_new: bool) -> Step:
        """Try the next path. The one that worked comes first for a new key, and last after it has fallen silent."""
        others = [option for option in self.options if option and option != self.working]
        if self.working and not is_new and self.attempts == 0:
            others.sort(key=lambda option: not option.is_relayed)
        cycle = [self.working, *others] if self.working else others
        turn = self.attempts + (self.heard_at > -math.inf)
        self.attempts += 1
        self.received_bytes = 0
        self.next_at = now + min(FIRST_DWELL_SECONDS * (1 + self.attempts // 4), MAX_DWELL_SECONDS)
        return Step(probes=True, restarts=True, endpoint=cycle[turn % len(cycle)] if cycle else None)


def _is_relayed(endpoint: Endpoint | None) -> bool:
    return bool(endpoint and endpoint.is_relayed)

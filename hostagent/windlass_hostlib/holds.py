"""Tracks the Services whose new connections wait, for the Service proxy and for the ingress.

A Service allows that with an annotation, and a controller labels it while its pods are being replaced. EndpointSlices
inherit the label. So a hold ends only when they lose it too, and by then they list the new pods.

Each node measures the time itself, so a hold also ends if its controller has stopped.
"""

import math
from collections.abc import Iterable

from windlass import Clock, ObjView
from windlass.objects import annotations_of, labels_of

WAIT_SECONDS = "windlass.dev/wait-seconds"
WAITING = "windlass.dev/waiting"
MAX_SECONDS = 120
"""By then Linux has given up a connection attempt."""


def wait_seconds_of(service: ObjView) -> int:
    """Return for how long a Service's connections may wait, or 0."""
    text = annotations_of(service).get(WAIT_SECONDS, "")
    return min(int(text), MAX_SECONDS) if text.isdecimal() and len(text) < 10 else 0


class Holds[Key]:
    """The time at which each hold ends, on the monotonic clock. That of an expired one is infinite."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._ends: dict[Key, float] = {}

    def seconds_left(self, key: Key, service: ObjView, slices: Iterable[ObjView]) -> float:
        """Record a Service's state. Return for how much longer its connections wait, or 0."""
        seconds = wait_seconds_of(service)
        if not seconds or not any(WAITING in labels_of(obj) for obj in (service, *slices)):
            self.forget(key)
            return 0.0
        now = self._clock.monotonic()
        end = self._ends.setdefault(key, now + seconds)
        return end - now if now < end < math.inf else 0.0

    def forget(self, key: Key) -> None:
        """Forget a Service."""
        self._ends.pop(key, None)

    def next_end(self) -> float:
        """Return when `expire` is next due."""
        return min(self._ends.values(), default=math.inf)

    def expire(self) -> set[Key]:
        """Return the Services whose time has run out since the last call."""
        now = self._clock.monotonic()
        expired = {key for key, end in self._ends.items() if end <= now}
        self._ends |= dict.fromkeys(expired, math.inf)
        return expired

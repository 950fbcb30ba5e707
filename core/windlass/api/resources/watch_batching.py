"""Pauses between the writes of a watch, during which its events accumulate.

A write costs about the same for one event as for ten. If many watches receive every event, pauses therefore bound the
share of the event loop's time that they take. A fixed pause would not do: on a slow machine, writing once to each watch
takes longer than the pause, and then the loop has no time left for requests. Busy watches lengthen only the pauses of
their own tenant, so that one user cannot delay the controllers' events.
"""

from collections import Counter

from windlass.aio.turns import CURRENT_TENANT, Tenant
from windlass.clock import Clock, housekeeping

MIN_WATCHES = 50
"""Fewer active watches never pause."""
PAUSE_PER_WATCH_SECONDS = 0.0001
MAX_BASE_PAUSE_SECONDS = 0.1
"""The limit of the pause that follows from the number of active watches, most of which may be idle."""
PAUSE_PER_WRITE_TIME = 3
"""How many times as long as one write to every busy watch of its tenant a pause lasts, at least."""
MAX_PAUSE_SECONDS = 1.0
MAX_WRITE_SECONDS = 0.0005
"""A longer write has waited for its client, or the process was descheduled. Neither is the cost of a write."""
SMOOTHING = 0.01
"""The weight of the latest write in the estimate of the next one."""


class WatchBatching:
    """Decides how long the watches of one server pause. `active` counts them; the busy ones are those in a pause."""

    def __init__(self, clock: Clock) -> None:
        self.active = 0
        self._clock = clock
        self._busy: Counter[Tenant | None] = Counter()
        self._write_seconds = 0.0

    @property
    def pause_seconds(self) -> float:
        """How long a watch of the current tenant waits between two writes."""
        if self.active < MIN_WATCHES:
            return 0.0
        base_seconds = min(self.active * PAUSE_PER_WATCH_SECONDS, MAX_BASE_PAUSE_SECONDS)
        round_seconds = self._busy[CURRENT_TENANT.get()] * self._write_seconds
        needed_seconds = max(base_seconds, PAUSE_PER_WRITE_TIME * round_seconds)
        return min(needed_seconds, MAX_PAUSE_SECONDS)

    async def pause(self, write_seconds: float) -> None:
        """Wait after a write that has taken `write_seconds`."""
        self._write_seconds += (min(write_seconds, MAX_WRITE_SECONDS) - self._write_seconds) * SMOOTHING
        seconds = self.pause_seconds
        if not seconds:
            return
        tenant = CURRENT_TENANT.get()
        self._busy[tenant] += 1
        try:
            await housekeeping(self._clock).sleep(seconds)
        finally:
            self._busy[tenant] -= 1
            if not self._busy[tenant]:
                del self._busy[tenant]

"""Finds the gaps in a machine's time, also across restarts. See `windlass.clock.Gap`.

A machine that boots with a clock that is 15 days ahead looks exactly like one that was off for 15 days. So neither is
believed: a file has the last time at which Windlass ran, and a long distance from it becomes a gap. Waiting for the
clock to settle would only delay the loss, and a machine need not have a time server to query.

The file is only a hint. An outdated one makes things expire later, and without one the clock is trusted. So processes
share it without a lock.
"""

import asyncio
import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from windlass.clock import Clock, Gap, SystemClock
from windlass.files import write_atomically
from windlass.logs import get_logger

FILE = "run/last-seen"
"""In the data directory of an API server or a host agent."""
MIN_GAP_SECONDS = 86400.0
"""A shorter absence counts, as it does in Kubernetes."""
MAX_GAPS = 200
SAVE_SECONDS = 3600.0
log = get_logger(__name__)


class _Reading(NamedTuple):
    wall: float
    monotonic: float
    gaps: Sequence[Gap]


class RecordedClock:
    """A `Clock` that knows its gaps. It reads its file when it is created."""

    def __init__(self, data_dir: Path, clock: Clock | None = None) -> None:
        self._path = data_dir / FILE
        clock = clock or SystemClock()
        self.now = clock.now
        self.monotonic = clock.monotonic
        self.sleep = clock.sleep
        self._last = self._load()
        self._read_clock()

    def _load(self) -> _Reading:
        try:
            saved = json.loads(self._path.read_bytes())
            gaps = [Gap(float(start), float(end)) for start, end in saved["gaps"]]
            return _Reading(float(saved["time"]), self.monotonic(), gaps)
        except FileNotFoundError:
            pass
        except (OSError, ValueError, TypeError, KeyError) as error:
            log.warning("clock_record_unreadable", path=str(self._path), error=repr(error))
        return _Reading(self.now().timestamp(), self.monotonic(), ())

    def gaps(self) -> Sequence[Gap]:
        """Return the gaps until now, the oldest first."""
        return self._read_clock().gaps

    def _read_clock(self) -> _Reading:
        last = self._last
        wall = self.now().timestamp()
        monotonic = self.monotonic()
        expected = last.wall + monotonic - last.monotonic
        gaps = last.gaps
        if wall - expected >= MIN_GAP_SECONDS:
            gaps = [*gaps, Gap(expected, wall)][-MAX_GAPS:]
            hint = "Windlass was stopped, or the clock is wrong; this time does not count for TTLs and deadlines"
            log.warning("clock_gap", seconds=int(wall - expected), hint=hint)
        elif wall < expected:
            # The clock may have been corrected: then the time that it had skipped is still to come, and will count.
            shortened = (Gap(gap.start, min(gap.end, wall)) for gap in gaps)
            gaps = [gap for gap in shortened if gap.end - gap.start >= MIN_GAP_SECONDS]
        self._last = _Reading(wall, monotonic, gaps)
        return self._last

    def save(self) -> None:
        """Write the file. Blocks."""
        reading = self._read_clock()
        try:
            write_atomically(self._path, json.dumps({"time": reading.wall, "gaps": reading.gaps}), sync=True)
        except OSError as error:
            log.warning("clock_record_not_saved", path=str(self._path), error=str(error))

    async def run(self) -> None:
        """Keep the file current until cancelled."""
        while True:
            await asyncio.to_thread(self.save)
            await self.sleep(SAVE_SECONDS)

"""Lets another process see that an event loop still runs, and tell a hung process from a slow one.

A process touches a file in its own memory, and the observer finds that file through /proc. This needs no disk, network
or store, and no set-up: an observer can adopt a running process, and does not watch one that has no such file.
"""

import faulthandler
import os
import signal
import time
from contextlib import suppress
from functools import cache
from pathlib import Path

from windlass.libc import memfd_create
from windlass.parts import PARTS, current_part

FILE_NAME = "windlass-heartbeat"
BEAT_SECONDS = 2.0
CHECK_SECONDS = 5.0
HUNG_SECONDS = 60.0
IO_WAIT_RATE = 0.05
"""How fast time counts while a process waits for a disk. Not zero, because a dead mount looks the same."""
DUMP_SIGNAL = signal.SIGURG
"""Makes a process log its stacks. One without a handler ignores it."""
DUMP_SECONDS = 0.2


@cache
def _descriptor() -> int:
    faulthandler.register(DUMP_SIGNAL, file=2)
    return memfd_create(FILE_NAME)


def beat() -> None:
    """Send one heartbeat.

    The first one opts this process into supervision; children forked later beat on its behalf.
    """
    os.utime(_descriptor())


def beat_for_server() -> None:
    """Send a server's heartbeat. A shared process is alive only while all the servers that have started are."""
    part = current_part()
    if part is not None:
        part.has_beaten = True
        part.has_started.set()
    if all(other.has_beaten for other in PARTS if other.has_started.is_set()):
        beat()
        for other in PARTS:
            other.has_beaten = False


async def heartbeat() -> None:
    """Show the supervisor that this process's event loop runs, until cancelled."""
    import asyncio  # noqa: PLC0415 - the supervisor imports this module, and has no event loop

    while True:
        beat_for_server()
        await asyncio.sleep(BEAT_SECONDS)


def last_beat(pid: int) -> int | None:
    """Return a value that changes with each heartbeat of a process; None if it sends none."""
    with suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(FileNotFoundError):
                if link.readlink().name.startswith(f"memfd:{FILE_NAME} "):
                    return link.stat().st_mtime_ns
    return None


class Silence:
    """Measures how long a process has made no progress although it could have.

    The wall clock is not used. Time in which the observer did not run either, as in a suspend, does not count. While
    the process is runnable, only its CPU time counts, so no load on the machine makes it look hung.
    """

    def __init__(self) -> None:
        self._seconds = 0.0
        self._progress: float | None = None
        self._cpu_seconds = float("inf")
        self._checked_at = time.monotonic()

    def measure(self, pid: int, progress: float = 0.0) -> float:
        """Return the seconds since `progress` last changed. Call it at least every `CHECK_SECONDS`."""
        now = time.monotonic()
        elapsed = min(now - self._checked_at, 2 * CHECK_SECONDS)
        if progress != self._progress:
            self._seconds = 0.0
            self._progress = progress
            self._cpu_seconds = float("inf")
            self._checked_at = now
        elif elapsed > 2 * BEAT_SECONDS:
            cpu_seconds, states = _activity(pid)
            if "R" in states:
                rate = 0.0
            elif "D" in states:
                rate = IO_WAIT_RATE
            else:
                rate = 1.0
            self._seconds += min(elapsed, max(cpu_seconds - self._cpu_seconds, elapsed * rate))
            self._cpu_seconds = cpu_seconds
            self._checked_at = now
        return self._seconds


def _activity(pid: int) -> tuple[float, set[str]]:
    """Return the CPU time of a process and the session that it leads, and the states of their threads.

    The states are as `ps` shows them.
    """
    ticks = 0
    states = set()
    for directory in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if pid in (int(directory.name), os.getsid(int(directory.name))):
                for thread in (directory / "task").iterdir():
                    fields = (thread / "stat").read_bytes().rpartition(b")")[2].split()
                    ticks += int(fields[11]) + int(fields[12])  # utime and stime
                    states.add(fields[0].decode())
    return ticks / os.sysconf("SC_CLK_TCK"), states


def kill_hung(pid: int) -> None:
    """Kill a process, after it and its process group have had a moment to log their stacks. Blocks."""
    with suppress(ProcessLookupError):
        os.killpg(pid, DUMP_SIGNAL)
        time.sleep(DUMP_SECONDS)
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)

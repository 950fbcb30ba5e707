"""Terminates the command of a client that has disconnected.

The runtime would leave it running, and CRI cannot signal it.

CRI does not name a command's process either. It is a sibling of the container's first process, and it starts between
the request and the first output. A process is signalled only if it started in the window of an abandoned command and in
that of no open one. So in case of doubt it keeps running, until the other command has ended too.
"""

import asyncio
import os
import signal
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty
from windlass_runtime.cri.processes import belongs_to

START_SECONDS = 5
"""The window of a command that prints nothing."""
HANGUP_SECONDS = 1.0
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")

# Fields of /proc/PID/stat, counted from the one after the name.
_PARENT = 1
_SESSION = 3
_STARTED = 19


def _ticks() -> int:
    """Return the time in the unit of processes' start times."""
    return int(time.clock_gettime(time.CLOCK_BOOTTIME) * TICKS_PER_SECOND)


def _stat(pid: int) -> list[str]:
    return read_or_empty(f"/proc/{pid}/stat").rpartition(")")[2].split()


def _processes(first_pid: int, container_id: str) -> Iterator[tuple[int, int]]:
    """Yield the pid and start time of each command in a container. A command leads a session."""
    for shim in _stat(first_pid)[_PARENT:][:1]:
        for children in Path(f"/proc/{shim}/task").glob("*/children"):
            for pid in map(int, read_or_empty(children).split()):
                stat = _stat(pid)
                if pid != first_pid and stat and int(stat[_SESSION]) == pid and belongs_to(pid, container_id):
                    yield pid, int(stat[_STARTED])


@dataclass(eq=False, slots=True)
class Command:
    """A command, and the ticks in which its process starts.

    `first_pid` is the container's; 0 if the node cannot see it.
    """

    container_id: str
    first_pid: int
    window: range

    def note_started(self) -> None:
        """End the window, because the process exists."""
        self.window = range(self.window.start, min(self.window.stop, _ticks() + 1))

    def pids(self) -> list[int]:
        """Return the running processes that can be this command's."""
        return [pid for pid, started in _processes(self.first_pid, self.container_id) if started in self.window]

    def overlaps(self, other: Command) -> bool:
        """Return whether the processes of two commands could be confused."""
        mine = self.window
        theirs = other.window
        return self.container_id == other.container_id and mine.start < theirs.stop and theirs.start < mine.stop


class Commands:
    """The commands of a node's containers."""

    def __init__(self) -> None:
        self._open: set[Command] = set()
        self._abandoned: set[Command] = set()

    def begin(self, container_id: str, first_pid: int = 0) -> Command:
        """Record a command just before it starts."""
        now = _ticks()
        command = Command(container_id, first_pid, range(now, now + START_SECONDS * TICKS_PER_SECOND))
        self._open.add(command)
        return command

    async def end(self, command: Command, *, has_exited: bool) -> None:
        """Hang up a command unless it has exited, and the abandoned ones that it has protected. Idempotent."""
        if command not in self._open:
            return
        self._open.remove(command)
        if not has_exited:
            self._abandoned.add(command)
        due = [other for other in self._abandoned if other.overlaps(command)]
        try:
            if self._signal(due, signal.SIGHUP) or not has_exited:  # its process may not exist yet
                await asyncio.sleep(HANGUP_SECONDS)
        finally:
            self._signal(due, signal.SIGKILL)
            self._abandoned -= {other for other in due if not any(map(other.overlaps, self._open))}

    def _signal(self, abandoned: Iterable[Command], number: signal.Signals) -> bool:
        """Signal the process groups that can only belong to these commands. Return whether there were any."""
        pids = {
            pid
            for command in abandoned
            for pid, started in _processes(command.first_pid, command.container_id)
            if started in command.window
            and not any(started in other.window for other in self._open if other.overlaps(command))
        }
        for pid in pids:
            with suppress(ProcessLookupError):
                os.killpg(pid, number)
        return bool(pids)

"""Freezes cgroups of version 1 or 2 for a limited time. Standard library only.

The agent runs this file as a program, the guard: `freezer.py SECONDS FILE...`. The guard both freezes and thaws, so
that containers resume even if the agent hangs or is killed. It prints a line once all are frozen, and thaws them when
its standard input closes or the time is over. Its exit code is 0 only if they were frozen until that input closed.
"""

import errno
import os
import select
import signal
import sys
import time
from collections.abc import Sequence

V1_FILE = "freezer.state"
V2_FILE = "cgroup.freeze"
POLL_SECONDS = 0.001
GONE = (errno.ENOENT, errno.ENODEV)
"""The container has exited, and its cgroup was removed."""


def _write(file: str, *, frozen: bool) -> None:
    thawed_word, frozen_word = (b"THAWED", b"FROZEN") if file.endswith(V1_FILE) else (b"0", b"1")
    try:
        with open(file, "r+b", buffering=0) as control:  # noqa: PTH123 - pathlib would double the guard's start time
            control.write(frozen_word if frozen else thawed_word)
    except OSError as error:
        if error.errno not in GONE:
            raise


def is_running(file: str) -> bool:
    """Return whether a cgroup exists and is not completely frozen."""
    try:
        with open(file.replace(V2_FILE, "cgroup.events"), "rb") as state:  # noqa: PTH123 - as above
            return {b"FROZEN", b"frozen 1"}.isdisjoint(state.read().splitlines())
    except OSError as error:
        if error.errno not in GONE:
            raise
        return False


def thaw(files: Sequence[str]) -> None:
    """Let the processes of cgroups run. Safe to repeat."""
    for file in files:
        _write(file, frozen=False)


def _is_released(timeout_seconds: float) -> bool:
    readable, _, _ = select.select([sys.stdin], [], [], max(timeout_seconds, 0))
    return bool(readable)


def _hold(files: Sequence[str], deadline: float) -> bool:
    """Freeze the cgroups until the release or the deadline. Return whether they were frozen until the release."""
    while running := list(filter(is_running, files)):
        for file in running:
            _write(file, frozen=True)  # repeatedly, because version 1 can miss a process that forks
        if _is_released(POLL_SECONDS) or time.monotonic() > deadline:
            return False
    os.write(sys.stdout.fileno(), b"frozen\n")
    return _is_released(deadline - time.monotonic()) and not any(map(is_running, files))


def _guard(seconds: str, *files: str) -> int:
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)  # a service manager signals all processes of the agent
    try:
        return 0 if _hold(files, time.monotonic() + float(seconds)) else 1
    finally:
        thaw(files)


if __name__ == "__main__":
    sys.exit(_guard(*sys.argv[1:]))

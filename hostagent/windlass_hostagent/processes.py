"""Reads the processes of a container from the node's /proc, so that its image needs no `ps`. The functions block."""

import os
import pwd
import time
from contextlib import suppress
from pathlib import Path

from windlass import Obj

PROC = Path("/proc")
PSEUDO_TERMINALS = 136
# Positions in /proc/PID/stat, after the program's name.
PARENT = 1
SESSION = 3
TERMINAL = 4
USER_TICKS = 11
SYSTEM_TICKS = 12
START_TICKS = 19


def pids_of(container_id: str, first_pid: int) -> list[int]:
    """Return the processes in a container's cgroup, or, since it may have none, in the session of its first process."""
    found = []
    for pid in sorted(int(entry.name) for entry in PROC.iterdir() if entry.name.isdecimal()):
        with suppress(OSError):  # it has exited
            if container_id in _read(pid, "cgroup") or first_pid in (pid, int(_status(pid)[SESSION])):
                found.append(pid)
    return found


def describe_processes(container_id: str, first_pid: int) -> list[Obj]:
    """Return a container's processes. As with `docker top`, the IDs and the users' names are those of the node."""
    found = []
    for pid in pids_of(container_id, first_pid):
        with suppress(OSError):
            found.append(_describe(pid))
    return found


def _describe(pid: int) -> Obj:
    status = _status(pid)
    ticks = os.sysconf("SC_CLK_TCK")
    terminal = int(status[TERMINAL])
    effective_uid = _read(pid, "status").partition("\nUid:")[2].split()[1]
    return {
        "user": _user_name(int(effective_uid)),
        "pid": pid,
        "parent": int(status[PARENT]),
        "terminal": f"pts/{os.minor(terminal)}" if terminal > 0 and os.major(terminal) == PSEUDO_TERMINALS else "",
        "cpuSeconds": (int(status[USER_TICKS]) + int(status[SYSTEM_TICKS])) / ticks,
        "ageSeconds": time.clock_gettime(time.CLOCK_BOOTTIME) - int(status[START_TICKS]) / ticks,
        "command": _read(pid, "cmdline").replace("\0", " ").strip() or f"[{_read(pid, 'comm').strip()}]",
    }


def _user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def _status(pid: int) -> list[str]:
    return _read(pid, "stat").rpartition(")")[2].split()


def _read(pid: int, name: str) -> str:
    return (PROC / str(pid) / name).read_bytes().decode(errors="replace")

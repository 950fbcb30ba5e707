"""Runs a step inside the image. It needs only the standard library of Python 3.8.

The standard input has the step as a line of JSON. The standard output gets the outcome as a line of JSON, and then a
layer with the changed files. The commands write to the standard error.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import stat
import struct
import subprocess
import sys
import tarfile
from typing import IO, Any

IN_OPEN = 0x20
IN_Q_OVERFLOW = 0x4000
EVENT = struct.Struct("iIII")  # struct inotify_event: watch, mask, cookie, and the length of the name that follows


class OpenedFiles:
    """Records with inotify which of a directory tree's files are opened."""

    def __init__(self, directory: str) -> None:
        self._descriptor = -1
        self._directories: dict[int, str] = {}
        with contextlib.suppress(ImportError, OSError):
            import ctypes  # noqa: PLC0415 - some images lack it

            libc = ctypes.CDLL(None)
            self._descriptor = libc.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
            for path in [path for path, _, _ in os.walk(directory)]:
                watch = libc.inotify_add_watch(self._descriptor, os.fsencode(path), IN_OPEN)
                self._directories[watch] = path
            os.listdir(directory)  # causes one event, so that a file system that reports none is noticed

    def paths(self) -> list[str] | None:
        """Return the paths so far, or None if some may be missing."""
        events = b""
        with contextlib.suppress(OSError):
            while True:
                events += os.read(self._descriptor, 1 << 20)
        paths = set()
        offset = 0
        while offset < len(events):
            watch, mask, _, size = EVENT.unpack_from(events, offset)
            offset += EVENT.size + size
            if mask & IN_Q_OVERFLOW:
                return None
            paths.add(os.path.join(self._directories[watch], os.fsdecode(events[offset - size : offset].rstrip(b"\0"))))
        has_failed_watch = -1 in self._directories
        return sorted(paths) if paths and not has_failed_watch else None


def snapshot(top: str) -> dict[str, tuple[int, ...]]:
    """Return what reveals a change of each path below `top`. Mounts, such as /proc and /etc/hosts, are left out."""
    with open("/proc/self/mountinfo", "rb") as lines:
        mounts = {re.sub(rb"\\(\d{3})", lambda code: bytes([int(code[1], 8)]), line.split()[4]) for line in lines}
    found: dict[str, tuple[int, ...]] = {}
    pending = [top]
    while pending:
        with contextlib.suppress(PermissionError, FileNotFoundError), os.scandir(pending.pop()) as entries:
            for entry in entries:
                if os.fsencode(entry.path) in mounts:
                    continue
                status = entry.stat(follow_symlinks=False)
                found[entry.path] = (status.st_mode, status.st_uid, status.st_gid)
                if stat.S_ISDIR(status.st_mode):
                    pending.append(entry.path)
                else:
                    found[entry.path] += (status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    return found


def run_commands(commands: list[list[str]], variables: dict[str, str]) -> tuple[int, int]:
    """Return the position and the exit status of the first command that fails, or of the last one."""
    for position, command in enumerate(commands):
        process = subprocess.Popen(  # noqa: S603 - running them is the purpose
            command,
            stdin=subprocess.DEVNULL,
            stdout=sys.stderr,
            env={**os.environ, **variables},
            start_new_session=True,
        )
        status = process.wait()
        with contextlib.suppress(OSError):  # a process in the background would change files, and keep the output open
            os.killpg(process.pid, signal.SIGKILL)
        if status:
            return position, status
    return len(commands) - 1, 0


def write_changes(before: dict[str, Any], after: dict[str, Any], file: IO[bytes]) -> None:
    """Write a layer. It has the parents of its entries, which would otherwise lose their modes and owners."""
    directories = {"/", *(path for path, status in after.items() if stat.S_ISDIR(status[0]))}
    removed = {path for path in before if path not in after and os.path.dirname(path) in directories}
    included = {path for path, status in after.items() if before.get(path) != status}
    for path in included | removed:
        parent = os.path.dirname(path)
        while parent in after and parent not in included:
            included.add(parent)
            parent = os.path.dirname(parent)
    with tarfile.open(fileobj=file, mode="w|") as tar:
        for path in sorted(included | removed):
            if path in removed:
                tar.addfile(tarfile.TarInfo(os.path.join(os.path.dirname(path), f".wh.{os.path.basename(path)}")[1:]))
            else:
                tar.add(path, recursive=False, filter=_portable)


def _portable(info: tarfile.TarInfo) -> tarfile.TarInfo:
    """Give the files of an unprivileged step to root, as if it had run it."""
    info.uid = 0 if info.uid == os.getuid() else info.uid
    info.gid = 0 if info.gid == os.getgid() else info.gid
    info.uname = ""
    info.gname = ""
    info.mtime = int(info.mtime)
    return info


def main() -> None:
    """Run the step in the working directory."""
    step = json.loads(sys.stdin.readline())
    before = snapshot(step["collected"])
    opened = OpenedFiles(os.getcwd())
    position, status = run_commands(step["commands"], step["variables"])
    outcome = {"position": position, "status": status, "opened": opened.paths()}
    after = snapshot(step["collected"])
    outcome["changed"] = [path for path in before if before[path] != after.get(path)]
    sys.stdout.buffer.write(json.dumps(outcome).encode() + b"\n")
    if not status:
        write_changes(before, after, sys.stdout.buffer)


if __name__ == "__main__":
    main()

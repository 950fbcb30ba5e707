"""Runs a user's command so that it outlives neither its timeout nor this process.

A `create` that ran on unobserved could start a machine after the controller has given up on it. So each command shares
a process group with a guard, which kills the group when its pipe to this process closes, also after a SIGKILL.

Output goes to files. With pipes, a daemon that a successful command leaves running would hold up the call.
"""

import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import IO

GUARD = ("/bin/sh", "-c", "trap '' HUP INT TERM; read -r line; kill -s KILL 0")
MAX_OUTPUT_BYTES = 4 * 2**20
POLL_SECONDS = 0.1


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a command ended."""

    failure: str
    """Empty after a success. Otherwise it completes "the command ...", as in "exited with status 1"."""
    stdout: str
    stderr: str


def run(command: Sequence[str], environment: Mapping[str, str], timeout_seconds: float) -> Outcome:
    """Run a command to its end. Unless it succeeds, kill its process group. Raises OSError if it cannot start."""
    with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr, _guarded_group() as group:
        with subprocess.Popen(  # noqa: S603
            command,
            env=environment,
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            process_group=group,
        ) as process:
            failure = _wait(process, (stdout, stderr), timeout_seconds)
            if failure:
                _kill(process, group)
        return Outcome(failure, _read(stdout), _read(stderr))


@contextmanager
def _guarded_group() -> Iterator[int]:
    """Yield the ID of a new process group, which is killed if this process dies meanwhile."""
    with subprocess.Popen(GUARD, stdin=subprocess.PIPE, env={}, process_group=0) as guard:  # noqa: S603
        try:
            yield guard.pid
        finally:
            guard.kill()


def _wait(process: subprocess.Popen[bytes], outputs: Sequence[IO[bytes]], timeout_seconds: float) -> str:
    """Return the failure, or '' after a success. The process may still run after a failure."""
    deadline = time.monotonic() + timeout_seconds
    while True:
        try:
            status = process.wait(POLL_SECONDS)
        except subprocess.TimeoutExpired:
            status = None
        if any(os.fstat(output.fileno()).st_size > MAX_OUTPUT_BYTES for output in outputs):
            return f"printed more than {MAX_OUTPUT_BYTES // 2**20} MiB"
        if status is not None:
            return _describe(status)
        if time.monotonic() >= deadline:
            return f"was killed after {timeout_seconds:g} seconds (timeoutSeconds)"


def _describe(status: int) -> str:
    if status < 0:
        return f"was killed by signal {-status}"
    return f"exited with status {status}" if status else ""


def _kill(process: subprocess.Popen[bytes], group: int) -> None:
    os.killpg(group, signal.SIGKILL)
    # A program such as `timeout` moves to a group of its own.
    if process.poll() is None and os.getpgid(process.pid) == process.pid:
        os.killpg(process.pid, signal.SIGKILL)
    process.kill()


def _read(output: IO[bytes]) -> str:
    # A background process may share the file's offset, so this must not move it.
    return os.pread(output.fileno(), MAX_OUTPUT_BYTES, 0).decode(errors="replace")

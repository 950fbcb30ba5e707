"""Starts, adopts, reloads and stops one nginx, whose lifetime is independent of its controller's.

nginx runs in a session of its own, so it keeps serving while the controller restarts, and the next controller adopts
it. Its processes are recognized by their working directory. A pid file would miss the workers of a master that was
killed.
"""

import asyncio
import os
import signal
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from windlass import Clock
from windlass.aio import first, readable
from windlass.logs import get_logger
from windlass.plugin.hostfs.descriptors import P_PIDFD, pidfd_open
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.hostfs.sessions import spawn_in_session

LOADED = "loaded"
"""The file with the revision of the configuration that nginx serves."""
TITLE = b"nginx: "
WORKER_TITLE = b"nginx: worker process"
POLL_SECONDS = 0.05
RETRY_SECONDS = 2.0
LOAD_SECONDS = 60.0
"""A failed reload shows only in that no new worker appears."""
STOP_SECONDS = 10.0
log = get_logger(__name__)


class Member(NamedTuple):
    """A process of nginx. A master that is still starting has its command line as its title."""

    pid: int
    title: bytes
    is_master: bool


def find_members(prefix: Path, directory: Path) -> Iterator[Member]:
    """Yield the processes of the nginx that runs in a working directory."""
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            title = (path / "cmdline").read_bytes()
            is_nginx = title.startswith(TITLE) or b"\0-p\0%s/\0" % bytes(prefix) in title
            if is_nginx and (path / "cwd").samefile(directory):
                pid = int(path.name)
                yield Member(pid, title, is_master=os.getsid(pid) == pid)


async def stop_nginx(prefix: Path, directory: Path, clock: Clock) -> None:
    """Terminate the nginx that runs in a working directory, if any, and wait until it has exited."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        pids = [member.pid for member in find_members(prefix, directory)]
        _signal(pids, number)
        await first(asyncio.gather(*map(_exit_of, pids)), clock.sleep(STOP_SECONDS))
    (prefix / LOADED).unlink(missing_ok=True)


def _signal(pids: Iterable[int], number: signal.Signals) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


async def _exit_of(pid: int) -> None:
    """Wait until a process has exited, and reap it if it is a child."""
    try:
        handle = pidfd_open(pid)
    except ProcessLookupError:
        return
    try:
        await readable(handle)
        with suppress(ChildProcessError):
            os.waitid(P_PIDFD, handle, os.WEXITED)  # noqa: ASYNC222 - it has exited
    finally:
        os.close(handle)


class NginxProcess:
    """Keeps nginx running with the current configuration file. `command` runs in `directory`.

    `attempted` is set once the first `load` has succeeded or failed. `problem` is why the last attempt failed, or ''.
    """

    def __init__(self, command: Sequence[str], prefix: Path, directory: Path, clock: Clock) -> None:
        self._command = command
        self._prefix = prefix
        self._directory = directory
        self._clock = clock
        self._revision = ""
        self._requested = asyncio.Event()
        self.attempted = asyncio.Event()
        self.problem = ""

    def master(self) -> int | None:
        """Return the process id of the master; None if none runs."""
        return next((member.pid for member in self._members() if member.is_master), None)

    def load(self, revision: str) -> None:
        """Have nginx serve the configuration file. It is not reloaded if it serves that revision already."""
        self._revision = revision
        self._requested.set()

    async def run(self) -> None:
        """Adopt nginx or start it at the first `load`, and start it again if it exits.

        Cancellation leaves it running.
        """
        if self.master() is None:
            await self._requested.wait()
        while True:
            self._requested.clear()
            revision = self._revision
            self.problem = await self._converge(revision)
            if revision:
                self.attempted.set()
            if self.problem:
                log.error("nginx_not_loaded", error=self.problem, retry_seconds=RETRY_SECONDS)
                await first(self._requested.wait(), self._clock.sleep(RETRY_SECONDS))
            else:
                master = self.master()
                if master and await first(_exit_of(master), self._requested.wait()) == {0}:
                    log.warning("nginx_ended", pid=master)

    async def stop(self) -> None:
        """Terminate nginx."""
        await stop_nginx(self._prefix, self._directory, self._clock)

    def _members(self) -> list[Member]:
        return list(find_members(self._prefix, self._directory))

    async def _converge(self, revision: str) -> str:
        """Start or reload nginx as needed. Return what has failed, or ''."""
        before = self._members()
        master = next((member for member in before if member.is_master), None)
        if master is None:
            # Workers without a master hold the ports. They release them at once, and finish their requests.
            _signal((member.pid for member in before), signal.SIGQUIT)
            pid = self._spawn()
            problem = "nginx could not start"
        elif revision in ("", read_or_empty(self._prefix / LOADED)):
            return ""
        else:
            pid = master.pid
            problem = "nginx could not load its new configuration"
            (self._prefix / LOADED).unlink(missing_ok=True)
            _signal([pid], signal.SIGHUP)
        known = {member.pid for member in before}
        # A newer configuration need not wait for a reload that may have failed. A signal would kill a starting master.
        superseded = [self._requested.wait()] if master else []
        if 0 not in await first(self._new_worker(known), _exit_of(pid), self._clock.sleep(LOAD_SECONDS), *superseded):
            if master and self._requested.is_set():
                return ""
            return f"{problem}; its own message precedes this one in the log"
        if revision:
            write_atomically(self._prefix / LOADED, revision)
        log.info("nginx_reloaded" if master else "nginx_started", pid=pid)
        return ""

    def _spawn(self) -> int:
        # Not asyncio's subprocess, which kills its child when the loop is closed.
        command = ["/bin/sh", "-c", 'cd "$0" && exec "$@" </dev/null', str(self._directory), *self._command]
        return spawn_in_session(command, os.environ, {})

    async def _new_worker(self, known: set[int]) -> None:
        while not any(member.title.startswith(WORKER_TITLE) and member.pid not in known for member in self._members()):
            await self._clock.sleep(POLL_SECONDS)

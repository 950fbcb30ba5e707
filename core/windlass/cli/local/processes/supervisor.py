"""The supervisor: starts processes on request, restarts those that exit or hang, and rotates their logs.

It exits when it has nothing to restart and no command is connected, or when its socket is deleted. It imports all that
it needs at its start, so an upgrade of the package does not disturb it.
"""

import fcntl
import json
import os
import selectors
import signal
import socket
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from windlass.aio.liveness import CHECK_SECONDS, HUNG_SECONDS, Silence, kill_hung, last_beat
from windlass.backoff import doubled
from windlass.cli.local.processes.control import REVISION, SOCKET
from windlass.cli.local.processes.records import ProcessRecord, Records
from windlass.clock import rfc3339
from windlass.files import short_path
from windlass.plugin.hostfs.descriptors import P_PIDFD, pidfd_open
from windlass.plugin.hostfs.log_rotation import rotate
from windlass.serving import oom
from windlass.serving.open_files import raise_open_files_limit

SEND_SECONDS = 10.0
FIRST_DELAY_SECONDS = 1.0
MAX_DELAY_SECONDS = 30.0
STABLE_SECONDS = 60.0
"""A process that has run this long is restarted after the first delay again."""
CLEAN_EXIT_DELAY_SECONDS = 5.0
"""The least delay after a clean exit. The process was asked to stop, for example by a machine that is shutting down."""
CLEAN_EXIT = "exited with code 0"
HUNG = f"was killed because it hung for {HUNG_SECONDS:g} s"
FIRST_CONNECTION_SECONDS = 120.0
"""How long a new supervisor waits for the command that started it, which may be slow or have been killed."""


@dataclass(slots=True)
class Child:
    """A watched process. It is restarted if `kept`, at the monotonic time `due`. `starter` has requested it."""

    record: ProcessRecord
    environment: Mapping[str, str]
    since: float
    kept: bool = False
    delay_seconds: float = 0.0
    due: float | None = None
    silence: Silence = field(default_factory=Silence)
    has_hung: bool = False
    starter: socket.socket | None = None


def next_delay(previous_seconds: float, ran_seconds: float, *, clean: bool = False) -> float:
    """Return the seconds to wait before a restart."""
    least = CLEAN_EXIT_DELAY_SECONDS if clean else FIRST_DELAY_SECONDS
    if ran_seconds >= STABLE_SECONDS:
        return least
    return max(least, doubled(previous_seconds, max_seconds=MAX_DELAY_SECONDS))


def _log(event: str, **fields: Any) -> None:
    with suppress(OSError):  # a full disk must not stop supervision
        os.write(2, json.dumps({"event": event, **fields, "timestamp": rfc3339(datetime.now(UTC))}).encode() + b"\n")


def _reap(handle: int) -> str:
    """Describe how a process exited. The kernel reports that only to its parent."""
    with suppress(OSError):
        if result := os.waitid(P_PIDFD, handle, os.WEXITED):
            if result.si_code == os.CLD_EXITED:
                return f"exited with code {result.si_status}"
            return f"was killed by signal {result.si_status} ({signal.strsignal(result.si_status)})"
    return "exited"


class Supervisor:
    """One thread that waits for exits, requests and timers."""

    def __init__(self, records: Records, listener: socket.socket) -> None:
        self._records = records
        self._children: dict[str, Child] = {}
        self._clients: dict[socket.socket, bytes] = {}
        self._selector = selectors.DefaultSelector()
        self._selector.register(listener, selectors.EVENT_READ, partial(self._accept, listener))
        self._wait_for_client_until = time.monotonic() + FIRST_CONNECTION_SECONDS

    def resume(self) -> None:
        """Adopt the processes that a killed supervisor was to restart. No command waits for this supervisor."""
        self._wait_for_client_until = 0.0
        _log("supervisor_restarted", pid=os.getpid())
        for name in self._records.kept():
            self._keep(name, dict(os.environ))

    def run(self, is_current: Callable[[], bool]) -> None:
        """Serve until there is nothing left to do, or `is_current` returns False."""
        next_check = time.monotonic()
        while self._is_needed() and is_current():
            due = [child.due for child in self._children.values() if child.due is not None]
            ready = self._selector.select(max(0.0, min([next_check, *due]) - time.monotonic()))
            for key, _ in sorted(ready, key=lambda event: isinstance(event[0].fileobj, socket.socket)):  # exits first
                key.data()
            now = time.monotonic()
            for child in self._children.values():
                if child.due is not None and child.due <= now:
                    self._restart(child)
            if now >= next_check:
                next_check = now + CHECK_SECONDS
                self._check_children()
                self._rotate_logs()

    def _is_needed(self) -> bool:
        kept = any(child.kept for child in self._children.values())
        return kept or bool(self._clients) or time.monotonic() < self._wait_for_client_until

    def _check_children(self) -> None:
        """Kill the processes that hang, and write the records for which the disk had no space."""
        for child in self._children.values():
            pid = child.record.pid
            if child.record.name in self._records.unsaved:
                self._records.save(child.record)
            if not child.kept or child.due is not None or child.has_hung:
                continue
            progress = last_beat(pid)
            if progress is None:
                continue
            if child.silence.measure(pid, progress) >= HUNG_SECONDS:
                child.has_hung = True
                kill_hung(pid)

    def _rotate_logs(self) -> None:
        for path in self._records.log_dir.glob("*.log"):
            try:
                rotate(path)
            except OSError as error:
                _log("log_not_rotated", path=str(path), error=str(error))

    # -- processes

    def _watch(self, child: Child) -> None:
        try:
            handle = pidfd_open(child.record.pid)
        except ProcessLookupError:
            self._note_exit(child, "exited")
            return
        self._selector.register(handle, selectors.EVENT_READ, partial(self._on_exit, child, handle))

    def _on_exit(self, child: Child, handle: int) -> None:
        reason = _reap(handle)
        self._selector.unregister(handle)
        os.close(handle)
        if self._children.get(child.record.name) is child:
            self._note_exit(child, HUNG if child.has_hung else reason)

    def _note_exit(self, child: Child, reason: str) -> None:
        child.record = replace(child.record, last_exit=reason, last_exit_time=rfc3339(datetime.now(UTC)))
        self._records.save(child.record)
        _log("process_exited", name=child.record.name, reason=reason)
        if child.kept:
            ran_seconds = time.monotonic() - child.since
            child.delay_seconds = next_delay(child.delay_seconds, ran_seconds, clean=reason == CLEAN_EXIT)
            child.due = time.monotonic() + child.delay_seconds
        else:
            del self._children[child.record.name]

    def _restart(self, child: Child) -> None:
        child.due = None
        child.since = time.monotonic()
        child.has_hung = False
        try:
            counted = replace(child.record, restarts=child.record.restarts + 1)
            child.record = self._records.launch(counted, child.environment)
        except OSError as error:
            self._note_exit(child, f"could not be started: {error}")
        else:
            _log("process_restarted", name=child.record.name, pid=child.record.pid, restarts=child.record.restarts)
            self._watch(child)

    # -- requests

    def _accept(self, listener: socket.socket) -> None:
        client, _ = listener.accept()
        client.settimeout(SEND_SECONDS)  # a client that has stopped reading must not stop the supervision
        self._clients[client] = b""
        self._wait_for_client_until = 0.0
        self._selector.register(client, selectors.EVENT_READ, partial(self._receive, client))

    def _receive(self, client: socket.socket) -> None:
        with suppress(OSError):
            if data := client.recv(1 << 16):
                *lines, self._clients[client] = (self._clients[client] + data).split(b"\n")
                for line in lines:
                    client.sendall(json.dumps(self._handle(line, client)).encode() + b"\n")
                return
        self._selector.unregister(client)
        del self._clients[client]
        client.close()
        self._disconnected(client)

    def _disconnected(self, client: socket.socket) -> None:
        """On a supervised machine, keep what a command has started but neither kept nor released.

        Such a command was interrupted.
        """
        if not any(child.kept for child in self._children.values()):
            return
        for name, child in self._children.items():
            if child.starter is client and not child.kept:
                child.kept = True
                with suppress(OSError):  # only a later supervisor reads it
                    self._records.mark_kept(name)

    def _handle(self, line: bytes, client: socket.socket) -> dict[str, Any]:
        try:
            match json.loads(line):
                case {"op": "start", "name": name, "command": command, "variables": variables, "environment": base}:
                    known = self._records.get(name) or ProcessRecord(name, 0, 0)
                    if not known.running:
                        record = self._start(replace(known, command=command, variables=variables), base, client)
                        self._add(Child(record, base, time.monotonic(), starter=client))
                case {"op": "keep", "names": names, "environment": base}:
                    for name in names:
                        self._keep(name, base)
                case {"op": "release", "name": name}:
                    self._children.pop(name, None)
                case {"op": "ping"}:
                    return {"revision": REVISION}
                case _:
                    return {"error": "the supervisor is from an older release; run `windlass down --keep-pods` first"}
        except (OSError, ValueError) as error:
            return {"error": f"the supervisor failed: {error}"}
        return {}

    def _start(self, record: ProcessRecord, environment: Mapping[str, str], _client: socket.socket, /) -> ProcessRecord:
        return self._records.launch(record, environment)

    def _add(self, child: Child) -> None:
        self._children[child.record.name] = child
        self._watch(child)

    def _keep(self, name: str, environment: Mapping[str, str]) -> None:
        """Restart a process from now on. It may have been started by an earlier supervisor, or have exited already."""
        if name in self._children:
            self._children[name].kept = True
        elif record := self._records.get(name):
            child = self._children[name] = Child(record, environment, time.monotonic(), kept=True)
            if record.running:
                self._watch(child)
            else:
                child.due = time.monotonic() + FIRST_DELAY_SECONDS


def main(run_dir: Path, log_dir: Path, *, resume: bool = False, kind: type[Supervisor] = Supervisor) -> None:
    """Supervise a data directory, unless another supervisor does. The socket stays behind only after a crash."""
    os.chdir("/")
    raise_open_files_limit()  # for everything that it starts
    oom.protect()  # likewise
    lock = os.open(run_dir, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return
    path = run_dir / SOCKET
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener:
        with short_path(path) as address:
            listener.bind(address)
        path.chmod(0o600)
        listener.listen()
        own = path.stat()

        def is_current() -> bool:
            with suppress(FileNotFoundError):
                return os.path.samestat(own, path.stat())
            return False

        supervisor = kind(Records(run_dir, log_dir), listener)
        if resume:
            supervisor.resume()
        supervisor.run(is_current)
        if is_current():
            path.unlink(missing_ok=True)


def run_command_line(kind: type[Supervisor] = Supervisor) -> None:
    """Run with the arguments `RUN_DIR LOG_DIR [--resume]`."""
    main(Path(sys.argv[1]), Path(sys.argv[2]), resume="--resume" in sys.argv[3:], kind=kind)


if __name__ == "__main__":
    run_command_line()

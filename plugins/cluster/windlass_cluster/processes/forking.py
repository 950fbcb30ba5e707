"""A supervisor that forks the servers from a template, so that they share memory (decision 0025).

A template serves one command, and exits when that disconnects. So a command always starts the code that is installed,
and a process that has crashed gets a new interpreter. So does any server for which forking fails.
"""

import json
import select
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from windlass.cli.local.processes.records import ProcessRecord, Records, spawn
from windlass.cli.local.processes.supervisor import Supervisor, _log
from windlass.cli.local.processes.table import RUN_MODULE
from windlass.libc import libc
from windlass_cluster.processes.table import SERVER

TEMPLATE = [*RUN_MODULE, "windlass_cluster.processes.template"]
PR_SET_CHILD_SUBREAPER = 36
IMPORT_SECONDS = 30.0
"""The supervisor waits meanwhile, and counts as hung after a minute."""


class Template:
    """The supervisor's handle on a template process. Raises OSError if that cannot be started."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        self._origin = (environment, _installation())
        self._process = subprocess.Popen(  # noqa: S603 - our own module
            TEMPLATE, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, umask=0o022
        )
        assert self._process.stdin and self._process.stdout  # noqa: PT018 - for the type checker
        self._requests = self._process.stdin
        self._responses = self._process.stdout
        readable, _, _ = select.select([self._responses], [], [], IMPORT_SECONDS)
        if not readable or self._responses.readline() != b"\n":
            self.close()  # `spawn` then starts the servers without it

    def is_current(self, environment: Mapping[str, str]) -> bool:
        """Return whether a new template would be the same. A rollout's helper stays connected while it installs."""
        return self._origin == (environment, _installation())

    def spawn(self, command: Sequence[str], environment: Mapping[str, str], log_path: Path) -> int:
        """Start a server as a child of this process, and return its pid. Raises OSError."""
        request = {"command": command, "environment": environment, "log": str(log_path)}
        with suppress(OSError, ValueError), _adopting_orphans():
            self._requests.write(json.dumps(request).encode() + b"\n")
            return int(self._responses.readline())
        _log("process_not_forked", name=log_path.stem, effect="it runs, but shares no memory with the others")
        return spawn(command, environment, log_path)

    def close(self) -> None:
        """End the template. Its servers keep running."""
        with self._process:
            self._process.kill()


def _installation() -> list[int]:
    """Return a value that changes when a package is installed or removed."""
    return [path.stat().st_mtime_ns for path in map(Path, sys.path) if path.is_dir()]


@contextmanager
def _adopting_orphans() -> Iterator[None]:
    """Become the parent of descendants whose parent exits. Only briefly, or the containers' shims would be ours too."""
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1)
    try:
        yield
    finally:
        libc.prctl(PR_SET_CHILD_SUBREAPER, 0)


class ForkingSupervisor(Supervisor):
    """Has a template for each connected command that has started a server."""

    def __init__(self, records: Records, listener: socket.socket) -> None:
        super().__init__(records, listener)
        self._templates: dict[socket.socket, Template] = {}

    def _start(self, record: ProcessRecord, environment: Mapping[str, str], client: socket.socket) -> ProcessRecord:
        if record.command[: len(SERVER)] != SERVER:
            return super()._start(record, environment, client)
        if client in self._templates and not self._templates[client].is_current(environment):
            self._templates.pop(client).close()
        if client not in self._templates:
            self._templates[client] = Template(environment)
        return self._records.launch(record, environment, self._templates[client].spawn)

    def _disconnected(self, client: socket.socket) -> None:
        super()._disconnected(client)
        template = self._templates.pop(client, None)
        if template:
            template.close()

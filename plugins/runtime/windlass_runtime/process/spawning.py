"""Fork a container's program or an exec command, and wait until it runs. Standard library only."""

import os
import socket
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from windlass_runtime.linux import become
from windlass_runtime.linux.hooks import Hooks
from windlass_runtime.process.files import receive


class Child(NamedTuple):
    """A forked process. `terminal` is the master side of its terminal, or -1. `problem` is why it did not start."""

    pid: int
    terminal: int
    problem: bytes

    def wait(self) -> int:
        """Reap the process and return its exit code."""
        return exit_code(os.waitpid(self.pid, 0)[1])


def exit_code(status: int) -> int:
    """Return the exit code of a wait status, which is 128+N for signal N."""
    code = os.waitstatus_to_exitcode(status)
    return code if code >= 0 else 128 - code


def spawn(
    config: Mapping[str, Any],
    command: Sequence[str],
    streams: Sequence[int],
    *,
    enter: Callable[[], None],
    hooks: Hooks | None = None,
) -> Child:
    """Run a command with three standard streams, which this call closes. Without `streams` it gets a terminal.

    The child first calls `enter`, to move into its cgroups and namespaces.
    """
    execute = partial(become.become, config, command, hooks.before_exec if hooks else None)
    return fork_child(streams, enter, execute, hooks)


def fork_child(
    streams: Sequence[int], enter: Callable[[], None], execute: Callable[[], None], hooks: Hooks | None = None
) -> Child:
    """Fork a child that calls `enter`, takes the streams and calls `execute`. Wait for its exec or its failure."""
    reports, report = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    pid = os.fork()
    if pid == 0:
        try:
            reports.close()
            os.setsid()
            enter()
            _connect(streams, report)
            execute()
        except BaseException as error:  # noqa: BLE001 - the parent reports any failure
            report.send(b"E" + become.failure(error)[:4000])
        finally:
            os._exit(127)
    report.close()
    for descriptor in streams:
        os.close(descriptor)
    if hooks:
        hooks.attend(pid)
    terminal = -1
    problem = b""
    with reports:  # exec closes the other end
        while True:
            message, descriptors = receive(reports, 4096, 1)
            if not message:
                break
            if descriptors:
                terminal = descriptors[0]
            else:
                problem = message[1:]
    return Child(pid, terminal, problem)


def _connect(streams: Sequence[int], report: socket.socket) -> None:
    """Set up the child's standard streams. Without any, open a terminal and send its master side to the parent."""
    if streams:
        become.use_streams(*streams)
        return
    master, terminal = become.open_terminal()
    socket.send_fds(report, [b"T"], [master])
    os.close(master)
    become.take_terminal(terminal)

"""`--foreground`: represent the background processes to an init system."""

import os
import select
import signal
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import NoReturn

from windlass.aio.liveness import CHECK_SECONDS
from windlass.cli.local.processes.control import SOCKET, Control
from windlass.plugin.hostfs.descriptors import pidfd_open
from windlass.serving import oom
from windlass_cluster.processes.table import ProcessTable


class _Terminated(BaseException):
    """SIGTERM or SIGINT arrived."""


def _terminate(_number: int, _frame: object) -> NoReturn:
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, signal.SIG_IGN)  # also in the command that stops the cluster
    raise _Terminated


@contextmanager
def in_foreground(
    processes: ProcessTable, stop_command: Sequence[str], check: Callable[[], None] = lambda: None
) -> Iterator[None]:
    """Start the cluster in the block, then notify systemd and wait until the supervisor exits.

    On SIGTERM or SIGINT, this process becomes `stop_command`, so that a newer release stops with its own code.
    A supervisor that crashes or hangs is replaced. Raises WindlassError if that fails. `check` is called regularly.
    """
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, _terminate)
    oom.protect()
    try:
        yield
        notify("READY=1")
        while _wait(processes):
            check()
    except _Terminated:
        notify("STOPPING=1")
        os.execv(stop_command[0], list(stop_command))  # noqa: S606 - our own command


def _wait(processes: ProcessTable) -> bool:
    """Wait for a few seconds, and return False once the supervisor has ended for good.

    Feeds systemd's watchdog if the supervisor responds. Connecting kills one that hangs.
    """
    # systemd expects a notification within half of its timeout.
    watchdog_seconds = int(os.environ.get("WATCHDOG_USEC") or 0) / 1e6
    seconds = min(CHECK_SECONDS, watchdog_seconds / 3) if watchdog_seconds else CHECK_SECONDS
    processes.disconnect()
    control = Control.connect(processes.run_dir)
    if control:
        control.close()
        feed_watchdog()
        with suppress(ProcessLookupError):
            _wait_for_exit(control.pid, seconds)
        return True
    has_crashed = (processes.run_dir / SOCKET).exists()
    kept = processes.kept() if has_crashed else ()
    if kept:
        processes.keep_running(*kept)  # connects to the next supervisor, or starts it
    return bool(kept)


def _wait_for_exit(pid: int, seconds: float) -> None:
    handle = pidfd_open(pid)
    select.select([handle], [], [], seconds)
    os.close(handle)
    with suppress(ChildProcessError):  # as process 1 of a container, this process inherits orphans
        while os.waitpid(-1, os.WNOHANG)[0]:
            continue


def feed_watchdog() -> None:
    """Show systemd that this process is alive, if its unit has a watchdog."""
    if "WATCHDOG_USEC" in os.environ:
        notify("WATCHDOG=1")


def notify(state: str) -> None:
    """Send a state to systemd, if it has started this process with Type=notify."""
    address = os.environ.get("NOTIFY_SOCKET")
    if address:
        if address.startswith("@"):  # systemd's notation for an abstract socket
            address = "\0" + address[1:]
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection, suppress(OSError):
            connection.sendto(state.encode(), address)

"""Sets the order in which the kernel kills processes when memory runs out: commands and pods before the servers.

The kernel kills the process whose share of the memory, in thousandths, plus its `oom_score_adj` is highest. Any process
may raise that value, and lower it again to what a privileged process last gave it or an ancestor, usually 0. Going
below that takes CAP_SYS_RESOURCE, which root in a container lacks. So a server takes the lowest value that it can get,
and everything else is raised.

Children inherit the value, and any plugin may start one. So a server raises all of its children, except those that it
starts within `starting_daemon`, and those of `os.fork` and `spawn_in_session`, which are its workers and nginx.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache, wraps
from typing import Any

SERVER = -999
"""The kubelet's value. With -1000, a server that leaks memory would hang the machine."""
COMMAND = 1000
"""That of a pod without requests, so that the kernel takes the larger of the two."""
_IS_STARTING_DAEMON = ContextVar("is_starting_daemon", default=False)


def own_score() -> int:
    """Return this process's value; 0 on a system that has none."""
    try:
        with open("/proc/self/oom_score_adj", "rb") as file:  # noqa: PTH123 - every command imports this module
            return int(file.read())
    except OSError:
        return 0


def _set_score(value: int, process: int | str = "self") -> bool:
    """Return whether the kernel has accepted the value."""
    try:
        with open(f"/proc/{process}/oom_score_adj", "wb", buffering=0) as file:  # noqa: PTH123 - as above
            file.write(b"%d" % value)
    except OSError:
        return False
    return True


def protect() -> None:
    """Give this process the lowest value that it may have. The kernel does not show that limit, so it is searched."""
    accepted = own_score()
    if accepted <= SERVER or _set_score(SERVER):
        return
    rejected = SERVER
    while accepted - rejected > 1:
        middle = (accepted + rejected) // 2
        if _set_score(middle):
            accepted = middle
        else:
            rejected = middle


@contextmanager
def _restoring() -> Iterator[None]:
    before = own_score()
    try:
        yield
    finally:
        _set_score(before)


@contextmanager
def as_command() -> Iterator[None]:
    """Make this process one of the first to be killed."""
    with _restoring():
        _set_score(COMMAND)
        yield


@contextmanager
def protected() -> Iterator[None]:
    """Protect a command for a while, so that a server which it starts inherits that."""
    with _restoring():
        protect()
        yield


@contextmanager
def as_server() -> Iterator[None]:
    """Protect this process, but not the commands that it starts."""
    protect()
    _raise_children()
    yield


@contextmanager
def starting_daemon() -> Iterator[None]:
    """Let the processes that this task starts inherit the server's protection, because pods depend on them."""
    token = _IS_STARTING_DAEMON.set(True)
    try:
        yield
    finally:
        _IS_STARTING_DAEMON.reset(token)


@cache
def _raise_children() -> None:
    """Raise every future child. Python has no hook for that, and uvloop does not use `subprocess`."""
    import asyncio.subprocess  # noqa: PLC0415 - most commands need neither
    import subprocess  # noqa: PLC0415

    _raise_when_constructed(subprocess.Popen)
    _raise_when_constructed(asyncio.subprocess.Process)


def _raise_when_constructed(kind: Any) -> None:
    construct = kind.__init__

    @wraps(construct)
    def construct_and_raise(child: Any, *args: Any, **kwargs: Any) -> None:
        construct(child, *args, **kwargs)
        if not _IS_STARTING_DAEMON.get():
            _set_score(COMMAND, child.pid)

    kind.__init__ = construct_and_raise

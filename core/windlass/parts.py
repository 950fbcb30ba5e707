"""Tells code which server it runs for, when several share a process (`windlass up --single-process`).

Each such *part* has a thread with an event loop of its own. The few things that belong to a process, such as its log,
its signals and its heartbeat, look up the current part. In a process with one server there is none.
"""

import threading
from collections.abc import Callable
from contextvars import ContextVar
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    import socket
    import ssl


class Part:
    """A server in a shared process. `name` is that of its command."""

    def __init__(self, name: str, log: TextIO) -> None:
        self.name = name
        self.log = log
        self.has_started = threading.Event()
        """Set by its first heartbeat."""
        self.has_beaten = False
        """Whether it has sent a heartbeat since the process last did."""
        self.request_stop: Callable[[], object] = lambda: None
        """Takes the place of SIGTERM, which only the main thread receives. The server sets it before it has started."""
        self.is_stopping = False


PARTS: list[Part] = []
"""In the order of their start. The last one has the main thread."""
CURRENT_PART: ContextVar[Part | None] = ContextVar("part", default=None)
LOCAL_SERVERS: dict[tuple[str, int], Callable[[ssl.SSLContext, str], socket.socket]] = {}
"""For each address that a part serves to the others without TCP, `Acceptor.connect_locally`."""


def current_part() -> Part | None:
    """Return the part that the caller runs for. A thread that knows none counts for the first."""
    return CURRENT_PART.get() or next(iter(PARTS), None)


def has_main_thread() -> bool:
    """Return whether the caller's server is the one that does what must happen once in a process."""
    return not PARTS or current_part() is PARTS[-1]


def in_current_part[T](function: Callable[[], T]) -> Callable[[], T]:
    """Bind the target of a new thread to the caller's part."""
    part = CURRENT_PART.get()

    def call() -> T:
        CURRENT_PART.set(part)
        return function()

    return call

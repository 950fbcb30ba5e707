"""Detect a blocked event loop, and name the plugin that blocks it.

Another thread reads the loop's stack, and the stall is logged and counted. A blocked manager stops renewing its Lease,
so another one becomes the leader. A plugin that keeps blocking is interrupted; see `windlass.boundary.interrupting`.
"""

import asyncio
import sys
import threading
from collections.abc import Callable
from contextlib import contextmanager
from types import FrameType
from typing import TYPE_CHECKING, Protocol

from prometheus_client import Counter

from windlass.boundary.interrupting import Interrupter
from windlass.logs import get_logger
from windlass.parts import in_current_part

if TYPE_CHECKING:
    from collections.abc import Iterator

STALL_SECONDS = 5.0
STACK_LINES = 6
STALLS = Counter(
    "windlass_event_loop_stalls", "Times the event loop was blocked, by the plugin that blocked it.", ["plugin"]
)
log = get_logger(__name__)


class LoopWatchdog:
    """Watches the loop of the thread that creates it. `owner_of` returns a module's plugin, or '' if it has none."""

    def __init__(
        self,
        owner_of: Callable[[str], str],
        on_stall: Callable[[str, str], None],
        seconds: float = STALL_SECONDS,
        *,
        interrupt_seconds: float = 0.0,
    ) -> None:
        self._owner_of = owner_of
        self._on_stall = on_stall
        self._seconds = min(seconds, interrupt_seconds / 2) if interrupt_seconds else seconds
        self._interrupter = Interrupter(owner_of, interrupt_seconds)
        self._loop = asyncio.get_running_loop()
        self._thread_id = threading.get_ident()
        self._stopped = threading.Event()
        self._turned = threading.Event()
        self._thread = threading.Thread(target=in_current_part(self._watch), daemon=True, name="loop-watchdog")

    def start(self) -> None:
        """Begin."""
        self._thread.start()

    def stop(self) -> None:
        """Stop watching. Does not wait for the daemon thread."""
        self._stopped.set()
        self._turned.set()

    def _watch(self) -> None:
        while not self._stopped.wait(self._seconds):
            self._turned.clear()
            try:
                self._loop.call_soon_threadsafe(self._turned.set)
            except RuntimeError:
                return  # the loop has been closed
            if not self._turned.wait(self._seconds):
                self._report()
                self._interrupter.wait(self._turned, self._seconds)

    def _report(self) -> None:
        frame = sys._current_frames().get(self._thread_id)  # noqa: SLF001 - the documented way to see another thread
        stack: list[str] = []
        owner = place = ""
        while frame is not None:
            stack.append(_place(frame))
            if not owner:
                owner = self._owner_of(str(frame.f_globals.get("__name__", "")))
                if owner:
                    place = stack[-1]
            frame = frame.f_back
        log.error("event_loop_blocked", plugin=owner or "none", seconds=self._seconds, stack=stack[:STACK_LINES])
        STALLS.labels(owner).inc()
        if owner:
            self._on_stall(owner, f"blocked the event loop for more than {self._seconds:g} s at {place}")


def _place(frame: FrameType) -> str:
    return f"{frame.f_globals.get('__name__', '?')}:{frame.f_lineno} {frame.f_code.co_name}"


class Plugins(Protocol):
    """What the watchdog needs of a `PluginManager`."""

    @property
    def interrupt_seconds(self) -> float:
        """How long a plugin may block the loop, or 0 for no limit."""
        ...

    def owner_of(self, module: str) -> str:
        """Return a module's third-party plugin, or ''."""
        ...

    def note_stall(self, plugin: str, reason: str) -> None:
        """Record that a plugin has blocked the loop."""
        ...


@contextmanager
def watched_loop(plugins: Plugins) -> Iterator[None]:
    """Watch the running loop for the duration of the context."""
    watchdog = LoopWatchdog(plugins.owner_of, plugins.note_stall, interrupt_seconds=plugins.interrupt_seconds)
    watchdog.start()
    try:
        yield
    finally:
        watchdog.stop()

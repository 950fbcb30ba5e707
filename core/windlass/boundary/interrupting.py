"""Interrupt a plugin that blocks the main thread.

Code that never yields cannot be cancelled. But Python runs a signal handler in the main thread, between bytecodes and
inside blocking system calls, and the handler can raise. That is a last resort before the whole process is killed as
hung. It raises only in the plugin's code or its libraries, never in Windlass's own, whose state must stay consistent.
"""

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from windlass.aio.escapes import BlockedError
from windlass.boundary.calls import CURRENT_CALL

SIGNAL = signal.SIGVTALRM
"""Test runners and profilers use the other timers' signals."""
TICK_SECONDS = 1.0


class Interrupter:
    """Create it in the thread to interrupt. `owner_of` returns a module's third-party plugin, or ''."""

    def __init__(self, owner_of: Callable[[str], str], seconds: float) -> None:
        self._owner_of = owner_of
        self._seconds = seconds
        self._is_possible = seconds > 0 and threading.current_thread() is threading.main_thread()
        if self._is_possible:
            signal.signal(SIGNAL, _on_signal)

    def wait(self, unblocked: threading.Event, blocked_seconds: float = 0.0) -> None:
        """Wait in another thread until the event is set, and interrupt the plugin once it has blocked for too long."""
        tick_seconds = min(TICK_SECONDS, self._seconds) or None
        # Ticks are counted instead of reading a clock, so that the time in which the process was stopped is left out.
        while not unblocked.wait(tick_seconds):
            blocked_seconds += tick_seconds or 0.0
            if self._is_possible and blocked_seconds >= self._seconds:
                _requests.append((self, unblocked))
                signal.pthread_kill(threading.main_thread().ident or 0, SIGNAL)

    def interrupt(self, frame: FrameType | None) -> None:
        """Raise BlockedError if the frame runs a plugin's code."""
        while frame is not None:
            module = str(frame.f_globals.get("__name__", ""))
            if self._owner_of(module):
                place = f"{module}:{frame.f_lineno}"
                problem = f"blocked the process for {self._seconds:g} s, and was interrupted at {place}"
                call = CURRENT_CALL.get()
                if call is not None:
                    call.note_interrupted(problem)
                raise BlockedError(problem)
            if module.startswith("windlass"):
                return
            frame = frame.f_back

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch synchronous code, such as a plugin's `build`."""
        returned = threading.Event()
        if self._is_possible:
            threading.Thread(target=self.wait, args=(returned,), daemon=True, name="plugin-interrupter").start()
        try:
            yield
        finally:
            returned.set()


_requests: list[tuple[Interrupter, threading.Event]] = []


def _on_signal(_number: int, frame: FrameType | None) -> None:
    while _requests:
        interrupter, unblocked = _requests.pop()
        if not unblocked.is_set():
            interrupter.interrupt(frame)

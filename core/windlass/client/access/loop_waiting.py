"""Lets the light transport wait in an event loop, for commands that do several things at once."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future

from windlass.client.access.waiting import Waiter

MAX_HANDSHAKES = 4


class LoopWaiter(Waiter):
    """Waits in the running event loop."""

    def __init__(self) -> None:
        self.turn_to_connect = asyncio.Semaphore(MAX_HANDSHAKES)
        self._loop = asyncio.get_running_loop()
        # The loop takes one callback for each socket and direction, but several tasks may send on one WebSocket.
        self._events: dict[tuple[int, bool], asyncio.Event] = {}

    async def until_ready(self, descriptor: int, timeout_seconds: float | None, *, to_write: bool) -> None:
        """Wait until a socket can be read or written, or has failed. Raises TimeoutError."""
        key = (descriptor, to_write)
        if key not in self._events:
            self._events[key] = asyncio.Event()
            watch = self._loop.add_writer if to_write else self._loop.add_reader
            watch(descriptor, self._wake, key)
        async with asyncio.timeout(timeout_seconds):
            await self._events[key].wait()

    def _wake(self, key: tuple[int, bool]) -> None:
        descriptor, to_write = key
        if key in self._events:
            unwatch = self._loop.remove_writer if to_write else self._loop.remove_reader
            unwatch(descriptor)
            self._events.pop(key).set()

    async def call[T](self, function: Callable[[], T], discard: Callable[[T], None] | None = None) -> T:
        """Call a function in a thread. Unlike with `asyncio.to_thread`, Ctrl-C does not wait for it to return."""
        outcome: Future[T] = Future()
        outcome.set_running_or_notify_cancel()

        def run() -> None:
            try:
                outcome.set_result(function())
            except Exception as error:  # noqa: BLE001 - the caller gets it
                outcome.set_exception(error)

        def abandon(done: Future[T]) -> None:
            if discard and not done.exception():
                discard(done.result())

        threading.Thread(target=run, daemon=True).start()
        try:
            return await asyncio.wrap_future(outcome)
        except asyncio.CancelledError:
            outcome.add_done_callback(abandon)
            raise

    async def let_others_run(self) -> None:
        """Yield to the event loop."""
        await asyncio.sleep(0)

    def release(self, descriptor: int) -> None:
        """End the waits for a socket that is about to be closed."""
        self._wake((descriptor, False))
        self._wake((descriptor, True))

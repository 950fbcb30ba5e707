"""Poll for a condition that no event announces. The timeouts only catch hangs: they are not assertions about speed."""

import asyncio
import inspect
import socket
import time

TIMEOUT_SECONDS = 120
LONGEST_INTERVAL_SECONDS = 0.7


def wait_until(condition, timeout=TIMEOUT_SECONDS, *, interval=0.05, details=str):
    """Call `condition` until its result is true, and return that result. `details()` is added to the failure message.

    A slow condition, such as one that runs kubectl, is called less often, to leave the CPU to what it waits for.
    """
    deadline = time.monotonic() + timeout
    while True:
        called = time.monotonic()
        if result := condition():
            return result
        assert time.monotonic() < deadline, f"not true within {timeout} s: {condition}\n{details()}"
        time.sleep(max(interval, min(2 * (time.monotonic() - called), LONGEST_INTERVAL_SECONDS)))


async def eventually(condition, timeout=TIMEOUT_SECONDS, *, interval=0.02, step=None):
    """Call `condition`, a plain or async function, until its result is true, and return that result.

    Between two calls it sleeps, or awaits `step()` instead, for example to advance a fake clock. Raises TimeoutError.
    """
    async with asyncio.timeout(timeout):
        while True:
            result = condition()
            if inspect.isawaitable(result):
                result = await result
            if result:
                return result
            await (step() if step else asyncio.sleep(interval))


async def most_per_iteration(work, done):
    """Await `work`, and return the most items that it added to the list or set `done` in one iteration of the loop."""
    task, most = asyncio.ensure_future(work), 0
    while not task.done():
        done.clear()
        await asyncio.sleep(0)
        most = max(most, len(done))
    task.result()
    return most


def is_listening(port, address="127.0.0.1"):
    with socket.socket() as probe:
        return probe.connect_ex((address, port)) == 0

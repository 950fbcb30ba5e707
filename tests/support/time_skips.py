"""An event loop with real sockets whose time can jump, for timers in libraries that take no clock."""

import asyncio

SETTLE_ITERATIONS = 30


class _Loop(asyncio.SelectorEventLoop):
    skipped_seconds = 0.0

    def time(self):
        return super().time() + self.skipped_seconds


def run_with_skips(work):
    """Run a coroutine that may call `skip`."""
    with asyncio.Runner(loop_factory=_Loop) as runner:
        return runner.run(work)


async def skip(seconds):
    """Let the time pass at once, and run the timers that are due."""
    await _settle()
    asyncio.get_running_loop().skipped_seconds += seconds
    await _settle()


async def _settle():
    for _ in range(SETTLE_ITERATIONS):
        await asyncio.sleep(0)

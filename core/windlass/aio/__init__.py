"""Small asyncio primitives: timeouts on the injected clock, and ways to run several coroutines."""

from windlass.aio.fairness import each, offload, slices
from windlass.aio.tasks import Interrupt, every, first, shielded, stop_signal, yield_to_loop
from windlass.aio.timeouts import Deadline, SharedTimeout, wait_event, within

__all__ = [
    "Deadline",
    "Interrupt",
    "SharedTimeout",
    "each",
    "every",
    "first",
    "offload",
    "shielded",
    "slices",
    "stop_signal",
    "wait_event",
    "within",
    "yield_to_loop",
]

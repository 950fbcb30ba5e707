"""Small asyncio primitives: timeouts on the injected clock, and ways to run several coroutines."""

from typing import TYPE_CHECKING

from windlass import lazy_names

if TYPE_CHECKING:
    from windlass.aio.descriptors import readable, writable
    from windlass.aio.escapes import contained
    from windlass.aio.fairness import each, offload, offload_if_costly, on_loop, slices, spend
    from windlass.aio.liveness import heartbeat
    from windlass.aio.tasks import Interrupt, every, first, shielded, stop_signal, yield_to_loop
    from windlass.aio.timeouts import Deadline, SharedTimeout, clock_jump, wait_event, within

__all__ = [
    "Deadline",
    "Interrupt",
    "SharedTimeout",
    "clock_jump",
    "contained",
    "each",
    "every",
    "first",
    "heartbeat",
    "offload",
    "offload_if_costly",
    "on_loop",
    "readable",
    "shielded",
    "slices",
    "spend",
    "stop_signal",
    "wait_event",
    "within",
    "writable",
    "yield_to_loop",
]
_MODULES = {
    "descriptors": "readable writable",
    "escapes": "contained",
    "fairness": "each offload offload_if_costly on_loop slices spend",
    "liveness": "heartbeat",
    "tasks": "Interrupt every first shielded stop_signal yield_to_loop",
    "timeouts": "Deadline SharedTimeout clock_jump wait_event within",
}

if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__, __dir__ = lazy_names.module_hooks(globals(), _MODULES)

"""Keep a pass over all objects of a large request from blocking the event loop."""

from collections.abc import Callable, Sized

from windlass.aio.fairness import SLICE_COST, offload

OBJECT_COST = 10
"""The microseconds that a pass spends on one object."""


async def run_pass[*Args, T](objects: Sized, function: Callable[[*Args], T], *args: *Args) -> T:
    """Call a function that visits each of the objects, in a thread if they are many. See `offload`."""
    return await offload(function, *args, when=len(objects) * OBJECT_COST > SLICE_COST)

"""Support for large workloads: slow-start batches for writes, and threads for plans."""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import TypeVarTuple

from windlass.aio import every, offload, yield_to_loop
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError

Args = TypeVarTuple("Args")
MAX_CONCURRENT_WRITES = 32
"""The maximum number of concurrent writes. Each needs a connection, and one loop iteration handles all responses."""
MANY_OBJECTS = 200
FREE_SLICE_SIZE = 50
POD_COST = 20
"""The cost of a step that a controller takes for each pod, for `slices`."""


async def compute[*Args, T](plan: Callable[[*Args], T], *args: *Args) -> T:
    """Call a pure function, in a thread if the lists among its arguments are long enough to block the event loop."""
    return await offload(plan, *args, when=sum(len(arg) for arg in args if isinstance(arg, list)) > MANY_OBJECTS)


async def free(responses: list[Obj]) -> None:
    """Empty a list of API responses in slices. Freeing hundreds of parsed pods at once takes over 10 ms."""
    while len(responses) > FREE_SLICE_SIZE:
        del responses[-FREE_SLICE_SIZE:]
        await yield_to_loop()
    responses.clear()


async def slow_start[T](
    items: Sequence[T], act: Callable[[T], Awaitable[object]], *, first: int = 1
) -> ApiError | None:
    """Act on items in batches of 1, 2, 4, ..., so that one rejection does not become five hundred.

    Stop after the first batch in which a request is rejected, and return that error.
    """
    done = 0
    size = first
    errors: list[ApiError] = []

    async def work(batch: Iterator[T]) -> None:
        for item in batch:
            try:
                await act(item)
            except ApiError as error:
                errors.append(error)

    while done < len(items) and not errors:
        batch = items[done : done + size]
        # The workers share one iterator, so each item is handled once.
        await every(*map(work, [iter(batch)] * min(MAX_CONCURRENT_WRITES, len(batch))))
        done += size
        size *= 2
    return errors[0] if errors else None

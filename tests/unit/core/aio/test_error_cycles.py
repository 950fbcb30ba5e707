"""An error that has been handled frees its frames at once, without the cycle collector."""

import asyncio
import gc
import weakref
from contextlib import suppress
from functools import partial

import pytest

from windlass.aio import every, first, offload, on_loop, shielded, within
from windlass.aio.escapes import drop_tracebacks, in_own_task
from windlass.testing.clock import FakeClock


class Body:
    """Stands for a large request."""


def reject(_body):
    raise ValueError


async def reject_later(body):
    await asyncio.sleep(0)
    reject(body)


@pytest.fixture(autouse=True)
def without_collector():
    gc.disable()
    yield
    gc.enable()


CALLS = {
    "offload": lambda body: offload(reject, body),
    "on_loop": lambda body: offload(on_loop, reject, body),
    "first": lambda body: first(reject_later(body), asyncio.Event().wait()),
    "every": lambda body: every(asyncio.sleep(0), reject_later(body)),
    "shielded": lambda body: shielded(reject_later(body)),
    "within": lambda body: within(FakeClock(), 10, reject_later(body)),
    "in_own_task": lambda body: in_own_task(partial(reject_later, body)),
}


@pytest.mark.parametrize("name", CALLS)
async def test_a_failed_call_does_not_keep_its_arguments(name):
    body = Body()
    freed = asyncio.Event()
    weakref.finalize(body, asyncio.get_running_loop().call_soon_threadsafe, freed.set)
    with suppress(ValueError):
        await CALLS[name](body)
    del body
    async with asyncio.timeout(10):
        await freed.wait()


@pytest.mark.parametrize("link", ["__cause__", "__context__", "group"])
def test_dropped_tracebacks_free_a_frame_that_refers_to_its_error(link):
    def keep_own_error(_body):
        try:
            raise ValueError
        except ValueError as error:
            kept = error
        return kept

    body = Body()
    alive = weakref.ref(body)
    try:
        raise ExceptionGroup("", [keep_own_error(body) if link == "group" else ValueError()])
    except ExceptionGroup as error:
        if link != "group":
            setattr(error, link, keep_own_error(body))
        drop_tracebacks(error)
    del body
    assert alive() is None

"""The event loop of the servers: uvloop's, which does HTTPS in half the time. Only core alone may lack it."""

from asyncio import AbstractEventLoop
from importlib import import_module
from importlib.util import find_spec

LOOP = "uvloop" if find_spec("uvloop") else "asyncio"


def new_event_loop() -> AbstractEventLoop:
    """Create a loop, for `asyncio.Runner`."""
    loop: AbstractEventLoop = import_module(LOOP).new_event_loop()
    return loop

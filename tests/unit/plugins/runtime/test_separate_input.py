"""An attached client's input on a connection of its own."""

import asyncio
import os
from types import SimpleNamespace

import pytest

from tests.support.waiting import eventually
from windlass import RuntimeDriverError
from windlass_runtime.cri.separate_input import SeparateInput
from windlass_runtime.cri.streams import SeparateInputStream


class Connection:
    def __init__(self):
        self.written = b""
        self.ended = asyncio.Event()
        self.is_closed = False

    async def write(self, _name, data):
        self.written += data

    async def receive(self):
        await self.ended.wait()

    def close(self):
        self.is_closed = True


async def test_a_connection_that_the_runtime_has_ended_is_replaced():
    first, second = Connection(), Connection()
    unused = [first, second]
    stdin = SeparateInput(lambda: asyncio.sleep(0, result=unused.pop(0)))
    await stdin.write(b"a")
    await stdin.write(b"b")
    first.ended.set()
    await eventually(lambda: first.is_closed)
    await stdin.write(b"c")
    stdin.close()
    assert (first.written, second.written) == (b"ab", b"c")
    assert second.is_closed


@pytest.mark.parametrize("is_running", [True, False])
async def test_lost_input_ends_the_stream_unless_the_container_has_exited(is_running):
    async def refuse():
        raise RuntimeDriverError("no connection")

    output = Connection()
    container = SimpleNamespace(id="a", pid=os.getpid() if is_running else 0)
    stream = SeparateInputStream(output, None, container, SeparateInput(refuse))
    await stream.write(b"a")
    assert output.is_closed == is_running
    await stream.close()

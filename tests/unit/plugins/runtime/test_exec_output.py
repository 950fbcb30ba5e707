"""A command that prints without a pause leaves the agent's event loop to other work."""

import os
import socket

from tests.support.waiting import most_per_iteration
from windlass_runtime.process.streams import READ_BYTES, ExecStream


async def test_one_piece_is_read_in_each_iteration(tmp_path):
    output = tmp_path / "output"
    output.write_bytes(bytes(10 * READ_BYTES))  # a file is always ready, like a pipe that stays full
    responses, launcher = socket.socketpair()
    stream = ExecStream(responses, {os.open(output, os.O_RDONLY): "stdout"}, -1, terminal=False)
    pieces = []

    async def read():
        async for piece in stream.output():
            pieces.append(piece)  # noqa: PERF401 - counted while it runs

    with launcher:
        most = await most_per_iteration(read(), pieces)
        await stream.close()
    assert most == 1

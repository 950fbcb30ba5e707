"""The end of a process's output is taken from the runtime although the client has paused."""

import asyncio
import os
import socket
import struct
from unittest.mock import AsyncMock, Mock

import pytest
import uvloop

from tests.support.time_skips import run_with_skips, skip
from tests.support.waiting import eventually
from windlass import RuntimeDriverError
from windlass_runtime import read_ahead
from windlass_runtime.docker import processes
from windlass_runtime.lossless_socket import connect
from windlass_runtime.process.streams import AttachStream
from windlass_runtime.read_ahead import ReadAhead

PIECES = [("stdout", bytes([number])) for number in range(10)]


def test_output_is_read_ahead_only_after_the_exit_and_within_limits(monkeypatch):
    monkeypatch.setattr(read_ahead, "UNSURE_BYTES", 3)
    monkeypatch.setattr(read_ahead, "MAX_BYTES", 7)

    async def check():
        receive = AsyncMock(side_effect=[*PIECES, None])
        is_running = AsyncMock()
        ahead = ReadAhead(receive, is_running)
        for response, expected in ((lambda: True, 0), (asyncio.Event().wait, 3), (lambda: False, 7)):
            is_running.side_effect = response
            for _ in range(3):
                await skip(1)
            assert receive.await_count == expected
        assert [await ahead.receive() for _ in range(12)] == [*PIECES, None, None]

    run_with_skips(check())


def test_an_idle_stream_is_not_polled():
    async def check():
        is_running = AsyncMock()
        ahead = ReadAhead(asyncio.Event().wait, is_running)
        waiting = asyncio.ensure_future(ahead.receive())
        await skip(60)
        is_running.assert_not_called()
        waiting.cancel()

    run_with_skips(check())


def test_a_process_exists_until_it_is_reaped():
    assert [read_ahead.process_exists(pid) for pid in (os.getpid(), 0, 2**30)] == [True, False, False]


def docker_stream(data):
    reader = asyncio.StreamReader()
    reader.feed_data(data)
    reader.feed_eof()
    calls = {"exit_code": AsyncMock(), "resize": AsyncMock(), "find_pid": AsyncMock(return_value=42)}
    return reader, processes.DockerStream((reader, Mock()), tty=False, **calls)


@pytest.mark.parametrize(
    ("size", "stall", "fails"), [(1_100_000, 1, False), (1_100_000, 2000, True), (900_000, 2000, False)]
)
def test_a_stall_is_an_error_if_docker_may_have_discarded_output(monkeypatch, size, stall, fails):
    exists = Mock(return_value=True)
    monkeypatch.setattr(processes, "process_exists", exists)
    monkeypatch.setattr(processes, "DISCARD_SECONDS", 1000)

    async def received():
        reader, stream = docker_stream(struct.pack(">BxxxI", 1, size) + bytes(size))
        await skip(1)
        exists.return_value = False
        asyncio.get_running_loop().skipped_seconds += stall
        await eventually(reader.at_eof)
        return sum([len(data) async for _, data in stream.output()])

    if fails:
        with pytest.raises(RuntimeDriverError, match="may have discarded"):
            run_with_skips(received())
    else:
        assert run_with_skips(received()) == size


async def test_half_a_frame_from_docker_is_an_error():
    _, stream = docker_stream(struct.pack(">BxxxI", 1, 10) + b"half")
    with pytest.raises(RuntimeDriverError, match="was lost"):
        await anext(stream.output())
    await stream.close()


async def test_an_attachment_that_ends_without_an_exit_is_an_error():
    ours, theirs = socket.socketpair()
    theirs.close()
    stream = AttachStream(ours, lambda: 0, stdin=False)
    assert [piece async for piece in stream.output()] == []
    with pytest.raises(RuntimeDriverError, match="was lost"):
        await stream.wait()
    await stream.close()


@pytest.mark.parametrize("loop_factory", [asyncio.SelectorEventLoop, uvloop.new_event_loop])
def test_output_survives_input_that_nobody_reads(tmp_path, monkeypatch, loop_factory):
    monkeypatch.chdir(tmp_path)

    async def received():
        with socket.create_server("runtime.sock", family=socket.AF_UNIX) as listener:
            reader, writer = await connect("runtime.sock")
            with listener.accept()[0] as runtime:
                runtime.sendall(b"the end")
            writer.write(b"too late")
            await writer.wait_closed()
            return await reader.read()

    with asyncio.Runner(loop_factory=loop_factory) as runner:
        assert runner.run(received()) == b"the end"

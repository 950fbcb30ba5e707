"""SPDY streams as channels: each protocol version, and sessions that end badly."""

import asyncio
import json

import pytest

from windlass.apimachinery.channels import OLD, V4, exit_status
from windlass.serving.spdy import frames
from windlass.serving.spdy.frames import FrameReader, FrameType, syn_stream
from windlass.serving.spdy.headers import HeaderWriter
from windlass_api.connections import spdy_channels
from windlass_api.connections.spdy_channels import V2, V3, SpdyChannels


class Client:
    """Opens one stream for each name, in single bytes."""

    def __init__(self, *names):
        self.inbox, self.heard, self.closed = asyncio.Queue(), [], False
        self.ids = {name: 2 * index + 1 for index, name in enumerate(names)}
        self._reader, writer = FrameReader(), HeaderWriter()
        for name, stream_id in self.ids.items():
            for byte in syn_stream(stream_id, writer.pack({"streamtype": name})):
                self.inbox.put_nowait(bytes((byte,)))

    async def receive(self):
        return await self.inbox.get()

    async def send(self, data):
        self.heard += self._reader.feed(data)

    async def close(self, _code):
        self.closed = True

    def write(self, name, data, fin=False):
        self.inbox.put_nowait(frames.data(self.ids[name], data, fin=fin))

    def read(self, name):
        mine = [frame for frame in self.heard if (frame.type, frame.stream_id) == (0, self.ids[name])]
        assert mine[-1].fin
        return b"".join(frame.payload for frame in mine)


@pytest.mark.parametrize("code", [0, 7])
@pytest.mark.parametrize("version", [OLD, V2, V3, V4])
async def test_only_v4_reports_a_status(version, code):
    client, status = Client("error", "stdout", "stderr"), json.dumps(exit_status(code)).encode()
    channels = SpdyChannels(client, version, {"stdout", "stderr"})
    assert await channels.open()
    for message in (b"\x01", b"\x01out", b"\x02err", b"\x03" + status):
        await channels.send(message)
    await channels.close()
    text = b"command terminated with non-zero exit code: exit status 7" if code else b""
    assert [client.read(name) for name in client.ids] == [status if version == V4 else text, b"out", b"err"]
    assert (client.heard[-1].type, client.closed) == (FrameType.GOAWAY, True)


async def test_v2_opens_no_stream_for_terminal_sizes():
    assert await SpdyChannels(Client("error", "stdout"), V2, {"stdout", "stderr", "tty"}).open()


async def test_input_sizes_and_the_end_of_stdin():
    client = Client("error", "stdin", "resize")
    channels = SpdyChannels(client, V3, {"stdin", "tty"})
    assert await channels.open()
    client.write("resize", b'{"Width":1,"Height":2}\n{"Width":3,')
    client.write("resize", b'"Height":4}\n')
    client.write("stdin", b"in", fin=True)
    client.inbox.put_nowait(frames.goaway(0))
    assert [await channels.receive() for _ in range(5)] == [
        b'\x04{"Width":1,"Height":2}',
        b'\x04\n{"Width":3,"Height":4}',
        b"\x00in",
        b"\xff\x00",
        None,
    ]


async def test_a_lost_agent_is_an_error():
    client = Client("error", "stdout")
    channels = SpdyChannels(client, V4, {"stdout"})
    assert await channels.open()
    await channels.close(1011, "the backend disconnected")
    assert json.loads(client.read("error"))["message"] == "the backend disconnected"


async def test_invalid_frames_end_the_session():
    client = Client("error", "other")
    client.inbox.put_nowait(b"GET / HTTP/1.1\r\n\r\n")
    assert not await SpdyChannels(client, V4, {"stdout"}).open()
    assert json.loads(client.read("error"))["status"] == "Failure"
    assert [frame.stream_id for frame in client.heard if frame.type == FrameType.RST_STREAM] == [client.ids["other"]]


async def test_streams_that_never_open_time_out(monkeypatch):
    monkeypatch.setattr(spdy_channels, "OPEN_SECONDS", 0)
    client = Client("error")
    assert not await SpdyChannels(client, V4, {"stdout"}).open()
    assert client.closed

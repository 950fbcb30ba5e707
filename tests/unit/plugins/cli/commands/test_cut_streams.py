"""The commands pass on every byte of a stream, and report one that was cut."""

import io
import socket
from contextlib import nullcontext
from unittest.mock import AsyncMock

import pytest
from aiohttp import WSMessage, WSMsgType

from windlass.client.channels import Channels
from windlass_cli.toolkit import forwarding, sessions


def channels_of(*messages):
    wrapped = [WSMessage(WSMsgType.BINARY, one, None) if isinstance(one, bytes) else one for one in messages]
    return Channels(AsyncMock(receive=AsyncMock(side_effect=wrapped)))


async def test_output_survives_a_failed_pong_and_short_writes(tmp_path):
    class Interrupted(io.FileIO):
        def write(self, data):
            return super().write(data[:2])

    channels = channels_of(ConnectionResetError(), b"\x01the end", b'\x03{"status": "Success"}')
    with Interrupted(tmp_path / "output", "w") as output:
        assert await sessions._receive_output(channels, output) == {"status": "Success"}
    assert (tmp_path / "output").read_bytes() == b"the end"


@pytest.mark.parametrize(
    ("kind", "code", "is_cut"),
    [(WSMsgType.CLOSE, 1000, False), (WSMsgType.CLOSE, 1011, True), (WSMsgType.CLOSED, None, True)],
)
async def test_a_forwarded_connection_that_was_cut_is_reset(capsys, kind, code, is_cut):
    channels = channels_of(WSMessage(kind, code, None))
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as local:
        accepted = listener.accept()[0]
        accepted.setblocking(False)
        assert not await forwarding.Tunnel(channels).copy(accepted)
        with pytest.raises(ConnectionResetError) if is_cut else nullcontext():
            assert local.recv(1) == b""
    assert ("was lost" in capsys.readouterr().err) == is_cut

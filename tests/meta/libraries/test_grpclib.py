"""`windlass_hostlib.grpc_calls` limits the size of messages by wrapping `recv_data` of a stream's private `_stream`."""

import socket
from types import SimpleNamespace

import pytest
from google.protobuf.wrappers_pb2 import BytesValue
from grpclib.client import Channel
from grpclib.exceptions import GRPCError

from windlass_hostlib.grpc_calls import ResponseError, call_unary
from windlass_hostlib.kubelet import server


async def echo(request):
    return {"value": request.value}


@pytest.fixture
async def call():
    """Send a message of 100 bytes to a server that returns it."""
    message = SimpleNamespace(pb=lambda: BytesValue)
    listener = socket.create_server(("127.0.0.1", 0))
    running = await server.start_server(listener, {"Echo": ("Test", message, message)}, {"Echo": echo})
    request = BytesValue(value=bytes(98))
    async with running, Channel(*listener.getsockname()) as channel:
        yield lambda limit: call_unary(
            channel, "/Test/Echo", request, BytesValue, timeout_seconds=None, max_bytes=limit
        )


async def test_a_client_sees_the_announced_size(call):
    assert (await call(100)).value == bytes(98)
    with pytest.raises(ResponseError, match="has 100 bytes, and the limit is 99"):
        await call(99)


async def test_a_server_sees_the_announced_size(call, monkeypatch):
    monkeypatch.setattr(server, "MAX_MESSAGE_BYTES", 99)
    with pytest.raises(GRPCError, match="has 100 bytes, and the limit is 99"):
        await call(100)

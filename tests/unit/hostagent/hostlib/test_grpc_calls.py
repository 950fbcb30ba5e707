"""A CRI runtime or a CSI driver whose response is malformed causes a driver error."""

import struct
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from grpclib.const import Cardinality, Handler
from grpclib.server import Server

from windlass import RuntimeDriverError
from windlass_runtime.cri.client import CriClient
from windlass_storage.csi.endpoint import CallError, Endpoint

METHODS = ("/runtime.v1.RuntimeService/Version", "/csi.v1.Node/NodeGetInfo")


def frame(body, *, size=None, is_compressed=False):
    return struct.pack(">?I", is_compressed, len(body) if size is None else size) + body


MALFORMED = pytest.mark.parametrize(
    ("sent", "problem"),
    [
        (b"", "succeeded without a response"),
        (frame(b"\xff\xff\xff"), "cannot be decoded"),
        (frame(b"", is_compressed=True), "cannot be decoded"),
        (frame(b"\x0a", size=9), "is truncated"),
        (b"\0\0", "is truncated"),
        (frame(b"", size=(16 << 20) + 1), "has 16777217 bytes, and the limit is"),
    ],
)


@asynccontextmanager
async def serving(directory, *responses):
    """Serve a socket that responds with these raw bytes, one after the other, and the status OK."""
    remaining = list(responses)

    async def respond(stream):
        await stream.send_initial_metadata()
        if sent := remaining.pop(0):
            await stream._stream.send_data(sent)
        await stream.send_trailing_metadata()

    handlers = dict.fromkeys(METHODS, Handler(respond, Cardinality.UNARY_STREAM, None, None))
    server = Server([SimpleNamespace(__mapping__=lambda: handlers)])
    await server.start(path=str(directory / "s"))
    try:
        yield str(directory / "s")
    finally:
        server.close()
        await server.wait_closed()


@MALFORMED
async def test_a_malformed_cri_response_fails_only_its_call(tmp_path_factory, sent, problem):
    async with serving(tmp_path_factory.mktemp("cri"), sent, frame(b"")) as path:
        client = CriClient(f"unix://{path}")
        try:
            with pytest.raises(RuntimeDriverError, match=f"Version to the runtime at unix://.*{problem}"):
                await client.call("Version")
            assert (await client.call("Version")).runtime_name == ""
        finally:
            client.close()


@MALFORMED
async def test_a_malformed_csi_response_leaves_the_outcome_open(tmp_path_factory, sent, problem):
    async with serving(tmp_path_factory.mktemp("csi"), sent) as path:
        with pytest.raises(CallError, match=f"NodeGetInfo.*{problem}") as raised:
            await Endpoint(path).call("NodeGetInfo")
    assert not raised.value.is_final

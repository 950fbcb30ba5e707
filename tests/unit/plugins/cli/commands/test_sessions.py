"""`run_in_container` against a server over TLS, both directly and through a proxy."""

import asyncio
import io
import os
import random

import pytest

from tests.support.kubeconfigs import TOKEN, Site
from windlass import NotFoundError, WindlassError
from windlass.cli.connection import Connection
from windlass.client.kubeconfig import Kubeconfig
from windlass.commands import Scope
from windlass_cli.toolkit.sessions import run_in_container

SUCCESS = b'\x03{"status": "Success"}'
MORE_THAN_BUFFERS = 2**24


@pytest.fixture(params=[{}, {"proxy-url": "http://u:p@HTTP"}], ids=["direct", "proxy"])
async def session(request, tmp_path):
    """Run a command whose side of the WebSocket is `node`. Return its exit code and its output."""
    async with Site(tmp_path).running() as site:
        scope = Scope(Connection(Kubeconfig([site.kubeconfig(request.param, TOKEN)])), "shop")

        async def run(node, command=("true",), stdin=None):
            site.on_websocket = node
            output = io.BytesIO()
            pod = {"metadata": {"name": "web"}}
            code = await asyncio.to_thread(run_in_container, scope, pod, "web", command, stdin=stdin, stdout=output)
            return code, output.getvalue()

        yield run


@pytest.fixture
def input_of(tmp_path):
    path = tmp_path / "input"
    path.touch()
    with path.open("rb") as file:

        def fill(data):
            path.write_bytes(data)
            return file.fileno()

        yield fill


async def cat(socket, _request):
    """Read no more until the last output is sent, and ping all the time."""
    await socket.send_bytes(b"\x01")
    while (data := await socket.receive_bytes()) != b"\xff\x00":
        await socket.ping()
        await socket.send_bytes(b"\x01" + data[1:])
    await socket.send_bytes(SUCCESS)


async def test_a_large_transfer_in_both_directions_arrives_whole(session, input_of):
    data = random.Random(1).randbytes(MORE_THAN_BUFFERS)
    assert await session(cat, stdin=input_of(data)) == (0, data)


async def test_output_is_read_while_the_command_does_not_read_its_input(session, input_of):
    async def write_first(socket, _request):
        for _ in range(MORE_THAN_BUFFERS // 2**17):
            await socket.ping()
            await socket.send_bytes(b"\x01" + bytes(2**17))
        await socket.send_bytes(SUCCESS)

    data = bytes(MORE_THAN_BUFFERS)
    assert await session(write_first, stdin=input_of(data)) == (0, data)


async def test_non_blocking_input_is_read_to_its_end(session):
    reading, writing = os.pipe()
    os.set_blocking(reading, False)

    async def late_input(socket, request):
        os.write(writing, b"a")
        await socket.receive_bytes()
        os.write(writing, b"b")
        os.close(writing)
        await cat(socket, request)

    assert await session(late_input, stdin=reading) == (0, b"b")
    os.close(reading)


async def test_the_exit_code_is_returned(session):
    async def fail(socket, _request):
        await socket.send_bytes(b'\x03{"details": {"causes": [{"reason": "ExitCode", "message": "7"}]}}')

    assert await session(fail) == (7, b"")


async def test_a_broken_connection_is_an_error(session):
    async def break_off(socket, request):
        await socket.send_bytes(b"\x01a part")
        request.transport.abort()

    with pytest.raises(WindlassError, match="closed before the command had exited"):
        await session(break_off)


async def test_a_rejected_attach_leaves_the_input_for_the_next(session, input_of):
    async def reject(socket, _request):
        await socket.send_bytes(b'\x03{"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}')

    stdin = input_of(b"hi")
    with pytest.raises(NotFoundError):
        await session(reject, (), stdin)
    assert await session(cat, (), stdin) == (0, b"hi")

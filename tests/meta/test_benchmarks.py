"""The benchmarks' own parts work: the load generator, and the fake API that the scheduler's benchmarks use."""

import asyncio
import runpy
import subprocess
import sys

from tests.support.repository import ROOT

RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
SMALL_WORKLOAD = """
from scheduler_perf import rate_of
from scheduling_workloads import Workload, group, plain

print(rate_of(Workload("small", nodes=3, initial=(group(2),), measured=5, facts=plain)))
"""


def test_the_scheduler_binds_pods_through_the_fake_api():
    command = [sys.executable, "-c", SMALL_WORKLOAD]
    result = subprocess.run(command, cwd=ROOT / "bench", capture_output=True, text=True, check=False, timeout=60)
    assert result.returncode == 0, result.stderr
    assert float(result.stdout) > 0


async def respond(reader, writer):
    while line := await reader.readline():
        if line == b"\r\n":
            writer.write(RESPONSE)
    writer.close()


async def check_load(serve):
    """Send four requests over two connections."""
    load = runpy.run_path(str(ROOT / "bench/load.py"))
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        result = await load["run"]("127.0.0.1", port, None, lambda _: [load["request"]("GET", "/")], 4, 2)
    assert len(result["latencies_ms"]) == 4
    assert result["failures"] == 0


async def test_a_load_connection_sends_its_first_request_while_others_still_connect(monkeypatch):
    """The API server closes a connection that stays silent, and on a busy machine the other handshakes take longer."""
    has_request = asyncio.Event()
    loop = asyncio.get_running_loop()
    create_connection = loop.create_connection
    is_first = iter([True, False])

    async def connect_in_turn(*arguments, **options):
        if not next(is_first):
            await has_request.wait()
        return await create_connection(*arguments, **options)

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        has_request.set()
        writer.write(RESPONSE)
        await respond(reader, writer)

    monkeypatch.setattr(loop, "create_connection", connect_in_turn)
    await check_load(serve)


async def test_a_load_connection_that_is_closed_before_its_first_response_connects_again(capsys):
    is_first = iter([True, False, False])

    async def serve(reader, writer):
        if next(is_first):
            writer.transport.abort()
        else:
            await respond(reader, writer)

    await check_load(serve)
    assert capsys.readouterr().err.count("connecting again") == 1

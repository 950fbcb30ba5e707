"""A command uses another control plane of its kubeconfig if the `server` is not ready."""

import asyncio
import ssl
from contextlib import AsyncExitStack

import pytest
from aiohttp import web

from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.cli.connection import connect
from windlass.cli.local.datadir import DataDir
from windlass.client import HttpRequest
from windlass.errors import RequestTimeoutError
from windlass.serving.api_servers import SERVER_NAME
from windlass.testing.ports import free_port


class Servers:
    """Each is ready, not ready, down, a node that has taken over the address, or dies during a write."""

    def __init__(self, directory, stack):
        self.writes = []
        self._directory, self._stack = directory, stack
        self._authority = CertificateAuthority(directory)

    async def connect(self, *states):
        urls = [await self._start(number, state) for number, state in enumerate(states)]
        certificate, key = self._authority.issue("admin", CertificateRequest("admin"))
        path, ca = self._directory / "admin.kubeconfig", self._authority.certificate_path
        write_kubeconfig(path, server=urls[0], other_servers=urls, ca=ca, certificate=certificate, key=key)
        connection = await asyncio.to_thread(connect, DataDir(self._directory), path)
        self._stack.push_async_callback(asyncio.to_thread, connection.run_without_loop, lambda client: client.close())
        return connection

    async def _start(self, number, state):
        async def respond(request):
            if request.method == "POST":
                self.writes.append(number)
                if state == "dies":
                    request.transport.abort()
            is_failing = request.path == "/readyz" and state == "not ready"
            return web.json_response({"server": number}, status=500 if is_failing else 200)

        if state == "down":
            return f"https://127.0.0.1:{free_port()}"
        hosts = ("127.0.0.1",) if state == "node" else ("127.0.0.1", SERVER_NAME)
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(*self._authority.issue(f"server{number}", CertificateRequest("server", hosts=hosts)))
        runner = web.ServerRunner(web.Server(respond))
        await runner.setup()
        self._stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
        return f"https://127.0.0.1:{runner.addresses[0][1]}"


@pytest.fixture
async def servers(tmp_path):
    async with AsyncExitStack() as stack:
        yield Servers(tmp_path, stack)


@pytest.fixture(params=["run", "run_light", "run_without_loop"])
def write(request):
    return lambda connection: post(getattr(connection, request.param))


def post(run):
    return asyncio.to_thread(run, lambda client: client.transport.request(HttpRequest("POST", "/")))


@pytest.mark.parametrize(
    ("states", "chosen"),
    [
        (("ready", "ready"), 0),
        (("down", "not ready", "ready"), 2),
        (("not ready", "ready"), 1),
        (("down", "node", "ready"), 2),
        (("down", "not ready", "not ready"), 1),
    ],
)
async def test_reads_and_writes_go_to_the_first_api_server_that_is_ready(servers, write, states, chosen):
    connection = await servers.connect(*states)
    assert await asyncio.to_thread(connection.get, "/") == {"server": chosen}
    await write(connection)
    assert servers.writes == [chosen]


async def test_a_write_that_may_have_been_applied_is_not_repeated(servers, write):
    connection = await servers.connect("dies", "ready")
    await asyncio.to_thread(connection.get, "/")  # a read on this connection would be repeated
    with pytest.raises(RequestTimeoutError):
        await write(connection)
    assert servers.writes == [0]

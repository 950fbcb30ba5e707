"""Dropping a CA ends the connections that depend on it, and no others."""

import asyncio
import ssl
from contextlib import suppress

import pytest
import uvicorn

from tests.support.waiting import eventually
from windlass import certificates
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import write_private
from windlass.serving import distrust
from windlass.serving.links import link_of
from windlass.serving.listener import bind
from windlass.serving.server import LimitedServer


async def app(scope, receive, send):
    """`/watch` never finishes."""
    link_of(scope).identify(None)
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": b"hello", "more_body": scope["path"] == "/watch"})
    while scope["path"] == "/watch" and (await receive())["type"] != "http.disconnect":
        continue


class Client:
    async def open(self, port, trusted, identity=None):
        context = ssl.create_default_context(cafile=trusted)
        if identity is not None:
            context.load_cert_chain(*identity.issue("client", CertificateRequest("ann")))
        self.reader, self.writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
        return self

    async def is_served(self, path="/"):
        with suppress(OSError, asyncio.IncompleteReadError):
            self.writer.write(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
            return bool(await self.reader.readuntil(b"hello"))
        return False

    async def wait_closed(self):
        with suppress(OSError):
            await self.reader.read()


@pytest.fixture
async def served(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "RELOAD_SECONDS", 0)
    monkeypatch.setattr(distrust, "RELOAD_SECONDS", 0.01)
    monkeypatch.setattr(distrust, "REQUEST_SECONDS", 0)
    old, new = CertificateAuthority(tmp_path / "old"), CertificateAuthority(tmp_path / "new", name="next")
    bundle, clients = tmp_path / "ca.crt", []
    bundle.write_bytes(old.certificate_path.read_bytes() + new.certificate_path.read_bytes())
    certificate, key = new.issue("server", CertificateRequest("server", hosts=["127.0.0.1"]))
    tls = {"ssl_certfile": certificate, "ssl_keyfile": key, "ssl_ca_certs": bundle, "ssl_cert_reqs": ssl.CERT_OPTIONAL}
    config = uvicorn.Config(app, log_config=None, lifespan="off", timeout_keep_alive=600, **tls)
    config.load()
    server, listener = LimitedServer(config), bind("127.0.0.1", 0)
    server.lifespan = config.lifespan_class(config)
    await server.startup([listener])
    task = asyncio.create_task(server.end_distrusted())

    async def connect(identity=None):
        clients.append(await Client().open(listener.getsockname()[1], new.certificate_path, identity))
        return clients[-1]

    yield old, new, connect, lambda: write_private(bundle, new.certificate_path.read_bytes())
    task.cancel()
    for client in clients:
        client.writer.transport.abort()
    server.acceptor.close()
    listener.close()
    await eventually(lambda: not server.server_state.connections and not server.server_state.tasks)


async def test_old_certificates_and_the_streams_of_tokens_end(served):
    old, new, connect, drop_old = served
    idle = {identity: await connect(identity) for identity in (old, new, None)}
    watching = {identity: await connect(identity) for identity in (old, new, None)}
    for identity in (old, new, None):
        assert await idle[identity].is_served()
        assert await watching[identity].is_served("/watch")
    drop_old()
    for client in (idle[old], watching[old], watching[None]):
        await client.wait_closed()
    assert await idle[new].is_served()
    assert await idle[None].is_served()
    assert not watching[new].writer.is_closing()
    with suppress(OSError):  # TLS 1.3 reports the rejection after the handshake, or during it
        assert not await (await connect(old)).is_served()

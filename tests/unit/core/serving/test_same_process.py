"""A client in the server's process connects without TCP, and has the identity that TLS would give it."""

import asyncio
import json
import ssl
from contextlib import suppress
from contextvars import ContextVar

import pytest
import uvicorn

from tests.support.waiting import eventually
from windlass import certificates, parts
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import write_private
from windlass.client.messages import HttpRequest
from windlass.client.transport import HttpTransport
from windlass.errors import ApiError
from windlass.serving import distrust
from windlass.serving.http import websocket_protocol
from windlass.serving.links import link_of
from windlass.serving.listener import bind
from windlass.serving.server import LimitedServer
from windlass.serving.websocket import PEER_CERTIFICATE

CALLER = ContextVar("caller", default="server")


async def app(scope, receive, send):
    """Describe the connection. `/watch` never finishes."""
    link = link_of(scope)
    link.identify(None)
    certificate = scope["extensions"][PEER_CERTIFICATE]
    seen = {
        "user": certificate["subject"][-1][0][1] if certificate else None,
        "is_local": link.local_peer is not None,
        "source": scope["client"][0],
        "scheme": scope["scheme"],
        "caller": CALLER.get(),
    }
    if scope["type"] == "websocket":
        await receive()
        await send({"type": "websocket.accept"})
        await send({"type": "websocket.send", "text": json.dumps(seen)})
        await receive()
        return
    is_watch = scope["path"] == "/watch"
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": json.dumps(seen).encode(), "more_body": is_watch})
    while is_watch and (await receive())["type"] != "http.disconnect":
        continue


class Served:
    """A server that trusts the CAs `old` and `new`, and has a certificate of `new`."""

    def __init__(self, directory):
        self.old = CertificateAuthority(directory / "old")
        self.new = CertificateAuthority(directory / "new", name="next")
        self.stranger = CertificateAuthority(directory / "stranger", name="stranger")
        self.bundle = directory / "ca.crt"
        self.bundle.write_bytes(self.old.certificate_path.read_bytes() + self.new.certificate_path.read_bytes())
        certificate, key = self.new.issue("server", CertificateRequest("server", hosts=["127.0.0.1"]))
        config = uvicorn.Config(
            app,
            ws=websocket_protocol,
            log_config=None,
            lifespan="off",
            proxy_headers=False,
            ssl_certfile=certificate,
            ssl_keyfile=key,
            ssl_ca_certs=self.bundle,
            ssl_cert_reqs=ssl.CERT_OPTIONAL,
        )
        config.load()
        self.server = LimitedServer(config)
        self.server.lifespan = config.lifespan_class(config)
        self.listener = bind("127.0.0.1", 0)
        self.transports = []

    def connect(self, identity=None, trusted=None):
        context = ssl.create_default_context(cafile=(trusted or self.new).certificate_path)
        if identity is not None:
            context.load_cert_chain(*identity.issue("client", CertificateRequest("ann")))
        self.transports.append(HttpTransport(f"https://127.0.0.1:{self.listener.getsockname()[1]}", context))
        return self.transports[-1]


@pytest.fixture
async def served(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "RELOAD_SECONDS", 0)
    monkeypatch.setattr(distrust, "RELOAD_SECONDS", 0.01)
    monkeypatch.setattr("windlass.client.transport.PARTS", [parts.Part("apiserver", None)])
    served = Served(tmp_path)
    await served.server.startup([served.listener])
    served.server.acceptor.accept_locally()
    task = asyncio.create_task(served.server.end_distrusted())
    yield served
    task.cancel()
    for transport in served.transports:
        await transport.close()
    served.server.acceptor.close()
    served.listener.close()
    await eventually(lambda: not served.server.server_state.connections and not served.server.server_state.tasks)


async def seen_by_server(transport):
    return json.loads((await transport.request(HttpRequest("GET", "/"))).body)


async def test_a_request_has_the_certificate_and_the_address_of_a_tls_connection(served):
    CALLER.set("client")
    seen = await seen_by_server(served.connect(served.old))
    assert seen == {"user": "ann", "is_local": True, "source": "127.0.0.1", "scheme": "https", "caller": "server"}


async def test_a_websocket_has_them_too(served):
    async with served.connect(served.old).websocket(HttpRequest("GET", "/"), ()) as opened:
        seen = await opened.receive_json()
    assert seen == {"user": "ann", "is_local": True, "source": "127.0.0.1", "scheme": "wss", "caller": "server"}


async def test_a_client_without_a_certificate_has_no_identity(served):
    seen = await seen_by_server(served.connect())
    assert (seen["user"], seen["is_local"]) == (None, True)


async def test_a_certificate_of_another_ca_is_rejected(served):
    with pytest.raises(ApiError):
        await seen_by_server(served.connect(served.stranger))


async def test_the_client_verifies_the_server(served):
    with pytest.raises(ApiError, match="certificate"):
        await seen_by_server(served.connect(served.new, trusted=served.stranger))


async def test_the_client_verifies_the_name_of_the_server(served):
    transport = served.connect(served.new)
    transport.switch(transport.server, "another.example")
    with pytest.raises(ApiError, match=r"another\.example"):
        await seen_by_server(transport)


async def test_dropping_a_ca_ends_only_the_watches_of_its_certificates(served):
    watch = HttpRequest("GET", "/watch")
    async with served.connect(served.old).stream(watch) as old, served.connect(served.new).stream(watch):
        write_private(served.bundle, served.new.certificate_path.read_bytes())
        with suppress(ApiError):
            async for _chunk in old.chunks:
                continue
        assert len(served.server.acceptor.links) == 1


async def test_a_dropped_ca_gives_no_new_connection(served):
    write_private(served.bundle, served.new.certificate_path.read_bytes())
    with pytest.raises(ApiError):
        await seen_by_server(served.connect(served.old))


async def test_a_ca_that_is_dropped_during_the_handshake_ends_the_connection(served):
    context = ssl.create_default_context(cafile=served.new.certificate_path)
    context.load_cert_chain(*served.old.issue("client", CertificateRequest("ann")))
    [connect] = parts.LOCAL_SERVERS.values()
    with connect(context, "127.0.0.1") as connection:
        write_private(served.bundle, served.new.certificate_path.read_bytes())
        connection.setblocking(False)
        connection.send(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        received = b""
        with suppress(ConnectionResetError):
            received = await asyncio.get_running_loop().sock_recv(connection, 100)
    assert received == b""


async def test_a_switch_to_another_server_ends_a_watch(served):
    transport = served.connect(served.new)
    async with transport.stream(HttpRequest("GET", "/watch")) as watch:
        await anext(watch.chunks)
        transport.switch("https://127.0.0.1:1")
        with pytest.raises(ApiError):
            await anext(watch.chunks)


async def test_a_closed_server_is_no_longer_offered(served):
    served.server.acceptor.close()
    assert parts.LOCAL_SERVERS == {}


async def test_a_connection_that_arrives_after_the_close_is_closed(served):
    [connect] = parts.LOCAL_SERVERS.values()
    with connect(ssl.create_default_context(cafile=served.new.certificate_path), "127.0.0.1") as connection:
        served.server.acceptor.close()
        connection.setblocking(False)
        assert await asyncio.get_running_loop().sock_recv(connection, 1) == b""


async def test_an_address_that_is_not_offered_is_reached_over_tcp(served, monkeypatch):
    monkeypatch.setattr("windlass.client.transport.LOCAL_SERVERS", {})
    seen = await seen_by_server(served.connect(served.old))
    assert (seen["user"], seen["is_local"]) == ("ann", False)


async def test_a_client_of_a_separate_process_uses_tcp(served, monkeypatch):
    monkeypatch.setattr("windlass.client.transport.PARTS", [])
    seen = await seen_by_server(served.connect(served.old))
    assert (seen["user"], seen["is_local"]) == ("ann", False)

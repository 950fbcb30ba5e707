"""Kubeconfigs, what a server sees of a client that uses each, and that server with its proxies.

`tests/unit/core/client/test_kubeconfig_access.py` checks Windlass against `CASES`, and
`tests/integration/plugins/cli/test_like_kubectl.py` checks kubectl against them.
"""

import asyncio
import base64
import json
import socket
import ssl
from contextlib import asynccontextmanager, suppress
from functools import partial

from aiohttp import web

from windlass.auth.pki import CertificateAuthority, CertificateRequest

V1 = "client.authentication.k8s.io/v1"
PLUGIN = """#!/bin/sh
cd "$(dirname "$0")"
echo "$KUBERNETES_EXEC_INFO" >>runs
sed "s/TOKEN/$1$SUFFIX$(grep -c . runs)/" "${RESPONSE:-token}.json"
"""
EXEC = {"apiVersion": V1, "command": "./plugin", "args": ["run"], "interactiveMode": "Never"}
TOKEN = {"token": "static"}
AS = {"as": "zoë", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"x.io/scope": ["read", "list"]}}
IMPERSONATED = {"user": ["zoë"], "uid": ["7"], "group": ["a", "b"], "extra-x.io%2fscope": ["read", "list"]}
NAMED = {"tls-server-name": "api.example"}

CASES = {
    # name: (additions to the cluster, the user, what the server sees or a part of Windlass's error)
    "as": ({}, TOKEN | AS, {"token": "static", "as": IMPERSONATED}),
    "exec": ({}, {"exec": EXEC | {"env": [{"name": "SUFFIX", "value": "-"}]}}, {"token": "run-1"}),
    "exec and as": ({}, {"exec": EXEC, "as": "v"}, {"token": "run1", "as": {"user": ["v"]}}),
    "exec certificate": ({}, {"exec": EXEC | {"env": [{"name": "RESPONSE", "value": "pair"}]}}, {"certificate": "al"}),
    "token before exec": ({}, TOKEN | {"exec": EXEC}, {"token": "static"}),
    "token file": ({}, TOKEN | {"tokenFile": "token"}, {"token": "filed"}),
    "missing token file": ({}, TOKEN | {"tokenFile": "gone"}, {"token": "static"}),
    "password": ({}, {"username": "a", "password": "b", "exec": EXEC}, {"token": "Basic YTpi"}),
    "password in the URL": ({"server": "https://a:b%40@SERVER"}, TOKEN, {"token": "Basic YTpiQA=="}),
    "password and token": ({}, TOKEN | {"username": "a", "password": "b"}, "either a token, or username"),
    "key without certificate": ({}, TOKEN | {"client-key": "gone"}, {"token": "static"}),
    "untidy URL": ({"server": "hTTps://SERVER//?a=b"}, TOKEN, {"token": "static"}),
    "no TLS": ({"server": "http://PLAIN"}, {"as": "v"}, {"as": {"user": ["v"]}}),
    "no scheme": ({"server": "PLAIN"}, {}, {}),
    "no user": ({"server": "PLAIN"}, None, {}),
    "server name": (NAMED, TOKEN, {"token": "static", "name": "api.example"}),
    "http proxy": (
        NAMED | {"proxy-url": "http://u:p@HTTP"},
        TOKEN,
        {"token": "static", "name": "api.example", "via": "u:p"},
    ),
    "socks proxy": (
        NAMED | {"proxy-url": "socks5://SOCKS"},
        TOKEN,
        {"token": "static", "name": "api.example", "via": "socks"},
    ),
    "empty and foreign fields": (
        {"comment": "x"},
        TOKEN | {"auth-provider": None, "as-groups": []},
        {"token": "static"},
    ),
    "wrong server name": (
        {"tls-server-name": "other.example"},
        TOKEN,
        "check the kubeconfig's server or tls-server-name",
    ),
    "wrong server name by socks": (
        {"tls-server-name": "other.example", "proxy-url": "socks5://SOCKS"},
        TOKEN,
        "verify failed",
    ),
    "proxy login": ({"proxy-url": "http://u:wrong@HTTP"}, TOKEN, "it responded with 407"),
    "proxy scheme": ({"proxy-url": "ftp://HTTP"}, TOKEN, "proxy-url must be"),
    "groups without as": ({}, TOKEN | {"as-groups": ["a"]}, "need a user name"),
    "groups as a string": ({}, TOKEN | {"as": "v", "as-groups": "a"}, "as-groups must be a list"),
    "line break": ({}, TOKEN | {"as": "v\r\nImpersonate-Group: a"}, "as must be a string of one line"),
    "insecure as a string": ({"insecure-skip-tls-verify": "false"}, TOKEN, "must be true or false"),
    "certificate without key": ({}, {"client-certificate": "al.crt"}, "needs a client-key"),
    "exec missing": (
        {},
        {"exec": EXEC | {"command": "./gone", "installHint": "Get it."}},
        "gone was not found; Get it.",
    ),
    "exec fails": ({}, {"exec": EXEC | {"command": "false"}}, "false failed with exit code 1"),
    "exec prints text": ({}, {"exec": EXEC | {"command": "echo"}}, "did not print a valid ExecCredential"),
    "exec version": ({}, {"exec": EXEC | {"apiVersion": f"{V1}beta1"}}, f"returned {V1}, but"),
    "exec without mode": ({}, {"exec": EXEC | {"interactiveMode": None}}, "interactiveMode must be"),
    "exec needs terminal": ({}, {"exec": EXEC | {"interactiveMode": "Always"}}, "not a terminal"),
}


class Site:
    """A server, with and without TLS, that responds with what it has seen of the client, and two kinds of proxy."""

    def __init__(self, directory):
        self.directory, self.addresses, self._seen = directory, {}, {}
        self.on_websocket = None
        """If set, it is awaited with each WebSocket and its request."""
        authority = CertificateAuthority(directory)
        self.tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.certificate_path)
        self.tls.verify_mode = ssl.CERT_OPTIONAL
        self.tls.sni_callback = lambda _socket, name, _context: self._seen.update(name=name)
        self.tls.load_cert_chain(
            *authority.issue("server", CertificateRequest("s", hosts=("127.0.0.1", "api.example")))
        )
        certificate, key = (path.read_text() for path in authority.issue("al", CertificateRequest("al")))
        self.respond_with("pair", clientCertificateData=certificate, clientKeyData=key)
        self.respond_with("token", token="TOKEN")
        (directory / "token").write_text("filed\n")
        (directory / "plugin").write_text(PLUGIN)
        (directory / "plugin").chmod(0o755)

    def respond_with(self, name, **status):
        credential = {"apiVersion": V1, "kind": "ExecCredential", "status": status}
        (self.directory / f"{name}.json").write_text(json.dumps(credential))

    def kubeconfig(self, cluster, user):
        (self.directory / "runs").write_text("")
        self._seen.clear()
        cluster = {"server": "https://SERVER", "certificate-authority": "ca.crt"} | cluster
        config = {"apiVersion": "v1", "kind": "Config", "current-context": "c"}
        for key, settings in (("context", {"cluster": "c", "user": "c"}), ("cluster", cluster), ("user", user)):
            config[f"{key}s"] = None if settings is None else [{"name": "c", key: settings}]
        text = json.dumps(config)
        for name, address in self.addresses.items():
            text = text.replace(name, address)
        (self.directory / "config").write_text(text)
        return self.directory / "config"

    @asynccontextmanager
    async def running(self):
        runner = web.ServerRunner(web.Server(self._respond))
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=self.tls).start()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        relay = partial(_relay, runner.addresses[0][1])
        http = await asyncio.start_server(partial(relay, self._http_handshake), "127.0.0.1", 0)
        socks = await asyncio.start_server(partial(relay, self._socks_handshake), "127.0.0.1", 0)
        ends = {
            "SERVER": runner.addresses[0],
            "PLAIN": runner.addresses[1],
            "HTTP": http.sockets[0].getsockname(),
            "SOCKS": socks.sockets[0].getsockname(),
        }
        self.addresses = {name: f"{host}:{port}" for name, (host, port) in ends.items()}
        try:
            yield self
        finally:
            http.close()
            socks.close()
            await runner.cleanup()

    async def _respond(self, request):
        certificate = request.transport.get_extra_info("peercert")
        names = {name.lower() for name in request.headers if name.lower().startswith("impersonate-")}
        seen = self._seen | {
            "token": request.headers.get("Authorization", "").removeprefix("Bearer "),
            "certificate": certificate and certificate["subject"][-1][0][1],
            "as": {name.removeprefix("impersonate-"): request.headers.getall(name) for name in names},
        }
        seen = {key: value for key, value in seen.items() if value}
        if "Upgrade" not in request.headers:
            return web.json_response(seen, status=401 if request.path == "/unauthorized" else 200)
        response = web.WebSocketResponse()
        await response.prepare(request)
        await (self.on_websocket(response, request) if self.on_websocket else response.send_json(seen))
        await response.close()
        return response

    async def _http_handshake(self, reader, writer):
        is_allowed = base64.b64encode(b"u:p") in await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n" if is_allowed else b"HTTP/1.1 407 No\r\nContent-Length: 0\r\n\r\n")
        self._seen["via"] = "u:p"
        return is_allowed

    async def _socks_handshake(self, reader, writer):
        await reader.readexactly((await reader.readexactly(2))[1])
        writer.write(b"\x05\x00")
        assert (await reader.readexactly(10))[4:8] == socket.inet_aton("127.0.0.1")
        writer.write(b"\x05\x00\x00\x01" + bytes(6))
        self._seen["via"] = "socks"
        return True


async def _relay(port, handshake, reader, writer):
    if await handshake(reader, writer):
        server_reader, server_writer = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(_copy(reader, server_writer), _copy(server_reader, writer))
    writer.close()


async def _copy(reader, writer):
    try:
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)
    finally:
        writer.close()

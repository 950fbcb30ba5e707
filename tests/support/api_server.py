"""The whole API server in this process, over a data directory and a real store."""

from contextlib import asynccontextmanager
from unittest import mock
from urllib.parse import parse_qsl

import orjson
from falcon.testing import ASGIConductor

from tests.support.waiting import eventually
from windlass.apiserver import composition, lifespan
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client.asgi import InProcessTransport
from windlass.client.messages import HttpRequest
from windlass.clock import SystemClock
from windlass.config import load_config
from windlass.plugin.loading.manager import PluginManager


class ApiServer:
    """Sends requests as an administrator."""

    def __init__(self, app):
        self.app = app
        self.transport = InProcessTransport(app, user="admin", groups=("system:masters",))

    async def call(self, method, path, body=None):
        content = None if body is None else orjson.dumps(body)
        path, _, query = path.partition("?")
        query = parse_qsl(query, keep_blank_values=True)
        headers = {"Content-Type": "application/json"}
        return await self.transport.request(HttpRequest(method, path, query, headers, content))

    async def ok(self, method, path, body=None):
        response = await self.call(method, path, body)
        assert response.status in (200, 201), (method, path, response.body[:1000])
        return orjson.loads(response.body)

    async def text(self, path):
        return (await self.call("GET", path)).body.decode()


@asynccontextmanager
async def serving(data_dir, store="sqlite", config=None, clock=None):
    """Yield a ready server, or raise the error with which a real one would exit. Creates a CA if there is none."""
    CertificateAuthority(data_dir / "pki")
    plugins, fatal = PluginManager(load_config(config).plugins, probes_imports=False), []
    plugins.load()
    plugins.check()
    options = ServerOptions(data_dir, store, ("127.0.0.1:6443",), config=config)
    app = composition.compose(options, plugins, clock or SystemClock(), on_unusable=fatal.append)
    server = ApiServer(app)

    async def started():
        return fatal or (await server.call("GET", "/readyz?exclude=watch-cache-sync")).status == 200

    async def synced():
        return (await server.call("GET", "/readyz")).status == 200

    with mock.patch.object(lifespan, "STORE_WAIT_SECONDS", 0):
        conductor = await ASGIConductor(app).__aenter__()
    try:
        await eventually(started)
        if fatal:
            raise fatal[0]
        await eventually(synced)
        yield server
    finally:
        await conductor.__aexit__(None, None, None)

"""An API server and a manager on the test's own event loop."""

import asyncio
from contextlib import asynccontextmanager, suppress

from falcon.testing import ASGIConductor

from tests.support.workloads import core
from windlass.api.config import ApiConfig
from windlass.apis.resources import CONFIGMAPS
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client import Client
from windlass.client.asgi import InProcessTransport
from windlass.clock import SystemClock
from windlass.manager.main import ManagerOptions, build_manager


class Server:
    def __init__(self, app, conductor):
        self.app = app
        self.http = conductor
        self.client = self.client_of("admin", "system:masters")

    def client_of(self, user, group="system:authenticated"):
        return Client(InProcessTransport(self.app, user=user, groups=(group,)))

    async def create_map(self, name):
        return await self.client.create(CONFIGMAPS, core("ConfigMap", name, {"namespace": "default"}))

    async def assert_serves(self):
        created = await self.create_map("unrelated")
        assert await self.client.get(CONFIGMAPS, "unrelated", "default") == created


@asynccontextmanager
async def serving(cell, *, store="memory://", request_seconds=60.0, **hooks):
    """Yield an API server with the cell's plugin."""
    CertificateAuthority(cell.directory / "pki")
    limits = ApiConfig(request_timeout_seconds=request_seconds)
    options = ServerOptions(cell.directory, store, ("127.0.0.1:6443",), limits=limits)
    app = compose(options, cell.load(**hooks), SystemClock())
    async with ASGIConductor(app) as conductor:
        yield Server(app, conductor)


@asynccontextmanager
async def managing(cell, controllers=(), **hooks):
    """Yield an API server whose manager runs the scheduler and these controllers, and assert that it keeps running."""
    async with serving(cell, **hooks) as server:
        kubeconfig = cell.directory / "kubeconfig"
        kubeconfig.write_text(KUBECONFIG)
        options = ManagerOptions(kubeconfig, controllers=["serviceaccount", *controllers])
        manager = build_manager(options, server.client, cell.plugins)
        running = asyncio.create_task(manager.lead(server.client))
        try:
            yield server
            assert not running.done()
        finally:
            running.cancel()
            with suppress(asyncio.CancelledError):
                await running


KUBECONFIG = """
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443"}}]
users: [{name: test, user: {}}]
"""

"""The plugin `windlass-auth` of a core that is installed alone."""

from importlib.metadata import EntryPoint

import pytest
from falcon.testing import ASGIConductor

from tests.support.api_server import ApiServer
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth import essential
from windlass.client.asgi import InProcessTransport
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.testing.cluster.parts import chosen_plugins
from windlass_auth import plugin as whole

NAMESPACES = "/api/v1/namespaces"


@pytest.mark.parametrize("hook", ["register_authenticators", "register_authorizers"])
def test_the_whole_has_the_same_registrations_in_the_same_order(hook):
    own = getattr(essential, hook)()
    assert [one for one in getattr(whole, hook)() if one in own] == own


async def test_only_administrators_are_allowed(tmp_path):
    tokens = tmp_path / "tokens.csv"
    tokens.write_text("admin-token,admin,1,system:masters\nann-token,ann,2\n")
    plugins = PluginManager(PluginsConfig(built_in=()), probes_imports=False)
    others = [one for one in chosen_plugins(()) if one.name != "windlass-auth"]
    plugins.load([*others, EntryPoint("windlass-auth", essential.__name__, GROUP)])
    options = ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",), token_file=tokens)
    app = compose(options, plugins, SystemClock())

    async def status(path=NAMESPACES, **identity):
        server = ApiServer(app)
        server.transport = InProcessTransport(app, **identity)
        return (await server.call("GET", path)).status

    async with ASGIConductor(app):
        assert await status(user="admin", groups=("system:masters",)) == 200
        assert await status(headers={"Authorization": "Bearer admin-token"}) == 200
        assert await status(user="ann") == 403
        assert await status(headers={"Authorization": "Bearer ann-token"}) == 403
        assert await status(user="system:node:a", groups=("system:nodes",)) == 401
        assert await status() == 401
        assert await status("/livez") == 200

"""Flow control, manifests, joins, certificates and revocation can each be turned off, and leave nothing open."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from tests.support.api_server import serving
from windlass.apis.resources import NODES
from windlass.client import Client, InProcessTransport
from windlass.client.manifests import apply_manifests
from windlass.commands import Scope
from windlass.errors import ConfigError, NotFoundError, UnauthorizedError, WindlassError
from windlass.serving.links import LINK
from windlass_cli.commands import top
from windlass_cluster.joining import tokens

WINDLASS, FLOW_CONTROL = "/apis/windlass.dev/v1", "/apis/flowcontrol.apiserver.k8s.io/v1"


@asynccontextmanager
async def serving_with(tmp_path, settings):
    (tmp_path / "config.toml").write_text(f"[plugins]\n{settings}")
    async with serving(tmp_path, config=tmp_path / "config.toml") as server:
        yield server


async def served(server, path):
    return {resource["name"] for resource in (await server.ok("GET", path))["resources"]}


async def test_the_server_works_without_the_optional_resources_and_clients_name_the_plugin(tmp_path):
    names = ("manifests", "joins", "plugins", "component-statuses", "flow-control")
    async with serving_with(tmp_path, f"blocked = {[f'windlass-api-{name}' for name in names]}") as server:
        assert await served(server, WINDLASS) == {"certificaterenewals", "pluginreports", "podbindings"}
        assert "componentstatuses" not in await served(server, "/api/v1")
        assert (await server.call("GET", FLOW_CONTROL)).status == 404
        await server.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
        with pytest.raises(NotFoundError, match="windlass-api-manifests"):
            await apply_manifests(Client(server.transport), "kind: Namespace")
        with pytest.raises(ConfigError, match="windlass-api-joins"):
            await tokens.check_joins_are_served(Client(server.transport))


@pytest.mark.parametrize(
    "settings", ['blocked = ["windlass-kinds"]', 'disabled = ["kinds/FlowSchema", "kinds/PriorityLevelConfiguration"]']
)
async def test_flow_control_uses_its_defaults_without_the_kinds(tmp_path, settings):
    async with serving_with(tmp_path, settings) as server:
        assert (await server.call("GET", FLOW_CONTROL)).status == 404
        assert 'apiserver_flowcontrol_nominal_limit_seats{priority_level="catch-all"}' in await server.text("/metrics")


async def test_nothing_is_certified_unless_the_servers_hosts_are_reserved(tmp_path):
    async with serving_with(tmp_path, 'disabled = ["server_controllers/server-hosts"]') as server:
        assert not {"nodejoins", "certificaterenewals"} & await served(server, WINDLASS)
        plugin = await server.ok("GET", f"{WINDLASS}/plugins/windlass-api-certificates")
        assert "server_controllers/certificate-signer" not in plugin["status"]["drivers"]


@pytest.mark.parametrize(
    "settings",
    [
        'blocked = ["windlass-api-node-revocation"]',
        'disabled = ["commit_wrappers/node-revocation"]',
        'disabled = ["middleware/revoked-node-watches"]',
    ],
)
async def test_without_revocation_no_node_is_deleted_and_none_authenticates(tmp_path, settings):
    async with serving_with(tmp_path, settings) as server:
        assert "nodes" not in await served(server, "/api/v1")
        assert "nodejoins" not in await served(server, WINDLASS)
        node = Client(InProcessTransport(server.app, user="system:node:n1", groups=("system:nodes",)))
        with pytest.raises(UnauthorizedError, match="does not serve Nodes"):
            await node.raw("GET", "/api/v1")


async def test_a_connection_is_assigned_to_its_user_without_flow_control(tmp_path):
    owners = []
    link = SimpleNamespace(is_exempt=False, is_paced=False, identify=owners.append)

    async with serving_with(tmp_path, 'blocked = ["windlass-api-flow-control"]') as server:

        async def over_link(scope, receive, send):
            await server.app(scope | {"extensions": scope["extensions"] | {LINK: link}}, receive, send)

        for group in ("developers", "system:masters"):
            await Client(InProcessTransport(over_link, user="eve", groups=(group,))).raw("GET", "/version")
    assert owners == ["eve", None]


def test_top_names_the_plugin_that_the_server_lacks():
    def get(path, *_, **__):
        if path != "/apis":
            raise NotFoundError("the server could not find the requested resource")
        return {"groups": [{"name": "apps"}]}

    for name in ("", "n1"):
        with pytest.raises(WindlassError, match="windlass-api-resource-metrics"):
            top._metrics(Scope(SimpleNamespace(get=get), ""), top.NODE_METRICS, NODES, name, "")

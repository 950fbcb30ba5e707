"""A published port is free, or the project is rejected."""

import socket
from unittest.mock import AsyncMock

import pytest

from tests.support.compose import model_of, of_kind
from windlass import ForbiddenError
from windlass_compose.facts.ports import read_host_ports
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import Deployed, Facts


class Cluster:
    """Keeps the Services of the projects that were applied, as an apply without pruning does."""

    def __init__(self):
        self.services = {}

    async def list(self, _resource, namespace=None):
        return {"items": [one for one in self.services.values() if namespace in (None, one["metadata"]["namespace"])]}

    async def apply(self, name, *, only=(), prunes=False, **ports):
        """Return the published ports."""
        services = {service: {"image": "a:1", "ports": entries} for service, entries in ports.items()}
        model = model_of({"services": services}, name=name)
        known = await read_host_ports(self, name, model, Deployed(), only=only, prunes=prunes)
        published = []
        for key, service in of_kind(translate(model, facts=Facts(ports=known)), "Service").items():
            service["metadata"]["creationTimestamp"] = ""
            self.services[name, key] = service
            published += [port["port"] for port in service["spec"]["ports"]] if key.endswith("published") else []
        return published


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr("windlass_compose.facts.ports.local_nodes", AsyncMock(return_value=[]))
    return Cluster()


@pytest.mark.parametrize(
    ("first", "second"), [("8080:80", "8080:81"), ("127.0.0.1:8080:80", "8080:80"), ("8080:80", "127.0.0.1:8080:80")]
)
async def test_a_port_has_one_service(cluster, first, second):
    with pytest.raises(TranslationError, match="8080/tcp is in use by the service a;"):
        await cluster.apply("shop", a=[first], b=[second])
    for _ in range(2):
        assert await cluster.apply("shop", web=[first]) == [8080]
    with pytest.raises(TranslationError, match="8080/tcp is in use by the service web of the project shop"):
        await cluster.apply("blog", web=[second])
    assert await cluster.apply("blog", only=["db"], db=["5432:5432"], web=[second])


async def test_other_addresses_and_protocols_do_not_conflict(cluster):
    for name, entry in (("a", "127.0.0.1:53:53"), ("b", "127.0.0.2:53:53"), ("c", "53:53/udp")):
        assert await cluster.apply(name, dns=[entry]) == [53]


async def test_a_port_leads_to_one_target(cluster):
    assert await cluster.apply("shop", web=["0.0.0.0:80:80", "[::]:80:80"]) == [80]
    with pytest.raises(TranslationError, match="published twice"):
        await cluster.apply("shop", web=["80:80", "80:81"])


async def test_a_range_gives_a_free_port_and_keeps_it(cluster):
    await cluster.apply("blog", web=["8000:80"])
    assert await cluster.apply("shop", a=["8000-8002:80"], b=["8000-8002:80"]) == [8001, 8002]
    with pytest.raises(TranslationError, match="8000-8002/tcp is in use"):
        await cluster.apply("wiki", web=["8000-8002:80"])
    del cluster.services["blog", "web--published"]
    assert await cluster.apply("shop", a=["8000-8002:80"], b=["8000-8002:80"]) == [8001, 8002]


async def test_a_renamed_service_gets_its_port_only_by_pruning(cluster):
    await cluster.apply("shop", old=["8080:80"])
    with pytest.raises(TranslationError, match="--prune"):
        await cluster.apply("shop", new=["8080:80"])
    assert await cluster.apply("shop", prunes=True, new=["8080:80"]) == [8080]


async def test_a_user_of_one_namespace_can_publish(cluster):
    cluster.list = AsyncMock(side_effect=[ForbiddenError("no"), {"items": []}])
    assert await cluster.apply("shop", web=["8080:80"]) == [8080]


async def test_a_program_on_a_node_keeps_its_port(cluster, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server:
        entry = f"{server.getsockname()[1]}:80"
        assert await cluster.apply("laptop", web=[entry])
        cluster.services.clear()
        monkeypatch.setattr("windlass_compose.facts.ports.local_nodes", AsyncMock(return_value=[{"status": {}}]))
        with pytest.raises(TranslationError, match="in use by a program on this machine"):
            await cluster.apply("shop", web=[entry])

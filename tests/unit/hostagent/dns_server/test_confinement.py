"""A confined client gets the cluster's names, and no query of its reaches an upstream resolver."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from dnslib import RCODE, DNSRecord

from tests.support.dns import POD_RANGE, FakeView, service
from windlass_hostagent.dns_server.records import Zone
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.server import DnsServer
from windlass_hostagent.policies.confined_clients import ConfinedClients

CONFINED, FREE = "10.244.1.2", "10.244.1.3"


@pytest.mark.parametrize(
    ("source", "name", "code", "forwarded"),
    [
        (CONFINED, "web.shop.svc.cluster.local", "NOERROR", 0),
        (CONFINED, "secret.example.com", "REFUSED", 0),
        (CONFINED, "alias.shop.svc.cluster.local", "REFUSED", 0),
        (FREE, "secret.example.com", "NOERROR", 1),
        (FREE, "alias.shop.svc.cluster.local", "NOERROR", 1),
    ],
)
async def test_only_other_clients_resolve_outside_names(source, name, code, forwarded):
    view = FakeView([service(), service("alias", ips=(), type="ExternalName", externalName="db.example.com")])
    query = AsyncMock(side_effect=lambda data, **_: bytes(DNSRecord.parse(data).reply().pack()))
    server = DnsServer(Resolver(view, Zone()), SimpleNamespace(query=query), [POD_RANGE], {CONFINED})
    reply = await server.respond(bytes(DNSRecord.question(name).pack()), source)
    assert RCODE[DNSRecord.parse(reply).header.rcode] == code
    assert query.await_count == forwarded


def test_the_standby_and_the_next_agent_know_the_clients(tmp_path):
    def saved():
        return [address for address in (CONFINED, FREE) if address in ConfinedClients(tmp_path / "dns")]

    clients = ConfinedClients(tmp_path / "dns")
    clients.set_everyone(is_confined=True)
    clients.set_addresses([CONFINED])
    assert saved() == [CONFINED, FREE]
    clients.set_everyone(is_confined=False)
    assert saved() == [CONFINED]
    clients.set_addresses([])
    assert saved() == []


def test_nothing_is_written_while_no_client_is_confined(tmp_path):
    clients = ConfinedClients(tmp_path / "dns")
    clients.set_everyone(is_confined=False)
    clients.set_addresses([])
    assert not (tmp_path / "dns").exists()


def test_clients_are_confined_without_a_directory():
    clients = ConfinedClients()
    clients.set_addresses([CONFINED])
    assert (CONFINED in clients, FREE in clients) == (True, False)

"""Records in BIND, and certificates from Pebble, which validates them there."""

import asyncio
import base64
from types import SimpleNamespace

import pytest
from cryptography import x509

from tests.support.bind import run_bind
from tests.support.dns_zones import ADDRESS, DOMAIN, ingress, set_address, zone
from tests.support.pebble import run_pebble
from tests.support.waiting import wait_until
from windlass import WindlassError
from windlass.apis.resources import INGRESSES
from windlass.clock import SystemClock
from windlass.testing.ports import free_ports
from windlass_dns import Record, Zone, lookups, plugin
from windlass_dns.names import ZONES
from windlass_dns.providers.rfc2136 import Rfc2136
from windlass_dns.solver import DnsSolver
from windlass_network.ingress.model import CONTROLLER

pytestmark = pytest.mark.bind
ZONE_FILES = {
    DOMAIN: """
@ TXT "v=spf1 -all"
mail A 198.51.100.25
_acme-challenge.aliased CNAME challenges
_acme-challenge.cut NS ns.elsewhere.test.
sub NS ns.elsewhere.test.
child NS ns
*.wild CNAME lb.example.net.
_acme-challenge.inner CNAME inner.challenges.test.
_acme-challenge.outside CNAME outside.example.net.
_acme-challenge.loop CNAME _acme-challenge.loop
""",
    "challenges.test": "",
    f"child.{DOMAIN}": "",
    "customer.test": f"_acme-challenge.shop CNAME customer.{DOMAIN}.\n_acme-challenge.astray CNAME x.challenges.test.",
}


@pytest.fixture(scope="module")
def bind(tmp_path_factory):
    with run_bind(tmp_path_factory.mktemp("bind"), ZONE_FILES) as running:
        yield running


def add_zone(cluster, bind, domain=DOMAIN, **spec):
    key = bind.options
    options = {"server": key.pop("server")}
    metadata = {"name": "tsig", "namespace": "kube-system"}
    cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": key})
    spec = {"nameservers": [bind.server], "resolvers": [bind.server], **spec}
    cluster.apply(zone(domain, provider="rfc2136", options=options, secretName="tsig", **spec))


def certificate_in(cluster, name):
    found = [secret for secret in cluster.list("secrets") if secret["metadata"]["name"] == name]
    return found and x509.load_pem_x509_certificate(base64.b64decode(found[0]["data"]["tls.crt"]))


@pytest.mark.pebble
def test_a_wildcard_gets_its_record_and_certificate_renews_it_and_leaves_nothing(
    bind, windlass_cluster_factory, tmp_path
):
    before = bind.records(DOMAIN)
    hosts = [f"*.apps.{DOMAIN}", f"apps.{DOMAIN}", f"aliased.{DOMAIN}"]
    with run_pebble(tmp_path / "pebble", free_ports(1)[0], validity_seconds=24, name_server=bind.server) as pebble:
        cluster = windlass_cluster_factory(
            nodes=0,
            scheduler=False,
            controllers=["windlass-acme", "windlass-dns"],
            plugins=[plugin],
            config={"windlass-network-acme": pebble.config},
        )

        def events():
            return [one["message"] for one in cluster.list("events")]

        metadata = {"name": "nginx"}
        kind = {"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass"}
        cluster.apply({**kind, "metadata": metadata, "spec": {"controller": CONTROLLER}})
        add_zone(cluster, bind)
        cluster.apply(ingress("web", hosts[0], secured=hosts))
        set_address(cluster, INGRESSES, "web", ADDRESS)

        first = wait_until(lambda: certificate_in(cluster, "web-tls"), 240, interval=0.5, details=events)
        names = first.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert sorted(names.get_values_for_type(x509.DNSName)) == sorted(hosts)
        assert f"*.apps A {ADDRESS}" in bind.records(DOMAIN)

        wait_until(lambda: certificate_in(cluster, "web-tls") != first, 240, interval=0.5, details=events)
        assert certificate_in(cluster, "web-tls").not_valid_after_utc > first.not_valid_after_utc

        cluster.delete("ingresses", "web")
        wait_until(lambda: bind.records(DOMAIN) == before, 240, interval=0.5, details=lambda: bind.records(DOMAIN))
        cluster.wait_for(ZONES, DOMAIN, lambda found: found["status"].keys().isdisjoint({"hosts", "challenges"}))


@pytest.fixture
def cluster(windlass_cluster_factory, bind):
    cluster = windlass_cluster_factory(nodes=0, scheduler=False, controllers=["windlass-dns"], plugins=[plugin])
    add_zone(cluster, bind, delegatedDomains=["customer.test"])
    add_zone(cluster, bind, "challenges.test")
    return cluster


def call_solver(cluster, method, values):
    async def call(client):
        context = SimpleNamespace(client=client, clock=SystemClock())
        await getattr(DnsSolver(context, lambda: [plugin.register_dns_providers()]), method)(values)

    cluster.run(call)


def test_challenges_go_where_the_ca_will_look(cluster, bind):
    def records():
        return bind.records(DOMAIN) | bind.records("challenges.test")

    before = records()
    values = {f"inner.{DOMAIN}": "a", f"www.wild.{DOMAIN}": "b", "shop.customer.test": "c", DOMAIN: "d"}
    values[f"*.{DOMAIN}"] = "e"
    call_solver(cluster, "present_challenges", values)
    assert records() - before == {
        'inner TXT "a"',
        '_acme-challenge.www.wild TXT "b"',
        'customer TXT "c"',
        '_acme-challenge TXT "d"',
        '_acme-challenge TXT "e"',
    }
    call_solver(cluster, "remove_challenges", values)
    wait_until(lambda: records() == before, interval=0.2, details=records)


def test_hosts_below_a_delegation_or_a_wildcard_change_nothing_and_leave(cluster, bind):
    def states(found):
        return [entry["state"] for entry in found.get("status", {}).get("hosts", ())]

    before = bind.records(DOMAIN)
    add_zone(cluster, bind, ingressAddresses=[ADDRESS])
    cluster.apply(ingress("web", f"x.sub.{DOMAIN}", f"x.child.{DOMAIN}", f"a.b.wild.{DOMAIN}"))
    cluster.wait_for(ZONES, DOMAIN, lambda found: states(found) == ["Conflict"] * 3)
    assert bind.records(DOMAIN) == before
    cluster.delete("ingresses", "web")
    cluster.wait_for(ZONES, DOMAIN, lambda found: states(found) == [])


def test_a_cname_that_leads_nowhere_is_named(cluster):
    mistakes = {
        f"outside.{DOMAIN}": "outside.example.net, which is in no DNSZone",
        f"loop.{DOMAIN}": "form a loop",
        f"cut.{DOMAIN}": "is delegated to ns.elsewhere.test",
        "missing.customer.test": f"must be a CNAME for a name in {DOMAIN}",
        "astray.customer.test": f"must be a CNAME for a name in {DOMAIN}",
    }
    for host, expected in mistakes.items():
        with pytest.raises(WindlassError, match=expected):
            call_solver(cluster, "present_challenges", {host: "value"})


def test_a_lagging_secondary_is_waited_for(cluster, bind, tmp_path):
    record = Record(f"_acme-challenge.late.{DOMAIN}", "TXT", "value")
    values = {f"late.{DOMAIN}": record.value}
    with run_bind(tmp_path / "secondary", {DOMAIN: ""}) as secondary:
        add_zone(cluster, bind, nameservers=[bind.server, secondary.server], propagationSeconds=1)
        with pytest.raises(WindlassError, match="after 1 s"):
            call_solver(cluster, "present_challenges", values)
        wait_until(lambda: '_acme-challenge.late TXT "value"' in bind.records(DOMAIN), interval=0.2)
        servers = asyncio.run(lookups.find_servers(cluster.get(ZONES, DOMAIN)))
        assert f"{secondary.server} does not have the TXT" in asyncio.run(lookups.find_obstacle(servers, [record]))
        Rfc2136(Zone(DOMAIN, secondary.options)).change_records([], [record])
        add_zone(cluster, bind, nameservers=[bind.server, secondary.server], propagationSeconds=300)
        call_solver(cluster, "present_challenges", values)
    call_solver(cluster, "remove_challenges", values)
    wait_until(lambda: '_acme-challenge.late TXT "value"' not in bind.records(DOMAIN), interval=0.2)


async def test_the_servers_are_those_of_the_ns_records(bind):
    assert await lookups.find_servers(zone(resolvers=[bind.server])) == [(f"ns.{DOMAIN}", ["127.0.0.1"], 53)]


async def test_a_server_without_the_zone_is_an_obstacle(bind):
    servers = [lookups.Server("ns", ["127.0.0.1"], bind.port)]
    assert "is not authoritative" in await lookups.find_obstacle(servers, [Record("x.other.test", "TXT", "x")])

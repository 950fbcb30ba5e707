"""Encoded names, borrowed addresses and unready endpoints."""

from dnslib import DNSRecord

from tests.support.dns import POD_RANGE, FakeView, endpoint, service, slice_of
from windlass_hostagent.dns_server.records import Zone
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.server import DnsServer
from windlass_kinds.objects.access import service_name_for

ANNOTATIONS = {"windlass.dev/address-from": "address", "windlass.dev/unready-fallback": "true"}


def named(host):
    headless = service(service_name_for(host), ips=())
    headless["metadata"]["annotations"] = ANNOTATIONS
    return headless


def server_of(view, **options):
    return DnsServer(Resolver(view, Zone(), **options), None, [POD_RANGE])


def addresses(server, host):
    reply = server.respond_now(bytes(DNSRecord.question(f"{host}.shop.svc.cluster.local").pack()))
    return sorted(str(record.rdata) for record in DNSRecord.parse(reply).rr)


def test_a_cached_name_follows_both_of_its_services():
    view = FakeView([service("address", ips=["10.96.0.7"])])
    server = server_of(view, forwards_all_ports=True)
    for host in ("web", "My_DB", "2.db.internal"):
        assert addresses(server, host) == []
        view.services.append(named(host))
        server.forget([("shop", service_name_for(host))])
        assert addresses(server, host) == ["10.96.0.7"]
    view.services[0] = service("address", ips=["10.96.0.8"])
    server.forget([("shop", "address")])
    assert addresses(server, "web") == addresses(server, "2.db.internal") == ["10.96.0.8"]


def test_with_another_proxy_a_name_has_the_ready_pods_or_else_the_unready_ones():
    unready = [endpoint("10.244.1.2", ready=False), endpoint("10.244.1.3", ready=False, terminating=True)]
    for endpoints, expected in ((unready, "10.244.1.2"), ([*unready, endpoint("10.244.1.4")], "10.244.1.4")):
        view = FakeView([service("address"), named("my_db")], [slice_of(endpoints, service_name_for("my_db"))])
        assert addresses(server_of(view), "my_db") == [expected]

"""The controller in a cluster, with a provider in memory."""

import json
from types import SimpleNamespace

import pytest

from tests.support.dns_zones import ADDRESS, DOMAIN, a_record, ingress, service, set_address, with_external_dns, zone
from windlass import ApiError
from windlass.apis.resources import INGRESSES, SERVICES
from windlass.client import Informer
from windlass_dns import ProviderError, Record
from windlass_dns.names import OVERRIDE_ANNOTATION, ZONES
from windlass_dns.solver import DnsSolver

SHOP = f"shop.{DOMAIN}"
TOKEN = "the-secret-token"


def secret(token):
    metadata = {"name": "dns", "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"token": token}}


def status_of(world):
    return world.cluster.get(ZONES, DOMAIN)["status"]


def problems(world, **subject):
    response = world.cluster.run(lambda client: client.raw("GET", "/windlass.dev/diagnosis", params=subject))
    return json.loads(response.body)["problems"]


def causes(world, **subject):
    return [problem["cause"] for problem in problems(world, **subject) if "DNS" in problem["reason"]]


def accepted(world, host):
    def call(client):
        return DnsSolver(SimpleNamespace(client=client, clock=None), list).accepted_hosts("default", [host])

    return world.cluster.run(call)


@pytest.fixture
def published(world):
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    assert a_record(SHOP) in world.provider.records
    return world


def test_records_follow_an_ingress_and_a_service(world):
    world.apply(zone(), ingress("web", SHOP, "shop.elsewhere.test"), service("db", f"db.{DOMAIN}"))
    set_address(world.cluster, INGRESSES, "web", ADDRESS)
    set_address(world.cluster, SERVICES, "db", "2001:db8::1")
    world.cluster.advance(3)
    assert world.provider.addresses() == {f"{SHOP} A {ADDRESS}", f"db.{DOMAIN} AAAA 2001:db8::1"}
    assert f"host {SHOP}: A {ADDRESS}" in world.events("DNSRecordPublished")
    world.cluster.delete("ingresses", "web")
    world.cluster.delete("services", "db")
    world.cluster.advance(3)
    assert world.provider.records == set()
    assert "hosts" not in status_of(world)


def test_a_service_cannot_take_an_ingresss_host_until_it_is_free(published):
    published.apply(service("thief", SHOP, namespace="other"))
    set_address(published.cluster, SERVICES, "thief", "192.0.2.66", namespace="other")
    published.change_leader()
    published.cluster.advance(30)
    assert published.provider.addresses() == {f"{SHOP} A {ADDRESS}"}
    (cause,) = causes(published, kind="service", namespace="other", name="thief")
    assert "is used by the namespace default" in cause
    published.cluster.delete("ingresses", "web")
    published.cluster.advance(5)
    assert published.provider.addresses() == {f"{SHOP} A 192.0.2.66"}
    assert causes(published, kind="service", namespace="other", name="thief") == []


def test_a_host_that_changes_hands_does_not_keep_the_old_address(published):
    published.apply(service("next", SHOP, namespace="other"))
    published.cluster.delete("ingresses", "web")
    published.cluster.advance(5)
    assert published.provider.records == set()


def test_a_new_leader_removes_what_an_interrupted_one_left(world):
    world.apply(zone(ingressAddresses=[ADDRESS]))
    world.provider.writes_left = 1
    world.apply(ingress("web", SHOP))
    assert len(world.provider.records) == 1
    world.change_leader()
    world.provider.writes_left = None
    world.cluster.delete("ingresses", "web")
    world.cluster.advance(30)
    assert world.provider.records == set()


@pytest.mark.parametrize("is_rotation", [False, True])
def test_a_zone_from_a_cluster_with_another_ca_owns_nothing(published, is_rotation):
    authorities = ["another", *status_of(published)["authorities"]] if is_rotation else ["another"]
    status = {"status": {"authorities": authorities}}
    published.cluster.run(lambda client: client.patch(ZONES, DOMAIN, status, subresource="status"))
    published.cluster.advance(3)
    published.cluster.delete("ingresses", "web")
    published.cluster.advance(5)
    assert (a_record(SHOP) not in published.provider.records) is is_rotation
    assert bool(published.events("DNSOwnerChanged")) is not is_rotation


def test_ingresses_that_are_not_served_keep_their_records(published, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(Informer, "lacks_objects", True)
        published.cluster.delete("ingresses", "web")
        published.cluster.advance(5)
        assert a_record(SHOP) in published.provider.records
        assert "stored but not served" in status_of(published)["error"]
    published.cluster.advance(65)
    assert "error" not in status_of(published)


def test_a_deleted_record_comes_back_and_an_idle_zone_costs_no_calls(published):
    published.provider.records.remove(a_record(SHOP))
    calls = published.provider.calls
    published.cluster.advance(2000)
    assert published.provider.calls == calls
    published.cluster.advance(1700)
    assert a_record(SHOP) in published.provider.records


@pytest.mark.parametrize("keeps", [False, True])
def test_a_deleted_zone_takes_its_records_along(published, keeps):
    published.cluster.patch(ZONES, DOMAIN, {"spec": {"keepRecords": keeps}})
    published.cluster.delete(ZONES, DOMAIN)
    published.cluster.advance(5)
    assert published.cluster.list(ZONES) == []
    assert bool(published.provider.records) is keeps


def test_a_deleted_zone_waits_for_its_provider(published):
    published.provider.error = OSError("down")
    published.cluster.delete(ZONES, DOMAIN)
    published.cluster.advance(5)
    assert "set spec.keepRecords" in published.events("DNSProviderFailed")
    published.cluster.advance(15)
    (problem,) = problems(published, kind="dnszone", name=DOMAIN)
    assert "(OSError: down). To leave them, set spec.keepRecords" in problem["cause"]
    published.provider.error = None
    published.cluster.advance(60)
    assert (published.cluster.list(ZONES), published.provider.records) == ([], set())


def test_a_namespace_that_is_no_longer_listed_loses_its_records(published):
    published.apply(zone(namespaces=["other"], wildcardNamespaces=["other"], ingressAddresses=[ADDRESS]))
    assert published.provider.records == set()
    assert "does not list the namespace default" in published.events("DNSHostRejected")


def test_an_error_is_shown_without_the_credentials(world, capfd):
    world.provider.error = ValueError(f"GET /?token={TOKEN} failed")
    world.apply(secret(TOKEN), zone(secretName="dns", ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    assert world.built[0].options == {"token": TOKEN}
    assert "token=[hidden] failed" in world.events("DNSRecordFailed")
    assert "token=[hidden] failed" in causes(world, kind="dnszone", name=DOMAIN)[0]
    assert TOKEN not in str([world.cluster.list("events"), status_of(world), world.built, capfd.readouterr()])


def test_a_failing_provider_is_called_rarely_and_a_new_secret_at_once(world):
    world.provider.error = OSError("denied")
    hosts = [f"host{number}.{DOMAIN}" for number in range(30)]
    world.apply(secret("old"), zone(secretName="dns", ingressAddresses=[ADDRESS]), ingress("web", *hosts))
    world.cluster.advance(300)
    assert world.provider.calls <= 11
    world.provider.error = None
    world.apply(secret("new"))
    assert world.provider.addresses()
    world.cluster.advance(30)
    assert len(world.provider.addresses()) == 30


def test_a_rate_limit_is_respected(world):
    world.provider.error = ProviderError("too many requests", retry_after_seconds=200)
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    world.provider.error = None
    world.apply(zone(ingressAddresses=[ADDRESS], ttlSeconds=60))
    world.cluster.advance(180)
    assert world.provider.calls == 1
    world.cluster.advance(30)
    assert a_record(SHOP) in world.provider.records


@pytest.fixture
def with_bad_host(world, monkeypatch):
    read = world.provider.list_records
    monkeypatch.setattr(world.provider, "list_records", lambda name: 1 / 0 if name.startswith("bad.") else read(name))
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("bad", f"bad.{DOMAIN}"))
    return world


def test_a_host_that_the_provider_rejects_does_not_delay_the_others(with_bad_host):
    with_bad_host.cluster.advance(80)
    with_bad_host.apply(ingress("web", SHOP))
    assert with_bad_host.provider.addresses() == {f"{SHOP} A {ADDRESS}"}
    assert "error" not in status_of(with_bad_host)
    assert SHOP not in with_bad_host.events("DNSRecordFailed")


def test_a_failed_host_without_records_leaves_with_its_ingress(with_bad_host):
    with_bad_host.apply(ingress("web", SHOP, f"bad.a.{DOMAIN}"))
    with_bad_host.change_leader()
    with_bad_host.cluster.delete("ingresses", "bad")
    with_bad_host.apply(ingress("web", SHOP))
    with_bad_host.cluster.advance(30)
    assert [entry["name"] for entry in status_of(with_bad_host)["hosts"]] == [SHOP]


def test_a_zone_that_never_worked_can_be_deleted(world):
    world.provider.error = OSError("denied")
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    world.cluster.delete(ZONES, DOMAIN)
    world.cluster.advance(5)
    assert world.cluster.list(ZONES) == []


def test_a_zones_error_ends_although_the_host_that_met_it_is_deleted(published):
    published.provider.error = OSError("down")
    published.apply(ingress("new", f"new.{DOMAIN}"))
    published.cluster.delete("ingresses", "new")
    published.provider.error = None
    published.cluster.advance(30)
    assert "error" not in status_of(published)


def test_a_host_is_not_untouched_when_its_first_marker_is_written(world, monkeypatch):
    """The status that a crash during the batch would leave."""
    monkeypatch.setattr("windlass_dns.journal.Journal.settle", lambda _journal, _status: None)
    world.apply(zone(ingressAddresses=[ADDRESS]))
    world.provider.writes_left = 1
    world.apply(ingress("web", SHOP))
    assert "untouched" not in status_of(world)["hosts"][0]


def test_a_host_that_is_delegated_later_leaves_with_a_warning(published):
    published.provider.records.add(Record(SHOP, "NS", "ns.other.test"))
    published.cluster.delete("ingresses", "web")
    published.cluster.advance(3)
    assert "hosts" not in status_of(published)
    assert f"{SHOP} is delegated" in published.events("DNSRecordsLeft")


def test_the_hosts_of_a_failing_zone_wait_for_it(world):
    hosts = [SHOP, f"www.{DOMAIN}"]
    world.provider.error = OSError("denied")
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", *hosts))
    assert [accepted(world, host) for host in hosts] == [None, None]
    world.provider.error = None
    world.cluster.advance(30)
    assert [accepted(world, host) for host in hosts] == [[SHOP], [f"www.{DOMAIN}"]]


def test_a_trusted_namespace_can_override_a_wildcard(world):
    world.provider.records.add(a_record(f"*.{DOMAIN}", "198.51.100.80"))
    web = ingress("web", SHOP)
    world.apply(zone(ingressAddresses=[ADDRESS]), web)
    assert OVERRIDE_ANNOTATION in world.events("DNSRecordConflict")
    web["metadata"]["annotations"] = {OVERRIDE_ANNOTATION: "true"}
    world.apply(web)
    assert a_record(SHOP) in world.provider.records


def test_why_names_the_annotation_that_orders_a_certificate(world):
    web = ingress("web", SHOP, secured=[SHOP])
    web["metadata"]["annotations"] = {"kubernetes.io/tls-acme": "true"}
    world.apply(web)
    assert "windlass.dev/tls-acme" in str(problems(world, kind="ingress", namespace="default", name="web"))


def test_a_challenge_that_a_stopped_manager_left_is_removed(world):
    others = Record(f"_acme-challenge.{SHOP}", "TXT", "of another cluster")
    world.provider.records.add(others)
    world.apply(zone())
    status = {"status": {"challenges": [{"id": "1", "name": others.name, "value": "left", "state": "Pending"}]}}
    world.cluster.run(lambda client: client.patch(ZONES, DOMAIN, status, subresource="status"))
    world.cluster.advance(800)
    assert world.provider.records == {others, others._replace(value="left")}
    world.cluster.advance(200)
    assert world.provider.records == {others}


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"provider": "nobody"}, "set spec.provider to one of lexicon, memory, rfc2136"),
        ({"secretName": "missing"}, "the Secret kube-system/missing does not exist"),
    ],
)
def test_a_wrong_zone_reports_its_error_before_any_host_needs_it(world, spec, expected):
    world.apply(zone(**spec))
    assert expected in status_of(world)["error"]


def test_a_service_whose_host_is_in_no_zone_is_told(world):
    world.apply(service("db", "db.elsewhere.test"))
    assert "no DNSZone contains it" in world.events("DNSHostRejected")


def test_external_dns_annotations_are_obeyed_and_their_mistakes_reported(world):
    database = with_external_dns(service("db", ""), hostname=f"db.{DOMAIN}", target="lb.example.net")
    del database["metadata"]["annotations"]["dns.windlass.dev/hosts"]
    web = with_external_dns(ingress("web", "rule.elsewhere.test"), hostname=f"{SHOP},a_b,shop.elsewhere.test")
    world.apply(zone(ingressAddresses=[ADDRESS]), database, web)
    assert world.provider.addresses() == {f"db.{DOMAIN} CNAME lb.example.net", f"{SHOP} A {ADDRESS}"}
    assert "host shop.elsewhere.test: no DNSZone contains it" in world.events("DNSHostRejected")
    assert "rule.elsewhere.test" not in world.events("DNSHostRejected")
    assert "'a_b' in external-dns" in str(problems(world, kind="ingress", namespace="default", name="web"))


def test_invalid_zones_are_rejected(world):
    mistakes = {
        "wildcardNamespaces": ["*"],
        "ingressAddresses": [ADDRESS, "lb.example.net"],
        "delegatedDomains": ["*.example.net"],
        "nameservers": ["ns:0"],
        "resolvers": ["ns.example.net"],
        "trialDomain": "example.net",
    }
    for field, value in mistakes.items():
        with pytest.raises(ApiError, match=f"spec.{field}"):
            world.cluster.apply(zone(**{field: value}))

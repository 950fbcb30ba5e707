"""A namespace gets no host that another one has."""

import pytest

from tests.support.dns_zones import DOMAIN, ingress, service, with_external_dns, zone
from windlass_dns import tenancy
from windlass_dns.claims import annotation_errors, claims_of_ingress, claims_of_service
from windlass_dns.solver import _is_accepted
from windlass_dns.tenancy import allocate

SHOP = f"shop.{DOMAIN}"
WILDCARD = f"*.{DOMAIN}"


def holding(*held, domain=DOMAIN, **spec):
    """Return a zone in which `held` are the pairs of namespace and host."""
    hosts = [
        {"namespace": namespace, "name": host, "state": "Published", "certifiable": True} for namespace, host in held
    ]
    return zone(domain, **{"wildcardNamespaces": ["a", "b"], **spec}) | {"status": {"hosts": hosts}}


def rule(namespace, host):
    return claims_of_ingress(ingress("web", host, namespace=namespace))


def annotation(namespace, host):
    return claims_of_service(service("web", host, namespace=namespace))


def service_hostname(namespace, host):
    return claims_of_service(with_external_dns(service("web", "", namespace=namespace), hostname=host))


def ingress_hostname(namespace, host):
    return claims_of_ingress(with_external_dns(ingress("web", namespace=namespace), hostname=host))


def tls_entry(namespace, host):
    return claims_of_ingress(ingress("web", namespace=namespace, secured=[host]))


def granted(zones, claims, domain=DOMAIN):
    allocation = allocate(domain, zones, claims)
    return {(claim.namespace, host) for host, found in allocation.granted.items() for claim in found}


@pytest.mark.parametrize("claim", [rule, annotation, service_hostname, ingress_hostname, tls_entry])
@pytest.mark.parametrize(
    ("held", "wanted"),
    [(SHOP, SHOP), (SHOP, WILDCARD), (WILDCARD, SHOP), (f"x.{SHOP}", WILDCARD), (WILDCARD, f"*.{SHOP}")],
)
def test_the_holder_keeps_a_host_and_what_overlaps_it(claim, held, wanted):
    assert granted([holding(("a", held))], claim("b", wanted) + rule("a", held)) == {("a", held)}


@pytest.mark.parametrize(("held", "wanted"), [(WILDCARD, DOMAIN), (SHOP, f"*.{SHOP}"), (f"*.{SHOP}", f"x.my{SHOP}")])
def test_hosts_that_do_not_overlap_go_to_different_namespaces(held, wanted):
    assert granted([holding(("a", held))], rule("a", held) + rule("b", wanted)) == {("a", held), ("b", wanted)}


@pytest.mark.parametrize("wanted", [SHOP, WILDCARD])
def test_a_free_host_that_two_namespaces_claim_goes_to_neither(wanted):
    assert granted([holding()], rule("a", SHOP) + annotation("b", wanted)) == set()


def test_a_host_is_free_once_its_holder_drops_it():
    assert granted([holding(("a", SHOP))], rule("b", SHOP)) == {("b", SHOP)}


def test_a_rejected_claim_does_not_block_the_holder_of_the_wildcard():
    claims = rule("a", WILDCARD) + rule("b", SHOP) + rule("a", SHOP)
    assert granted([holding(("a", WILDCARD))], claims) == {("a", WILDCARD), ("a", SHOP)}


@pytest.mark.parametrize(
    ("claim", "expected"),
    [(rule, set()), (annotation, {("a", SHOP)}), (ingress_hostname, {("a", SHOP)}), (tls_entry, {("a", SHOP)})],
)
def test_an_unlisted_namespace_keeps_only_what_its_ingress_serves(claim, expected):
    assert granted([holding(namespaces=[])], claim("unlisted", SHOP) + annotation("a", SHOP)) == expected


def test_an_unlisted_namespace_does_not_displace_a_holder():
    zones = [holding(("a", SHOP), namespaces=[])]
    assert granted(zones, rule("unlisted", SHOP) + rule("a", SHOP)) == {("a", SHOP)}


def test_a_holder_that_is_no_longer_listed_frees_its_host():
    zones = [holding(("gone", SHOP), namespaces=[])]
    assert granted(zones, annotation("gone", SHOP) + rule("a", SHOP)) == {("a", SHOP)}


@pytest.mark.parametrize(
    ("host", "namespaces", "expected"),
    [(SHOP, ["other"], "spec.namespaces of"), (WILDCARD, ["*", "team"], "spec.wildcardNamespaces of")],
)
def test_a_namespace_must_be_listed(host, namespaces, expected):
    (reason,) = allocate(DOMAIN, [holding(namespaces=namespaces)], rule("team", host)).rejected.values()
    assert reason.startswith(expected)


def test_a_wildcard_cannot_cover_a_host_in_an_inner_zone():
    zones = [holding(), holding(("a", SHOP), domain=SHOP)]
    assert granted(zones, rule("a", SHOP) + rule("b", WILDCARD)) == set()


def test_a_host_outside_all_zones_is_ignored():
    assert allocate(DOMAIN, [holding()], rule("a", "shop.other.test")) == tenancy.Allocation()


def test_a_host_belongs_to_its_innermost_zone():
    claims = rule("a", f"x.{SHOP}") + rule("a", f"x.my{SHOP}")
    assert granted([holding(), holding(domain=SHOP)], claims, SHOP) == {("a", f"x.{SHOP}")}


@pytest.mark.parametrize("limit", ["MAX_NAMESPACE_HOSTS", "MAX_ZONE_HOSTS"])
def test_a_new_host_does_not_displace_a_held_one_at_the_limit(monkeypatch, limit):
    monkeypatch.setattr(tenancy, limit, 1)
    assert granted([holding(("a", SHOP))], rule("a", f"a.{DOMAIN}") + rule("a", SHOP)) == {("a", SHOP)}


@pytest.mark.parametrize("host", [f"_acme-challenge.{SHOP}", f"_windlass.{SHOP}", f"a.*.{DOMAIN}", "*", f"é.{DOMAIN}"])
def test_an_annotation_cannot_name_what_is_no_host(host):
    obj = service("web", f"{host}, {SHOP.upper()}.")
    assert [claim.host for claim in claims_of_service(obj)] == [SHOP]
    assert "is no host name" in annotation_errors("Service", obj)[0]


def test_the_annotation_needs_a_load_balancer():
    obj = service("web", SHOP, service_type="ClusterIP")
    assert claims_of_service(obj) == []
    assert "is not LoadBalancer" in annotation_errors("Service", obj)[0]


def test_a_tls_host_gets_records_only_if_its_challenge_would_hide_it_from_the_wildcard():
    claims = claims_of_ingress(ingress("web", WILDCARD, secured=[DOMAIN, SHOP]))
    assert {claim.host: claim.wants_records for claim in claims} == {WILDCARD: True, DOMAIN: False, SHOP: True}


@pytest.mark.parametrize(
    ("namespace", "host", "expected"),
    [("a", SHOP, True), ("b", SHOP, None), ("a", "shop.other.test", False), ("unlisted", f"old.{DOMAIN}", False)],
)
def test_the_solver_accepts_only_what_a_namespace_holds(namespace, host, expected):
    zones = [holding(("a", SHOP), ("unlisted", f"old.{DOMAIN}"), namespaces=[])]
    assert _is_accepted(namespace, host, zones) is expected


@pytest.mark.parametrize("namespace", ["a", "b"])
def test_the_solver_declines_a_rejected_host(namespace):
    found = holding(("a", SHOP))
    found["status"]["rejected"] = [{"name": SHOP, "namespace": namespace}]
    assert _is_accepted(namespace, SHOP, [found]) is False


def test_the_solver_declines_a_host_that_is_not_certifiable():
    found = holding(("a", SHOP))
    del found["status"]["hosts"][0]["certifiable"]
    assert _is_accepted("a", SHOP, [found]) is False


@pytest.mark.parametrize("host", [SHOP, WILDCARD])
def test_a_failing_zone_holds_up_its_new_hosts(host):
    assert _is_accepted("a", host, [holding() | {"status": {"error": "down"}}]) is None


def test_a_host_whose_rejection_may_be_unlisted_is_not_held_up():
    rejected = [{"name": f"host{number}.{DOMAIN}", "namespace": "b"} for number in range(100)]
    assert _is_accepted("a", SHOP, [holding() | {"status": {"rejected": rejected}}]) is False

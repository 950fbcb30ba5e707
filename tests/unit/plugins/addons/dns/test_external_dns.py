"""external-dns's annotations `hostname` and `target`."""

import pytest

from tests.support.dns_zones import ADDRESS, DOMAIN, ingress, service, with_external_dns, zone
from windlass_dns.claims import annotation_errors, claims_of_ingress, claims_of_service
from windlass_dns.names import EXTERNAL_DNS_PREFIXES
from windlass_dns.ownership import describe
from windlass_dns.publishing import desired_for

SHOP = f"shop.{DOMAIN}"
STATUS = {"status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}}}


@pytest.mark.parametrize("prefix", EXTERNAL_DNS_PREFIXES)
def test_hostname_adds_hosts(prefix):
    names = f"A.{DOMAIN}., b.{DOMAIN}"
    of_service = claims_of_service(with_external_dns(service("web", SHOP), prefix, hostname=names))
    of_ingress = claims_of_ingress(with_external_dns(ingress("web", SHOP), prefix, hostname=names))
    for claims in (of_service, of_ingress):
        assert {claim.host for claim in claims if claim.wants_records} == {SHOP, f"a.{DOMAIN}", f"b.{DOMAIN}"}


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        ("203.0.113.7, 2001:DB8::1", "A 203.0.113.7, AAAA 2001:db8::1"),
        ("LB.example.net.", "CNAME lb.example.net"),
        ("", f"A {ADDRESS}"),
    ],
)
def test_target_outranks_the_status_and_the_zones_addresses(target, expected):
    claims = claims_of_ingress(with_external_dns(ingress("web", SHOP), target=target) | STATUS)
    assert describe(desired_for(SHOP, claims, zone(ingressAddresses=[ADDRESS])).records) == expected


@pytest.mark.parametrize(
    "target",
    [
        "203.0.113.777",
        "203.0.113.7:80",
        "fe80::1%eth0",
        "*.example.net",
        "a.example.net,b.example.net",
        "203.0.113.7,a.example.net",
        pytest.param(",".join(f"203.0.113.{number}" for number in range(21)), id="too-many"),
    ],
)
def test_a_wrong_target_is_reported_and_publishes_no_other_address(target):
    obj = with_external_dns(ingress("web", SHOP), target=target) | STATUS
    assert not desired_for(SHOP, claims_of_ingress(obj), zone(ingressAddresses=[ADDRESS])).records
    (error,) = annotation_errors("Ingress", obj)
    assert error.startswith("external-dns.alpha.kubernetes.io/target ")


def test_a_service_of_any_type_can_name_its_target():
    obj = with_external_dns(service("web", "", service_type="NodePort"), hostname=SHOP)
    assert "hostname has no effect" in annotation_errors("Service", obj)[0]
    with_external_dns(obj, target=ADDRESS)
    assert [claim.targets for claim in claims_of_service(obj)] == [(ADDRESS,)]
    assert annotation_errors("Service", obj) == []

"""The provider `lexicon` against mocks of the vendors. Its program runs in the test's process, which has no sockets."""

import json
from contextlib import suppress
from copy import deepcopy

import pytest

from tests.support import dns_vendors
from tests.support.dns_vendors import DOMAIN, full, intercept
from tests.support.dns_zones import ingress, zone
from windlass_dns import ProviderError, Record, Zone
from windlass_dns.names import ZONES
from windlass_dns.ownership import marker_for
from windlass_dns.providers import lexicon_process, vendors
from windlass_dns.providers.lexicon import Lexicon
from windlass_dns.testing import ProviderConformance

VENDORS = ["Cloudflare", "Route53", "DigitalOcean", "Azure", "Google", "Hetzner", "Ovh", "Gandi", "GoDaddy"]
OURS = "192.0.2.1"
THEIRS = "198.51.100.80"


class InProcess(Lexicon):
    def _send(self, line):
        return json.dumps(lexicon_process.respond(json.loads(line)))


@pytest.fixture(params=VENDORS)
def vendor(request, monkeypatch):
    """A zone that is in use. Whatever a test does, these records must stay as they are."""
    mock = getattr(dns_vendors, request.param)()
    mock.seed("@", "A", THEIRS)
    mock.seed("@", "TXT", "v=spf1 -all")
    mock.seed("www", "CNAME", DOMAIN)
    mock.seed("sub", "NS", "ns.example.net")
    mock.seed("*.legacy", "A", THEIRS)
    mock.seed("shared", "A", THEIRS)
    mock.seed("shared", "TXT", "theirs")
    theirs = deepcopy(mock.rows)
    intercept(monkeypatch, mock)
    yield mock
    assert [row for row in theirs if row not in mock.rows] == []


@pytest.fixture
def provider(vendor):
    return InProcess(Zone(DOMAIN, vendor.options))


class TestConformance(ProviderConformance):
    domain = DOMAIN
    delegated_name = f"sub.{DOMAIN}"


class TestEffects:
    """What the suite cannot see: the zone as resolvers get it, and records that the provider did not write."""

    @pytest.mark.parametrize(
        ("label", "record_type", "value"), [("@", "A", THEIRS), ("*.legacy", "A", THEIRS), ("www", "CNAME", DOMAIN)]
    )
    def test_third_party_records_are_listed(self, provider, label, record_type, value):
        assert Record(full(label), record_type, value) in provider.list_records(full(label))

    @pytest.mark.parametrize("target", ["lb.example.net", f"lb.{DOMAIN}", DOMAIN])
    def test_a_cname_leads_to_its_target(self, vendor, provider, target):
        record = Record(full("shop"), "CNAME", target)
        provider.change_records([], [record])
        assert vendor.served("shop", "CNAME") == [target]
        provider.change_records([record], [])
        assert vendor.served("shop", "CNAME") == []

    @pytest.mark.parametrize(("label", "record_type"), [("shared", "A"), ("shared", "TXT"), ("@", "A"), ("@", "AAAA")])
    def test_a_value_comes_and_goes_beside_others(self, vendor, provider, label, record_type):
        before = deepcopy(vendor.rows)
        record = Record(full(label), record_type, "2001:db8::1" if record_type == "AAAA" else OURS)
        provider.change_records([], [record])
        assert record.value in vendor.served(label, record_type)
        provider.change_records([record], [])
        assert sorted(vendor.rows, key=repr) == sorted(before, key=repr)

    def test_a_record_with_an_earlier_ttl_is_removed(self, vendor, provider):
        vendor.seed("shop", "A", OURS, ttl=900)
        provider.change_records([Record(full("shop"), "A", OURS)], [])
        assert vendor.served("shop", "A") == []

    def test_a_name_that_repeats_the_zone_is_another_name(self, vendor, provider):
        vendor.seed(full("shop"), "A", THEIRS)
        assert provider.list_records(full("shop")) == []


def only(*names):
    return pytest.mark.parametrize("vendor", names, indirect=True)


@only("Route53", "Azure", "Google")
def test_an_alias_or_a_routing_policy_is_listed_and_never_changed(vendor, provider):
    special = {
        "Route53": {"is_alias": True},
        "Azure": {"targetResource": {"id": "/lb"}},
        "Google": {"routingPolicy": {}},
    }
    vendor.seed("shop", "A", "lb.example.net", **special[type(vendor).__name__])
    assert [record.type for record in provider.list_records(full("shop"))] == ["A"]
    with pytest.raises(ProviderError, match="is an alias or has a routing policy"):
        provider.change_records([], [Record(full("shop"), "A", OURS)])


@only("Gandi")
def test_an_alias_type_counts_as_a_cname(vendor, provider):
    vendor.seed("shop", "ALIAS", "lb.example.net.")
    assert provider.list_records(full("shop")) == [Record(full("shop"), "CNAME", "lb.example.net")]


@only("Azure")
def test_a_long_text_and_metadata_survive_a_value_beside_them(vendor, provider):
    vendor.seed("shop", "TXT", "x" * 300, metadata={"team": "mail"})
    (theirs,) = deepcopy(vendor.find("shop"))
    provider.change_records([], [Record(full("shop"), "TXT", "ours")])
    assert theirs in vendor.rows


@only("Hetzner", "Ovh")
def test_a_set_keeps_the_zones_default_ttl(vendor, provider):
    vendor.seed("shop", "A", THEIRS, ttl=None)
    provider.change_records([], [Record(full("shop"), "A", OURS)])
    assert [row.ttl for row in vendor.find("shop")] == [None, None]


@only("GoDaddy")
def test_a_zone_may_be_a_part_of_the_registered_domain(vendor):
    record = Record(full("apps"), "A", OURS)
    provider = InProcess(Zone(record.name, vendor.options))
    provider.change_records([], [record])
    assert (vendor.served("apps", "A"), provider.list_records(record.name)) == ([OURS], [record])


@only("Google")
def test_googles_key_file_needs_no_encoding(vendor):
    options = vendor.options | {"auth_service_account_info": dns_vendors.service_account()}
    assert InProcess(Zone(DOMAIN, options)).list_records(DOMAIN)


@only("Hetzner", "Gandi")
def test_a_failed_list_is_no_empty_one(vendor, provider, monkeypatch):
    monkeypatch.setattr(vendor, "read", lambda *_arguments: dns_vendors.require(False, 500))
    with pytest.raises(ProviderError, match="responded with 500"):
        provider.list_records(DOMAIN)


@only("Hetzner")
def test_a_rate_limit_is_seen_behind_a_modules_own_error(vendor, provider, monkeypatch):
    monkeypatch.setattr(vendor, "zone", lambda _request: dns_vendors.require(False, 429))
    with pytest.raises(ProviderError) as raised:
        provider.list_records(DOMAIN)
    assert raised.value.retry_after_seconds == 60


@pytest.mark.parametrize(
    ("vendor", "options", "ttl", "expected"),
    [
        ("Namecheap", {}, 300, "can only replace the whole zone"),
        ("Hetzner", {"auth_token": "x" * 32}, 300, "create an API token in Hetzner Console"),
        ("Hetzner", {}, 59, "spec.ttlSeconds of at least 60"),
        ("Gandi", {"api_protocol": "rpc"}, 300, "remove the option api_protocol"),
    ],
    indirect=["vendor"],
)
def test_what_cannot_work_is_rejected_with_its_cause(vendor, options, ttl, expected):
    with pytest.raises(ProviderError, match=expected):
        InProcess(Zone(DOMAIN, vendor.options | options, ttl)).list_records(DOMAIN)


@only("Namecheap")
def test_a_write_at_namecheap_would_change_a_third_party_record(vendor):
    vendor.seed("home", "A", THEIRS, is_dynamic=True)
    module = lexicon_process._build({"vendor": "namecheap", "domain": DOMAIN, "ttl": 300, "options": {}})
    module.create_record("A", full("shop"), OURS)
    assert vendor.find("home")[0].extra == {}


@pytest.fixture
def apply_zone(world, vendor, monkeypatch):
    monkeypatch.setattr(Lexicon, "_send", InProcess._send)
    obj = zone(DOMAIN, provider="lexicon", options=vendor.options, ingressAddresses=[OURS])
    return lambda *others: world.apply(obj, *others)


def states(world):
    return {entry["name"]: entry["state"] for entry in world.cluster.get(ZONES, DOMAIN)["status"]["hosts"]}


def test_a_zone_passes_its_trial_spares_the_apex_and_leaves_nothing(world, vendor, apply_zone):
    before = deepcopy(vendor.rows)
    apply_zone(ingress("web", DOMAIN, full("*.apps")))
    assert states(world) == {DOMAIN: "Conflict", full("*.apps"): "Published"}
    assert (vendor.served("@", "A"), vendor.served("*.apps", "A")) == ([THEIRS], [OURS])
    world.cluster.delete(ZONES, DOMAIN)
    world.cluster.advance(5)
    assert vendor.rows == before


@only("DigitalOcean")
@pytest.mark.parametrize(
    ("marked", "entry", "is_deleted", "expected"),
    [
        (OURS, {"state": "Failed"}, False, [THEIRS]),
        (OURS, {"state": "Failed"}, True, [THEIRS]),
        (THEIRS, {"state": "Failed"}, True, [THEIRS]),
        (OURS, {"state": "Failed", "certifiable": True}, False, [OURS, OURS, THEIRS]),
        (OURS, {"state": "Published"}, False, [OURS, OURS, THEIRS]),
    ],
)
def test_an_apex_that_was_claimed_unseen_is_given_back(
    world, vendor, apply_zone, *, marked, entry, is_deleted, expected
):
    """0.6.0 wrote a marker, and added its address again at each retry."""
    vendor.is_read_only = True
    apply_zone(ingress("web", DOMAIN))
    vendor.is_read_only = False
    marker = marker_for(Record(DOMAIN, "A", marked), world.cluster.get(ZONES, DOMAIN)["status"]["owner"])
    vendor.seed("_windlass", "TXT", marker.value)
    if marked == OURS:
        vendor.seed("@", "A", OURS, OURS)
    status = {"status": {"trial": None, "hosts": [{"name": DOMAIN, "namespace": "default", **entry}]}}
    world.cluster.run(lambda client: client.patch(ZONES, DOMAIN, status, subresource="status"))
    if is_deleted:
        world.cluster.delete(ZONES, DOMAIN)
    world.cluster.advance(30)
    assert vendor.served("@", "A") == expected
    assert bool(vendor.find("_windlass")) is (OURS in expected)


class TestAnyVendor:
    """The mocks stand in for vendors that have no class of their own, and whose modules have the same habits."""

    @pytest.fixture(autouse=True)
    def without_classes(self, monkeypatch):
        monkeypatch.setattr(vendors, "APIS", {})

    @only("DigitalOcean", "Azure", "Hetzner")
    def test_an_apex_that_the_filter_drops_is_listed(self, provider):
        found = [record for record in provider.list_records(DOMAIN) if record.type in ("A", "CNAME")]
        assert found == [Record(DOMAIN, "A", THEIRS)]

    @only("Ovh", "Gandi", "Hetzner", "Cloudflare")
    def test_a_cname_is_absolute(self, vendor, provider):
        provider.change_records([], [Record(full("shop"), "CNAME", "lb.example.net")])
        assert vendor.served("shop", "CNAME") == ["lb.example.net"]

    @only("Cloudflare")
    @pytest.mark.parametrize(("status", "expected"), [(400, ["lb.example.net"]), (503, [])])
    def test_the_final_dot_is_left_out_only_if_it_is_rejected(self, vendor, provider, monkeypatch, status, expected):
        create = vendor.create

        def create_without_dot(request):
            dns_vendors.require(not request.json()["content"].endswith("."), status)
            return create(request)

        monkeypatch.setattr(vendor, "create", create_without_dot)
        with suppress(ProviderError):
            provider.change_records([], [Record(full("shop"), "CNAME", "lb.example.net")])
        assert vendor.served("shop", "CNAME") == expected

"""A cluster changes only the records that it created."""

from unittest.mock import AsyncMock

import pytest

from tests.support.dns_zones import ADDRESS, DOMAIN, MemoryProvider, a_record, ingress, with_external_dns, zone
from windlass import DriverRegistration
from windlass.clock import SystemClock
from windlass_dns import ProviderError, Record
from windlass_dns.addresses import records_for
from windlass_dns.claims import claims_of_ingress
from windlass_dns.ownership import marker_for
from windlass_dns.publishing import Desired, Publisher, desired_for
from windlass_dns.session import Session, redacted

HOST = f"shop.{DOMAIN}"
OTHER_ADDRESS = "192.0.2.2"


def publisher(provider, owner="one", **spec):
    obj = zone(ttlSeconds=60, **spec) | {"status": {"owner": owner}}
    session = Session(obj, None, SystemClock(), lambda: [[DriverRegistration("memory", lambda _zone: provider)]])
    return Publisher(session, obj, AsyncMock())


async def publish(provider, *targets, host=HOST, namespace="team", wants_records=True, is_ingress=True, **settings):
    overrides = settings.pop("overrides", False)
    desired = Desired(namespace, records_for(host, targets), wants_records, is_ingress, overrides)
    return await publisher(provider, **settings).publish(host, desired)


@pytest.fixture
def provider():
    return MemoryProvider()


@pytest.mark.parametrize(
    ("host", "marker"),
    [(HOST, f"_windlass.{HOST}"), (f"*.{DOMAIN}", f"_windlass-wildcard.{DOMAIN}"), (DOMAIN, f"_windlass.{DOMAIN}")],
)
async def test_a_record_has_a_marker_inside_the_zone(provider, host, marker):
    await publish(provider, ADDRESS, host=host)
    assert provider.records == {a_record(host), Record(marker, "TXT", f"windlass-owner=one,A={ADDRESS}")}


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        ([ADDRESS, "2001:DB8:0::1"], {f"A {ADDRESS}", "AAAA 2001:db8::1"}),
        (["b.example.net", "a.example.net"], {"CNAME a.example.net"}),
        (["lb.example.net", ADDRESS], {f"A {ADDRESS}"}),
    ],
)
async def test_a_cname_is_never_beside_another_record(provider, targets, expected):
    await publish(provider, *targets)
    assert provider.addresses() == {f"{HOST} {record}" for record in expected}


async def test_a_second_sync_writes_nothing(provider):
    await publish(provider, ADDRESS)
    provider.writes_left = 0
    assert (await publish(provider, ADDRESS)).state == "Published"


@pytest.mark.parametrize("writes", range(6))
@pytest.mark.parametrize("is_removed", [False, True])
async def test_an_interrupted_change_is_completed_or_removed(provider, writes, is_removed):
    await publish(provider, ADDRESS, "2001:db8::1")
    provider.writes_left = writes
    with pytest.raises(ProviderError):
        await publish(provider, "lb.example.net")
    provider.writes_left = None
    alias = Record(HOST, "CNAME", "lb.example.net")
    await (publisher(provider).remove(HOST) if is_removed else publish(provider, alias.value))
    assert provider.records == (set() if is_removed else {alias, marker_for(alias, "one")})


async def test_an_interrupted_removal_is_completed(provider):
    await publish(provider, ADDRESS)
    provider.writes_left = 1
    with pytest.raises(ProviderError):
        await publisher(provider).remove(HOST)
    provider.writes_left = None
    await publisher(provider).remove(HOST)
    assert provider.records == set()


@pytest.mark.parametrize(
    ("existing", "expected"),
    [
        (a_record(HOST), ("Unmanaged", True)),
        (a_record(HOST, OTHER_ADDRESS), ("Conflict", False)),
        (Record(HOST, "AAAA", "2001:db8::1"), ("Conflict", False)),
        (Record(HOST, "CNAME", "elsewhere.example.net"), ("Conflict", False)),
    ],
)
async def test_an_existing_record_is_neither_adopted_nor_removed(existing, expected):
    provider = MemoryProvider(existing)
    outcome = await publish(provider, ADDRESS)
    await publisher(provider).remove(HOST)
    assert (outcome.state, outcome.certifiable) == expected
    assert provider.records == {existing}


async def test_records_that_somebody_adds_to_a_published_host_stay(provider):
    added = {
        a_record(HOST, "198.51.100.1"),
        Record(HOST, "TXT", "v=spf1 -all"),
        Record(f"_windlass.{HOST}", "TXT", "x"),
    }
    await publish(provider, ADDRESS)
    provider.records |= added
    await publish(provider, OTHER_ADDRESS, "198.51.100.1")
    await publisher(provider).remove(HOST)
    assert provider.records == added


@pytest.mark.parametrize(("suffix", "is_repaired"), [(DOMAIN, True), ("cdn.test", False)])
async def test_a_cname_to_which_the_vendor_appended_the_zone_is_repaired(suffix, is_repaired):
    alias = Record(HOST, "CNAME", "lb.example.net")
    stored = alias._replace(value=f"{alias.value}.{suffix}")
    provider = MemoryProvider(stored, marker_for(alias, "one"))
    await publish(provider, alias.value)
    assert provider.records == ({alias, marker_for(alias, "one")} if is_repaired else {stored})


async def test_a_record_that_somebody_replaces_is_given_up(provider):
    await publish(provider, ADDRESS)
    provider.records ^= {a_record(HOST), a_record(HOST, OTHER_ADDRESS)}
    await publish(provider, ADDRESS)
    assert provider.records == {a_record(HOST, OTHER_ADDRESS)}


@pytest.mark.parametrize("address", [ADDRESS, OTHER_ADDRESS])
async def test_another_clusters_host_is_left_alone(provider, address):
    await publish(provider, ADDRESS, owner="two")
    before = set(provider.records)
    provider.writes_left = 0
    outcome = await publish(provider, address, namespace="default")
    await publisher(provider).remove(HOST)
    assert (outcome.state, outcome.certifiable) == ("Conflict", False)
    assert "whose owner ID is two" in outcome.message
    assert provider.records == before


async def test_a_cluster_yields_to_one_that_claims_the_host_at_the_same_time(provider, monkeypatch):
    rival = marker_for(a_record(HOST, OTHER_ADDRESS), "two")
    change = provider.change_records

    def change_with_rival(remove, add):
        change(remove, add)
        provider.records.add(rival)

    monkeypatch.setattr(provider, "change_records", change_with_rival)
    await publish(provider, ADDRESS)
    assert provider.records == {rival}


async def test_a_record_that_two_clusters_mark_is_removed_by_neither():
    theirs = {a_record(HOST), marker_for(a_record(HOST), "two")}
    provider = MemoryProvider(*theirs, marker_for(a_record(HOST), "one"))
    await publisher(provider).remove(HOST)
    assert provider.records == theirs


async def test_a_stray_marker_does_not_cost_a_cluster_its_own(provider):
    await publish(provider, ADDRESS)
    provider.records.add(marker_for(a_record(HOST, OTHER_ADDRESS), "two"))
    await publish(provider, ADDRESS)
    assert marker_for(a_record(HOST), "one") in provider.records


async def test_the_previous_owner_does_not_undo_a_takeover(provider):
    await publish(provider, ADDRESS)
    await publish(provider, OTHER_ADDRESS, owner="two", takeOverFrom=["one"])
    await publish(provider, ADDRESS)
    record = a_record(HOST, OTHER_ADDRESS)
    assert provider.records == {record, marker_for(record, "two")}


async def test_records_stay_while_the_address_is_unknown(provider):
    await publish(provider, ADDRESS)
    assert (await publish(provider)).state == "NoAddress"
    assert a_record(HOST) in provider.records


async def test_a_host_that_loses_its_rule_loses_its_records(provider):
    await publish(provider, ADDRESS)
    assert (await publish(provider, wants_records=False)).state == "Reserved"
    assert provider.records == set()


@pytest.mark.parametrize("wants_records", [False, True])
@pytest.mark.parametrize(("namespace", "expected"), [("team", False), ("default", True)])
async def test_only_a_trusted_namespace_may_certify_a_host_that_leads_elsewhere(wants_records, namespace, expected):
    provider = MemoryProvider(a_record(HOST, OTHER_ADDRESS))
    assert (await publish(provider, namespace=namespace, wants_records=wants_records)).certifiable is expected


async def test_a_target_that_repeats_a_third_party_address_gets_no_certificate():
    claims = claims_of_ingress(with_external_dns(ingress("web", HOST, namespace="team"), target=OTHER_ADDRESS))
    provider = MemoryProvider(a_record(HOST, OTHER_ADDRESS))
    outcome = await publisher(provider).publish(HOST, desired_for(HOST, claims, zone()))
    assert (outcome.state, outcome.certifiable) == ("Unmanaged", False)


@pytest.mark.parametrize(("host", "is_published"), [(HOST, True), (f"x.sub.{DOMAIN}", False), ("x.other.test", False)])
async def test_a_host_of_a_delegated_domain_gets_no_records(provider, host, is_published):
    outcome = await publish(provider, ADDRESS, host=host, delegatedDomains=[f"sub.{DOMAIN}", "other.test"])
    assert outcome.certifiable
    assert bool(provider.records) is is_published


@pytest.mark.parametrize("label", ["sub", "x.sub", "a.b.sub", "*.sub"])
async def test_nothing_is_written_at_or_below_an_ns_record(label):
    provider = MemoryProvider(Record(f"sub.{DOMAIN}", "NS", "ns.other.test"))
    provider.writes_left = 0
    outcome = await publish(provider, ADDRESS, host=f"{label}.{DOMAIN}")
    assert (outcome.state, outcome.certifiable) == ("Conflict", False)
    assert f"sub.{DOMAIN} is delegated to ns.other.test" in outcome.message


async def test_the_ns_records_of_the_apex_are_no_delegation():
    provider = MemoryProvider(Record(DOMAIN, "NS", "ns.other.test"))
    assert (await publish(provider, ADDRESS)).state == "Published"


@pytest.fixture
def legacy():
    return MemoryProvider(a_record(f"*.legacy.{DOMAIN}", OTHER_ADDRESS))


@pytest.mark.parametrize("label", ["b", "a.b", "*.b"])
@pytest.mark.parametrize(
    "settings",
    [{}, {"overrides": True}, {"namespace": "default"}, {"namespace": "default", "wants_records": False}],
    ids=["tenant", "annotated-tenant", "trusted", "certificate"],
)
async def test_a_third_party_wildcard_is_not_hidden(legacy, label, settings):
    legacy.writes_left = 0
    targets = [ADDRESS] if settings.get("wants_records", True) else []
    outcome = await publish(legacy, *targets, host=f"{label}.legacy.{DOMAIN}", **settings)
    assert (outcome.state, outcome.certifiable) == ("Conflict", False)
    assert f"hide that wildcard from b.legacy.{DOMAIN} and" in outcome.message


async def test_a_host_without_an_address_gets_no_challenge_below_a_wildcard(legacy):
    assert not (await publish(legacy, host=f"b.legacy.{DOMAIN}")).certifiable


async def test_a_wildcard_that_leads_here_is_enough(legacy):
    legacy.writes_left = 0
    outcome = await publish(legacy, OTHER_ADDRESS, host=f"b.legacy.{DOMAIN}")
    assert (outcome.state, outcome.certifiable) == ("Unmanaged", False)


async def test_another_clusters_wildcard_is_not_hidden(provider):
    await publish(provider, OTHER_ADDRESS, host=f"*.{DOMAIN}", owner="two")
    assert (await publish(provider, ADDRESS)).state == "Conflict"


async def test_the_clusters_own_wildcard_is_no_conflict(provider):
    await publish(provider, OTHER_ADDRESS, host=f"*.{DOMAIN}")
    assert (await publish(provider, ADDRESS)).state == "Published"


@pytest.mark.parametrize(
    ("existing", "label"),
    [("b", "a.b"), ("b", "*.b"), ("b", "b"), ("*.b", "b")],
)
async def test_a_wildcard_does_not_reach_past_a_name_that_exists(legacy, existing, label):
    legacy.records.add(Record(f"{existing}.legacy.{DOMAIN}", "TXT", "exists"))
    assert (await publish(legacy, ADDRESS, host=f"{label}.legacy.{DOMAIN}")).state == "Published"


async def test_a_wildcard_that_comes_later_does_not_unpublish_a_host(provider):
    await publish(provider, ADDRESS)
    provider.records.add(a_record(f"*.{DOMAIN}", OTHER_ADDRESS))
    assert (await publish(provider, ADDRESS)).state == "Published"


async def test_a_host_keeps_its_address_if_the_server_drops_its_cname(provider, monkeypatch):
    await publish(provider, ADDRESS)
    change = provider.change_records
    monkeypatch.setattr(
        provider, "change_records", lambda remove, add: change(remove, [one for one in add if one.type != "CNAME"])
    )
    with pytest.raises(ProviderError, match="does not list it"):
        await publish(provider, "lb.example.net")
    assert provider.addresses() == {f"{HOST} A {ADDRESS}"}
    await publisher(provider).remove(HOST)
    assert provider.records == set()


def test_a_tls_entry_alone_requests_no_records():
    claims = claims_of_ingress(ingress("web", secured=[HOST]))
    assert desired_for(HOST, claims, zone(ingressAddresses=[ADDRESS])) == Desired("default", frozenset(), False, True)


async def test_a_services_host_is_not_certifiable(provider):
    assert not (await publish(provider, ADDRESS, is_ingress=False)).certifiable


@pytest.mark.parametrize(
    ("host", "target", "expected"),
    [
        (DOMAIN, "lb.example.net", "apex of a zone cannot be a CNAME"),
        (HOST, HOST, "its own name"),
        (f"mail.{DOMAIN}", "lb.example.net", "cannot exist beside its records TXT hello"),
        (HOST, ".".join(["x" * 60] * 4), "too long for a marker"),
    ],
)
async def test_an_impossible_cname_is_a_conflict(host, target, expected):
    provider = MemoryProvider(Record(f"mail.{DOMAIN}", "TXT", "hello"))
    provider.writes_left = 0
    assert expected in (await publish(provider, target, host=host)).message


async def test_a_list_that_breaks_off_removes_nothing(provider, monkeypatch):
    await publish(provider, ADDRESS)
    before = set(provider.records)

    def first_page(_name):
        yield from ()
        raise OSError("the second page failed")

    monkeypatch.setattr(provider, "list_records", first_page)
    with pytest.raises(ProviderError, match="second page"):
        await publisher(provider).remove(HOST)
    assert provider.records == before


async def test_a_provider_that_lists_other_names_does_not_block_a_host(monkeypatch):
    provider = MemoryProvider(a_record(f"www.{HOST}", OTHER_ADDRESS))
    monkeypatch.setattr(provider, "list_records", lambda _name: provider.records)
    assert (await publish(provider, ADDRESS)).state == "Published"


async def test_an_addition_that_the_provider_drops_is_an_error(provider, monkeypatch):
    monkeypatch.setattr(provider, "change_records", lambda _remove, _add: None)
    with pytest.raises(ProviderError, match="does not list it"):
        await publish(provider, ADDRESS)


async def test_a_removal_that_the_provider_drops_is_an_error(provider, monkeypatch):
    await publish(provider, ADDRESS)
    monkeypatch.setattr(provider, "change_records", lambda _remove, _add: None)
    with pytest.raises(ProviderError, match="still lists"):
        await publisher(provider).remove(HOST)


async def test_a_provider_that_exits_has_only_failed(provider):
    provider.error = SystemExit(2)
    with pytest.raises(ProviderError, match="SystemExit"):
        await publish(provider, ADDRESS)


def test_credentials_are_hidden_also_in_a_url():
    assert redacted("a/b+c= at /?key=a%2Fb%2Bc%3D", ["a/b+c="]) == "[hidden] at /?key=[hidden]"

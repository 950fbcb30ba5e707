"""A provider is tried before it gets a real name."""

import pytest

from tests.support.dns_zones import ADDRESS, DOMAIN, a_record, ingress, zone
from windlass_dns import ProviderError, Record
from windlass_dns.names import ZONES

SHOP = f"shop.{DOMAIN}"


def error_of(world):
    return world.cluster.get(ZONES, DOMAIN)["status"].get("error", "")


def read_only(_provider, _remove, _add):
    raise ProviderError("403 Forbidden")


def replaces_sets(provider, remove, add):
    sets = {record[:2] for record in add}
    provider.records = {record for record in provider.records if record[:2] not in sets}.difference(remove).union(add)


def removes_sets(provider, remove, add):
    sets = {record[:2] for record in remove}
    provider.records = {record for record in provider.records if record[:2] not in sets}.union(add)


def drops_wildcards(provider, remove, add):
    provider.records = provider.records.difference(remove).union(one for one in add if "*" not in one.name)


def drops_ipv6(provider, remove, add):
    provider.records = provider.records.difference(remove).union(one for one in add if one.type != "AAAA")


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (read_only, "add a text: 403 Forbidden. Check that the credentials"),
        (replaces_sets, "add a text beside another"),
        (removes_sets, "remove one of several addresses"),
        (drops_wildcards, "add a wildcard"),
        (drops_ipv6, "add an AAAA record"),
    ],
)
def test_a_provider_that_fails_an_operation_gets_no_host(world, monkeypatch, change, expected):
    theirs = {Record(SHOP, "TXT", "theirs"), a_record(DOMAIN)}
    world.provider.records |= theirs
    monkeypatch.setattr(type(world.provider), "change_records", change)
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    assert f"the trial could not {expected}" in error_of(world)
    assert expected in world.events("DNSRecordFailed")
    assert world.provider.records == theirs
    world.cluster.delete(ZONES, DOMAIN)
    world.cluster.advance(5)
    assert world.cluster.list(ZONES) == []


def test_a_provider_that_expands_wildcards_is_rejected(world, monkeypatch):
    read = world.provider.list_records

    def expand(name):
        return read(name) or [one._replace(name=name) for one in read(f"*.{name.partition('.')[2]}")]

    monkeypatch.setattr(world.provider, "list_records", expand)
    world.apply(zone())
    assert "could not tell a wildcard from its hosts" in error_of(world)
    assert world.provider.records == set()


def test_credentials_for_a_part_of_the_zone_need_a_trial_domain(world, monkeypatch):
    change = world.provider.change_records

    def change_only_shop(remove, add):
        assert [*remove, *add][0].name.endswith(SHOP)
        change(remove, add)

    monkeypatch.setattr(world.provider, "change_records", change_only_shop)
    world.apply(zone(ingressAddresses=[ADDRESS]), ingress("web", SHOP))
    assert "set spec.trialDomain" in error_of(world)
    world.apply(zone(ingressAddresses=[ADDRESS], trialDomain=SHOP))
    assert (error_of(world), world.provider.addresses()) == ("", {f"{SHOP} A {ADDRESS}"})


def test_nothing_is_tried_below_a_delegation(world):
    world.provider.records.add(Record(SHOP, "NS", "ns.other.test"))
    world.apply(zone(trialDomain=SHOP))
    assert "is delegated to ns.other.test" in error_of(world)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_the_next_leader_removes_what_an_interrupted_trial_left(world, is_deleted):
    world.provider.writes_left = 4
    world.apply(zone())
    assert len(world.provider.records) == 4
    if is_deleted:
        world.cluster.delete(ZONES, DOMAIN)
        world.cluster.advance(3)
    world.change_leader()
    world.provider.writes_left = None
    world.cluster.advance(30)
    assert world.provider.records == set()
    assert world.cluster.list(ZONES) == [] if is_deleted else error_of(world) == ""


def test_the_trial_is_repeated_only_for_other_settings(world):
    world.apply(zone())
    world.provider.writes_left = 0
    world.change_leader()
    world.apply(zone(namespaces=["other"]))
    world.cluster.advance(30)
    assert error_of(world) == ""
    world.apply(zone(ttlSeconds=60))
    assert "the trial could not" in error_of(world)

"""Continue tokens, fences, names, delete options."""

from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.errors import BadRequestError
from windlass.plugin.interfaces.authn import UserInfo
from windlass.registry.fencing import parse_claim
from windlass.registry.generic.continuation import MAX_SNAPSHOTS, SNAPSHOT_SECONDS, Snapshots, Token, decode_token
from windlass.registry.generic.objectmeta import generate_name
from windlass.registry.options import DeleteOptions, RequestContext, delete_options
from windlass.testing.clock import FakeClock


@given(st.integers(-1, 2**63 - 1), st.text(max_size=300))
def test_tokens_round_trip(revision, start):
    """C082."""
    token = Token(revision, start)
    assert decode_token(token.encode()) == token


@given(st.text(max_size=300) | st.binary(max_size=300).map(lambda raw: raw.hex()))
def test_any_other_text_is_rejected(text):
    with pytest.raises(BadRequestError):
        decode_token(text)


def test_snapshots_are_bounded_in_number_and_time():
    clock = FakeClock()
    snapshots = Snapshots(clock)
    keys = [("core/pods/", "", "", "", number) for number in range(MAX_SNAPSHOTS + 1)]
    for key in keys:
        snapshots.keep(key, [])
    assert snapshots.find(keys[0]) is None
    assert snapshots.find(keys[-1]) is not None
    clock.move(SNAPSHOT_SECONDS)
    assert snapshots.find(keys[-1]) is None


def stored(revision, megabytes):
    return SimpleNamespace(revision=revision, encoded=range(megabytes << 20))


def test_snapshots_of_a_rewritten_object_are_bounded_in_bytes():
    snapshots = Snapshots(FakeClock())
    keys = [("core/pods/", "", "", "", revision) for revision in range(1, 101)]
    for key in keys:
        snapshots.keep(key, [stored(key[-1], 1)])
    assert [key for key in keys if snapshots.find(key)] == keys[-63:]


def test_objects_that_snapshots_share_do_not_count():
    snapshots = Snapshots(FakeClock())
    unchanged = stored(1, 500)
    keys = [("core/pods/", "", "", "", revision) for revision in range(1, 11)]
    for key in keys:
        snapshots.keep(key, [unchanged, stored(key[-1], 1)])
    assert all(map(snapshots.find, keys))


def test_claims():
    assert parse_claim("ns/lease/holder/with/slashes/7") == (
        "coordination.k8s.io/leases/ns/lease",
        "holder/with/slashes",
        7,
    )


@pytest.mark.parametrize(
    "header", ["", "a", "a/b", "a/b/c", "a/b/c/x", "/b/c/1", "a//c/1", "a/b//1", "a/b/c/-1", "a/b/c/٣"]
)
def test_bad_claims(header):
    with pytest.raises(BadRequestError):
        parse_claim(header)


def test_generated_names_fit_a_label():
    name = generate_name("x" * 100)
    assert len(name) == 63
    assert not set(name[-5:]) & set("aeiou01")


@pytest.mark.parametrize(
    ("raw", "options"),
    [
        ({}, DeleteOptions()),
        ({"gracePeriodSeconds": 0}, DeleteOptions(0)),
        ({"propagationPolicy": "Foreground"}, DeleteOptions(None, "Foreground")),
        ({"orphanDependents": True}, DeleteOptions(None, "Orphan")),
        ({"orphanDependents": False}, DeleteOptions(None, "Background")),
        ({"preconditions": {"uid": "u", "resourceVersion": "3"}}, DeleteOptions(None, "", "u", "3")),
    ],
)
def test_delete_options(raw, options):
    assert delete_options(raw, RequestContext(UserInfo("admin"))) == options


@pytest.mark.parametrize(
    "raw",
    [
        [],
        "x",
        {"gracePeriodSeconds": True},
        {"gracePeriodSeconds": 2**70},
        {"propagationPolicy": []},
        {"preconditions": []},
        {"preconditions": {"uid": 3}},
        {"preconditions": {"resourceVersion": 3}},
    ],
)
def test_bad_delete_options(raw):
    with pytest.raises(BadRequestError):
        delete_options(raw, RequestContext(UserInfo("admin")))

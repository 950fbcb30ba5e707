"""Managed fields at the end of stored objects: taken off without being parsed, whatever else the object says."""

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.apimachinery.apply import envelope
from windlass.apimachinery.apply.managers import Writer

ENTRY = Writer("kubectl", "Update", "v1", "status").entry({"f:data": {'k:{"a":"b"}': {}}}, "2026-01-01T00:00:00Z")
MANAGED = orjson.dumps([ENTRY])
PLANTED = ',"managedFields":[{"manager":'
VALUES = st.recursive(
    st.sampled_from([PLANTED, "}}", 1, None]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(["metadata", "managedFields", "manager", "x"]), inner, max_size=3),
    max_leaves=8,
)  # fmt: skip


@given(
    st.dictionaries(st.sampled_from(["spec", "data"]), VALUES),
    st.dictionaries(st.sampled_from(["name", "x"]), VALUES),
    st.booleans(),
)
def test_parse_undoes_join(rest, metadata, has_managed):
    metadata = {"name": "n", **metadata}
    obj = {**rest, "metadata": metadata}
    managed = MANAGED if has_managed else b""
    assert envelope.parse(envelope.join(orjson.dumps(obj), managed)) == (obj, managed)


@given(st.dictionaries(st.sampled_from(["spec", "data"]), VALUES))
def test_objects_that_were_stored_otherwise_are_read_all_the_same(rest):
    stored = orjson.dumps({"metadata": {"managedFields": [ENTRY], "name": "n"}, **rest})
    obj, managed = envelope.parse(stored)
    assert obj == {"metadata": {"name": "n"}, **rest}
    assert orjson.loads(managed) == [ENTRY]


@pytest.mark.parametrize("value", [b"null", b"[]", b'{"metadata":1}', b'"text"', b"{}"])
def test_values_that_are_not_objects(value):
    assert envelope.parse(value) == (orjson.loads(value), b"")


def test_invalid_json():
    with pytest.raises(ValueError, match="unexpected"):
        envelope.parse(b"{,}")


def test_equal_entries_share_their_fields_and_have_their_own_times():
    later = {**ENTRY, "time": "2026-02-02T00:00:00Z"}
    one, other = envelope.entries_of(MANAGED)[0], envelope.entries_of(orjson.dumps([later]))[0]
    assert (one, other) == (ENTRY, later)
    assert one["fieldsV1"] is other["fieldsV1"]


@pytest.mark.parametrize("time", [None, "2026-01-01T00:00:00.123456Z", ""])
def test_other_times(time):
    entry = (
        {**ENTRY, "time": time} if time is not None else {key: value for key, value in ENTRY.items() if key != "time"}
    )
    assert envelope.entries_of(orjson.dumps([entry, ENTRY])) == [entry, ENTRY]


def test_metadata_goes_last():
    obj = {"metadata": {"name": "n"}, "spec": {}}
    assert list(envelope.last(obj)) == ["spec", "metadata"]
    assert orjson.loads(envelope.Envelope(obj, b"").encode()) == obj
    assert orjson.loads(envelope.Envelope(obj, MANAGED).encode())["metadata"]["managedFields"] == [ENTRY]


PARTS = st.recursive(
    st.sampled_from([',"status":{', "}", 1]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(["status", 'x,"status', "x"]), inner),
    max_leaves=6,
)


@given(st.permutations(["kind", "spec", "status", "metadata"]), st.lists(PARTS, min_size=4, max_size=4))
def test_sharing_changes_nothing_of_what_is_parsed(order, parts):
    obj = dict(zip(order, parts, strict=True))
    obj["metadata"] = {"name": "n", "status": obj["metadata"], "managedFields": [ENTRY]}
    encoded, parser = orjson.dumps(obj), envelope.SharingParser()
    for _ in range(2):
        parsed = parser.parse(encoded)
        assert parsed == envelope.parse(encoded)
        parsed[0]["metadata"].clear()


def test_objects_of_one_template_share_their_spec_alone():
    parser = envelope.SharingParser()
    objects = [{"spec": {"a": 1}, "status": {}, "metadata": {"name": name}} for name in "ab"]
    one, other = (parser.parse(envelope.Envelope(obj, MANAGED).encode())[0] for obj in objects)
    assert [one, other] == objects
    assert [one[key] is other[key] for key in one] == [True, False, False]


@pytest.mark.parametrize("head", [
    {"spec": {"a": 1, "nodeName": "n-1"}},
    {"spec": {"nodeName": "n-1"}},
    {"spec": {"a": 1, "nodeName": "n-1", "b": "c"}},
    {"spec": {"a": 1, "nodeName": 'n"1'}},
    {"spec": {"a": {"b": 1, "nodeName": "n-1"}}},
    {"spec": {"a": {"b": 1, "nodeName": "n-1"}, "status": {}}},
    {"spec": {"a": 1}, "other": {"b": 1, "nodeName": "n-1"}},
    {"spec": {"a": 1}, "nodeName": "n-1"},
])  # fmt: skip
def test_the_name_of_a_node_stays_where_it_stood(head):
    encoded = orjson.dumps({**head, "status": {}, "metadata": {"name": "p"}})
    assert orjson.dumps(envelope.SharingParser().parse(encoded)[0]) == encoded


def test_pods_on_different_nodes_share_the_rest_of_their_spec():
    parser = envelope.SharingParser()
    pods = [{"spec": {"containers": [{}], "nodeName": node}, "status": {}, "metadata": {"name": "p"}} for node in "ab"]
    one, other = (parser.parse(orjson.dumps(pod))[0] for pod in pods)
    assert [one, other] == pods
    assert one["spec"]["containers"] is other["spec"]["containers"]

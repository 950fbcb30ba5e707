"""Nodes for claims that no pod decides on."""

from hypothesis import given
from hypothesis import strategies as st

from windlass_controllers.persistentvolume.placement import choose_node, source_of_content

NAMES = [f"n{number}" for number in range(6)]


def node(name, ready="True", zone="a"):
    status = {"conditions": [{"type": "Ready", "status": ready}]}
    return {"metadata": {"name": name, "labels": {"zone": zone}}, "status": status}


def claim(uid="u"):
    return {"metadata": {"name": "data", "namespace": "ns", "uid": uid}, "spec": {}}


@given(st.text(max_size=8), st.sets(st.sampled_from(NAMES), min_size=1), st.randoms())
def test_a_claim_keeps_its_node_whatever_the_order(uid, names, random):
    nodes = [node(name) for name in names]
    chosen = choose_node(claim(uid), {}, nodes)
    assert chosen in names
    random.shuffle(nodes)
    assert choose_node(claim(uid), {}, nodes) == chosen
    others = [one for one in nodes if one["metadata"]["name"] in (chosen, min(names))]
    assert choose_node(claim(uid), {}, others) == chosen


def test_claims_are_spread():
    assert {choose_node(claim(f"u{number}"), {}, map(node, NAMES)) for number in range(100)} == set(NAMES)


def test_ready_nodes_first_and_only_where_the_class_allows():
    terms = [{"matchLabelExpressions": [{"key": "zone", "values": ["b"]}]}]
    nodes = [node("a"), node("b", "Unknown", "b"), node("c", zone="b")]
    assert {choose_node(claim(str(n)), {"allowedTopologies": terms}, nodes) for n in range(20)} == {"c"}
    assert choose_node(claim(), {"allowedTopologies": terms}, nodes[:2]) == "b"
    assert choose_node(claim(), {"allowedTopologies": terms}, nodes[:1]) == ""


def test_data_source_of_a_claim():
    wanted = {**claim(), "spec": {"dataSourceRef": {"kind": "PersistentVolumeClaim", "name": "other"}}}
    assert source_of_content(wanted) == ("PersistentVolumeClaim", "ns/other")
    assert source_of_content(claim()) == ("", "")

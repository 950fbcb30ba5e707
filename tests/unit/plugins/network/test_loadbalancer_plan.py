"""Which address a Service gets, and who announces it."""

import pytest

from windlass.plugin.interfaces.proxy import ANNOUNCED_BY
from windlass_network.loadbalancer.plan import (
    EXCLUDED,
    AllocationError,
    candidates,
    choose_addresses,
    elect,
    elect_standbys,
    elect_together,
    is_ours,
    parse_pool,
)
from windlass_network.loadbalancer.sharing import ignored_annotations, sharing_conflict
from windlass_network.services.neighbours import gratuitous_arp, unsolicited_advertisement

POOLS = [parse_pool("192.0.2.8/30"), parse_pool("192.0.2.20-192.0.2.21"), parse_pool("2001:db8::10/124")]


def choose(service, pools, taken):
    return choose_addresses(service, pools, lambda ip: "by another" if ip in taken else "")


def service(*ips, **spec):
    ingress = [{"ip": ip} for ip in ips]
    return {
        "metadata": {"name": "web", "namespace": "default", "uid": "u"}, "spec": {"type": "LoadBalancer", **spec},
        "status": {"loadBalancer": {"ingress": ingress}},
    }  # fmt: skip


def node(name, ready="True", **labels):
    conditions = [{"type": "Ready", "status": ready}]
    return {"metadata": {"name": name, "labels": labels}, "status": {"conditions": conditions}}


@pytest.mark.parametrize(
    "text",
    [
        "10.0.0.0/33",
        "10.0.0.1/24",
        "10.0.0.5-10.0.0.1",
        "10.0.0.1-::5",
        "x",
        "127.0.0.0/8",
        "fe80::/64",
        "224.0.0.1-224.0.0.2",
    ],
)
def test_bad_pools(text):
    with pytest.raises(ValueError, match=r".+"):
        parse_pool(text)


def test_addresses_are_allocated_in_order_and_kept():
    assert choose(service(), POOLS, ()) == ["192.0.2.8"]
    assert choose(service(), POOLS, {f"192.0.2.{n}" for n in (8, 9, 10, 11)}) == ["192.0.2.20"]
    assert choose(service("192.0.2.10"), POOLS, {"192.0.2.8"}) == ["192.0.2.10"]
    assert choose(service("203.0.113.1"), POOLS, ()) == ["192.0.2.8"], "its pool has gone"
    assert choose(service(ipFamilies=["IPv4", "IPv6"]), POOLS, ()) == ["192.0.2.8", "2001:db8::10"]


def test_an_address_may_be_requested():
    assert choose(service("192.0.2.8", loadBalancerIP="192.0.2.21"), POOLS, ()) == ["192.0.2.21"]
    for taken, words in (((), "is not in any address pool"), ({"192.0.2.9"}, "is already in use")):
        requested = "192.0.2.9" if taken else "192.0.2.99"
        with pytest.raises(AllocationError, match=words):
            choose(service(loadBalancerIP=requested), POOLS, taken)


def test_an_unavailable_address_is_rejected():
    with pytest.raises(AllocationError, match="no address pool is configured"):
        choose(service(), [], ())
    with pytest.raises(AllocationError, match="the address pools have no free address"):
        choose(service(), POOLS[1:2], {"192.0.2.20", "192.0.2.21"})


def test_which_services_the_controller_serves():
    assert is_ours(service(), "mine")
    assert is_ours(service(loadBalancerClass="mine"), "mine")
    assert not is_ours(service(loadBalancerClass="theirs"), "mine")
    assert not is_ours(service(type="NodePort"), "mine")


def test_which_nodes_may_announce():
    nodes = [node("a"), node("b"), node("c", "Unknown"), node("d", **{EXCLUDED: ""})]
    ends = [{"nodeName": "b"}, {"nodeName": "c"}, {"nodeName": "a", "conditions": {"ready": False}}]
    assert candidates(service(), nodes, [{"endpoints": ends}]) == ["a", "b"]
    assert candidates(service(externalTrafficPolicy="Local"), nodes, [{"endpoints": ends}]) == ["b"]


def test_an_address_stays_on_its_node_while_that_is_eligible():
    chosen = elect(service(), ["a", "b", "c"])
    there = service()
    for name in ("a", "b", "c"):
        there["metadata"]["annotations"] = {ANNOUNCED_BY: name}
        assert elect(there, ["a", "b", "c"]) == name
    assert elect(service(), [chosen]) == chosen
    assert elect(there, []) == ""
    uids = [{**service(), "metadata": {"uid": str(n)}} for n in range(60)]
    assert {elect(one, ["a", "b", "c"]) for one in uids} == {"a", "b", "c"}, "the work is spread"


def test_the_first_standby_is_the_successor_so_that_an_address_moves_once():
    for uid in range(20):
        sharer = {**service(), "metadata": {"name": "web", "uid": str(uid)}}
        first, second = elect_standbys([(sharer, list("abcde"))], "a")
        assert first == elect(sharer, list("bcde"))
        assert second not in {"a", first}


def test_gratuitous_arp_and_neighbour_advertisements():
    mac, ip = bytes.fromhex("020000000001"), bytes([192, 0, 2, 8])
    assert gratuitous_arp(mac, ip).hex() == "0001080006040001" + mac.hex() + ip.hex() + "00" * 6 + ip.hex()
    told = unsolicited_advertisement(mac, bytes(16))
    assert (told[0], told[4], len(told), told[-8:]) == (136, 0x20, 32, b"\x02\x01" + mac)


@pytest.mark.parametrize(
    ("requested", "words"), [("2001:DB8:0::10", "is already in use"), ("2001:db8::10%x", "is not in any address pool")]
)
def test_another_spelling_does_not_get_a_taken_address(requested, words):
    with pytest.raises(AllocationError, match=words):
        choose(service(loadBalancerIP=requested, ipFamilies=["IPv6"]), POOLS, {"2001:db8::10"})


def annotated(annotations, namespace="default", **spec):
    made = service(**spec)
    made["metadata"] |= {"namespace": namespace, "annotations": annotations}
    return made


@pytest.mark.parametrize("prefix", ["metallb.io", "metallb.universe.tf"])
def test_metallbs_annotation_requests_addresses(prefix):
    both = annotated({f"{prefix}/loadBalancerIPs": "2001:DB8::12, 192.0.2.21"}, ipFamilies=["IPv4", "IPv6"])
    assert choose(both, POOLS, ()) == ["192.0.2.21", "2001:db8::12"]


@pytest.mark.parametrize(
    ("text", "spec", "words"),
    [
        ("nonsense", {}, "metallb.io/loadBalancerIPs nonsense is not in any address pool"),
        ("2001:db8::12", {}, "is not of a family in spec.ipFamilies"),
        ("192.0.2.8,192.0.2.9", {}, "one address per IP family"),
        ("192.0.2.8", {"loadBalancerIP": "192.0.2.9"}, "one address per IP family"),
    ],
)
def test_a_request_that_cannot_be_met(text, spec, words):
    with pytest.raises(AllocationError, match=words):
        choose(annotated({"metallb.io/loadBalancerIPs": text}, **spec), POOLS, ())


KEY, ADDRESS = {"metallb.io/allow-shared-ip": "dns"}, {"metallb.io/loadBalancerIPs": "192.0.2.8"}
LOCAL = {"externalTrafficPolicy": "Local"}


@pytest.mark.parametrize(
    ("holder", "joining", "words"),
    [
        (KEY, annotated({"metallb.universe.tf/allow-shared-ip": "dns"}, "other"), ""),
        (ADDRESS, annotated({}, loadBalancerIP="192.0.2.8"), ""),
        (ADDRESS, annotated(ADDRESS, "other"), "allow-shared-ip"),
        ({}, annotated(ADDRESS), "allow-shared-ip"),
        (KEY | ADDRESS, annotated({"metallb.io/allow-shared-ip": "web"} | ADDRESS), "allow-shared-ip"),
        (KEY, annotated(KEY, ports=[{"port": 53, "protocol": "UDP"}]), ""),
        (KEY, annotated(KEY, ports=[{"port": 53, "protocol": "TCP"}]), "port 53/TCP"),
        (KEY, annotated(KEY, selector={"app": "dns"}, **LOCAL), ""),
        (KEY, annotated(KEY, selector={"app": "web"}, **LOCAL), "same selector"),
    ],
)
def test_which_services_may_share_an_address(holder, joining, words):
    reason = sharing_conflict("192.0.2.8", joining, annotated(holder, ports=[{"port": 53}], selector={"app": "dns"}))
    assert words in reason
    assert bool(reason) == bool(words)


def test_services_that_share_an_address_get_a_node_that_suits_all():
    announced, joining = annotated({ANNOUNCED_BY: "b"}), annotated({})
    assert elect_together([(joining, ["a", "b", "c"]), (announced, ["a", "b", "c"])]) == "b"
    assert elect_together([(joining, ["c"]), (announced, ["a", "b", "c"])]) == "c"
    assert elect_together([(joining, []), (announced, ["a", "b", "c"])]) == "b"


@pytest.mark.parametrize(
    ("has_pools", "ignored"), [(True, ["address-pool", "typo"]), (False, ["loadBalancerIPs", "address-pool", "typo"])]
)
def test_annotations_without_effect_cause_warnings(has_pools, ignored):
    annotations = (
        KEY | ADDRESS | {"metallb.universe.tf/address-pool": "lan", "metallb.io/typo": "", "example.com/a": ""}
    )
    warnings = ignored_annotations(annotated(annotations), has_pools=has_pools)
    assert [text.split()[0].partition("/")[2] for text in warnings] == ignored

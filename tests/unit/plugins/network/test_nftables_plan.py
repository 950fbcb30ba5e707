"""What Services mean as frontends and as elements, and that the table always is what a fresh one would be."""

import random
from dataclasses import replace

import pytest
from pyroute2.netlink.nfnetlink.nfctsocket import IPS_DST_NAT

from windlass.plugin.interfaces.proxy import NodeProxyConfig, ProxyProblem, ServiceState
from windlass.testing.conformance.proxy import (
    NODE,
    ONE,
    POD_CIDR,
    SERVICE_CIDR,
    TWO,
    WEB,
    endpoint,
    endpoint_slice,
    pod_ports,
    service,
    state,
)
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.host_routes import HostRoutes
from windlass_network.nftables.flows import Flow, UdpFrontends, removed_routes
from windlass_network.nftables.ruleset import first_picks, picks_for, render, rules_of, skeleton
from windlass_network.nftables.state import TableState
from windlass_network.services.frontends import DROP, REFUSE, Endpoint, Frontend, plan_frontends
from windlass_network.services.martians import is_within, martian

CONFIG = NodeProxyConfig(NODE, ["192.0.2.1"], [POD_CIDR], [SERVICE_CIDR])


def frontends(whole):
    found, problems = plan_frontends(whole, CONFIG)
    assert not problems
    return found


def rendered(whole):
    return render(frontends(whole))


@pytest.mark.parametrize("spec", [{"type": "ExternalName"}, {"clusterIP": "None"}, {"clusterIP": ""}])
def test_a_service_without_an_address_has_no_frontend(spec):
    assert frontends(ServiceState(service(**spec))) == []


def hinted(address, node, zone, **more):
    return endpoint(address, node, **more) | {"hints": {"forNodes": [{"name": node}], "forZones": [{"name": zone}]}}


THREE = "10.201.7.4"
NEAR, FAR = hinted(TWO, "node-2", "a"), hinted(THREE, "node-3", "b")


@pytest.mark.parametrize(
    ("endpoints", "zone", "used"),
    [
        ([hinted(ONE, NODE, "a"), NEAR, FAR], "a", [ONE]),
        ([hinted(ONE, NODE, "a", ready=False, terminating=True), NEAR, FAR], "a", [TWO]),
        ([NEAR, FAR], "c", [TWO, THREE]),
        ([NEAR, FAR], "", [TWO, THREE]),
        ([endpoint(ONE), NEAR, FAR], "a", [ONE, TWO, THREE]),
        ([endpoint(ONE, ready=False), NEAR, FAR], "b", [THREE]),
        ([endpoint(ONE, ready=False, terminating=True)], "a", [ONE]),
    ],
)
def test_hints_prefer_the_node_then_the_zone_then_any_endpoint(endpoints, zone, used):
    (frontend,) = frontends(replace(state(*endpoints), zone=zone))
    assert [one.address for one in frontend.endpoints] == used


def test_a_local_traffic_policy_ignores_hints():
    lent = endpoint(ONE) | {"hints": {"forZones": [{"name": "b"}]}}
    whole = state(lent, NEAR, externalIPs=["203.0.113.1"], externalTrafficPolicy="Local")
    inside, outside = frontends(replace(whole, zone="a"))
    assert (inside.endpoints, outside.endpoints) == ((Endpoint(TWO, 8080),), (Endpoint(ONE, 8080),))


def test_named_ports_take_the_slices_of_their_name():
    ports = [{"name": "a", "port": 80}, {"name": "b", "port": 81, "protocol": "UDP"}]
    slices = [
        endpoint_slice(endpoint(ONE), name="a", port=8080),
        endpoint_slice(endpoint(TWO), name="b", port=53, protocol="UDP"),
        endpoint_slice(endpoint(TWO), name="b", port=54),
    ]
    tcp, udp = frontends(ServiceState(service(ports=ports), slices))
    assert (tcp.protocol, tcp.endpoints) == ("tcp", (Endpoint(ONE, 8080),))
    assert (udp.protocol, udp.endpoints) == ("udp", (Endpoint(TWO, 53),))


def test_nodes_and_the_api_keep_their_addresses():
    """The Service itself is served, and its owner is told."""
    config = replace(CONFIG, foreign_ips={"192.0.2.9"})
    whole = state(endpoint(ONE), externalIPs=["192.0.2.9", "192.0.2.1", "203.0.113.1"])
    found, problems = plan_frontends(whole, config)
    assert [one.address for one in found] == ["10.96.0.20", "203.0.113.1"]
    assert [problem.reason for problem in problems] == ["InvalidExternalIP"] * 2


def test_one_endpoint_in_two_slices_counts_once():
    whole = ServiceState(service(), [endpoint_slice(endpoint(ONE)), endpoint_slice(endpoint(ONE))])
    assert frontends(whole)[0].endpoints == (Endpoint(ONE, 8080),)


@pytest.mark.parametrize(("ends", "without"), [([], REFUSE), ([endpoint(ONE, "node-2")], DROP)])
def test_a_local_policy_without_local_endpoints(ends, without):
    """Endpoints elsewhere: dropped, so that a balancer goes elsewhere; none at all: refused."""
    whole = state(*ends, type="NodePort", externalTrafficPolicy="Local", ports=[{"port": 80, "nodePort": 30080}])
    cluster, node = frontends(whole)
    assert bool(cluster.endpoints) == bool(ends)
    assert (node.endpoints, node.no_endpoints_action) == ((), without)


def test_both_families_have_their_own():
    six = {"addressType": "IPv6", "endpoints": [endpoint("fd00::2")], "ports": [{"port": 8080}]}
    whole = ServiceState(service(clusterIPs=["10.96.0.20", "fd00:96::20"]), [endpoint_slice(endpoint(ONE)), six])
    assert [(one.family, one.endpoints[0].address) for one in frontends(whole)] == [(4, ONE), (6, "fd00::2")]


def test_a_changed_endpoint_is_a_few_elements_whatever_the_number_of_services():
    table = TableState(first_picks())
    table.change({("default", f"s{n}"): rendered(ServiceState(service(f"s{n}", f"10.96.{n // 250}.{n % 250}"),
                                                              [endpoint_slice(endpoint(ONE))]))
                  for n in range(1000)})  # fmt: skip
    lines, _ = table.change(
        {("default", "s7"): rendered(ServiceState(service("s7", "10.96.0.7"), [endpoint_slice(endpoint(TWO))]))}
    )
    assert sum(line.count(" . ") for line in lines) < 30
    assert table.change({}) == ([], [])


class Kernel:
    """What nft would have after these commands: elements only."""

    def __init__(self):
        self.elements = {}

    def run(self, lines):
        for line in lines:
            verb, _, rest = line.partition(" element inet windlass ")
            if not rest:
                continue
            name, _, listed = rest.partition(" { ")
            for text in listed.removesuffix(" }").split(", "):
                key, _, value = text.partition(" : ")
                if verb == "delete":
                    del self.elements[name, key]
                else:
                    assert (name, key) not in self.elements, f"{text} is there already"
                    self.elements[name, key] = value


def _random_state(dice, name, number):
    ends = [endpoint(ip) for ip in (ONE, TWO) if dice.random() < 0.6]
    spec = {"sessionAffinity": dice.choice(["None", "ClientIP"])}
    if dice.random() < 0.5:
        spec["externalIPs"] = [dice.choice(["203.0.113.1", "203.0.113.2"])]
    return ServiceState(service(name, f"10.96.0.{number}", **spec), [endpoint_slice(*ends)])


@pytest.mark.parametrize("seed", range(40))
def test_any_changes_lead_to_what_a_fresh_table_has(seed):
    """Also where Services claim each other's places: no element twice, none forgotten, none deleted that is not there."""
    dice = random.Random(seed)
    table, kernel, now = TableState(first_picks()), Kernel(), {}
    for _ in range(60):
        changes = {}
        for number in dice.sample(range(2, 8), dice.randint(1, 3)):
            key = "default", f"s{number}"
            changes[key] = None if dice.random() < 0.3 else rendered(_random_state(dice, key[1], number))
        lines, _ = table.change(changes)
        kernel.run(lines)
        for key, one in changes.items():
            now.pop(key, None)
            if one is not None:
                now[key] = one
    fresh, other = TableState(first_picks()), Kernel()
    other.run(fresh.change(now)[0])
    assert {e for e in kernel.elements if "203." not in e[1]} == {e for e in other.elements if "203." not in e[1]}
    claimed = {e[1] for e in kernel.elements if e[0] in ("services4", "unserved4")}
    assert claimed == {e[1] for e in other.elements if e[0] in ("services4", "unserved4")}


def test_a_freed_address_goes_to_the_oldest_claim():
    """As it would in a fresh table; a change of a Service does not make its claim a new one."""
    table, places = TableState(first_picks()), {}
    for number, name in enumerate(("first", "c", "b", "a")):
        places[name] = rendered(ServiceState(service(name, f"10.96.0.{number}", externalIPs=["203.0.113.1"]), []))
        table.change({("default", name): places[name]})
    _, (problem,) = table.change({("default", "c"): places["c"]})
    assert "belongs to" in problem.message
    table.change({("default", "first"): None})
    _, (problem,) = table.change({("default", "a"): places["a"]})
    assert problem.message.endswith("default/c")


def test_removed_endpoints_of_connections():
    def at(*ips):
        return frontends(state(*map(endpoint, ips)))

    assert removed_routes(at(ONE, TWO), at(TWO)) == removed_routes(at(ONE), []) == {("tcp", "10.96.0.20", 80, ONE)}
    assert removed_routes(at(ONE), at(ONE, TWO)) == set()


OURS, FOREIGN = (IPS_DST_NAT, SERVICE_CONNECTION_MARK), (IPS_DST_NAT, 0)


@pytest.mark.parametrize(
    ("target", "receiver", "translation", "is_stale"),
    [
        (("10.96.0.20", 53), ("10.96.0.20", 53), (), True),
        (("10.96.0.20", 53), (ONE, 5353), OURS, False),
        (("10.96.0.20", 53), (ONE, 5354), OURS, True),
        (("10.96.0.20", 53), (TWO, 53), OURS, True),
        (("10.96.0.21", 53), (ONE, 5353), OURS, True),
        (("192.0.2.1", 53), ("192.0.2.1", 53), (), True),
        (("192.0.2.1", 53), (TWO, 53), OURS, False),
        (("192.0.2.1", 53), ("172.17.0.2", 53), FOREIGN, False),
        (("192.0.2.1", 54), ("192.0.2.1", 54), (), False),
        (("198.51.100.1", 53), ("198.51.100.1", 53), (), False),
        (("127.0.0.1", 53), ("127.0.0.1", 53), (), False),
        (("10.201.7.1", 53), ("10.201.7.1", 53), (), False),
    ],
)
def test_a_udp_flow_is_stale_only_if_the_table_would_send_it_elsewhere(target, receiver, translation, is_stale):
    """Port 53 is a cluster IP's, and a host port everywhere but on the bridge. Other machines have that port too."""
    served = [
        Frontend(4, "10.96.0.20", "udp", 53, (Endpoint(ONE, 5353),)),
        Frontend(4, "", "udp", 53, (Endpoint(TWO, 53),), on_node=True, spared=("10.201.7.1",)),
        Frontend(4, "198.51.100.1", "udp", 53, (Endpoint(TWO, 53),), on_node=True),
    ]
    flow = Flow(17, Endpoint("192.0.2.2", 4000), Endpoint(*target), Endpoint(*receiver), *translation)
    assert UdpFrontends(served, {"127.0.0.1", "192.0.2.1", "10.201.7.1"}).is_stale(flow) == is_stale


def test_the_chains_for_a_large_service_grow_with_the_logarithm_of_its_size():
    large = rendered(state(*(endpoint(f"10.8.{number // 250}.{number % 250 + 1}") for number in range(4000))))
    assert large.picks == {("pick4", 4096)}
    assert picks_for([large]) - first_picks() == {("pick4", 2**power) for power in range(5, 14)}


def test_a_service_with_affinity_has_one_set_for_all_its_endpoints():
    """The kernel searches a list of the table's sets for each rule that names one."""
    ends = [endpoint(f"10.8.0.{number + 1}") for number in range(200)]
    lines, _ = TableState(first_picks()).change({WEB: rendered(state(*ends, sessionAffinity="ClientIP"))})
    assert sum(line.startswith("add set") for line in lines) == 1


def test_each_rejected_endpoint_is_compared_with_no_other(monkeypatch):
    compared = []
    monkeypatch.setattr(ProxyProblem, "__eq__", lambda one, other: compared.append(one) or one.message == other.message)
    ends = [endpoint(f"127.0.0.{number + 1}") for number in range(100)]
    _, problems = plan_frontends(state(*ends, *ends), CONFIG)
    assert len(compared) <= len(problems) == 100


def test_the_skeletons_rules_are_counted():
    counted = rules_of(skeleton(CONFIG, HostRoutes(), sees_bridged=False))
    assert counted["refuse"] == 2
    assert counted["postrouting"] == 5
    assert counted["refuse-forward"] == 6
    assert WEB == ("default", "web")


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("10.1.2.3", ""), ("fd00::1", ""), ("127.9.9.9", "loopback"), ("::1", "loopback"), ("169.254.1.1", "link-local"),
        ("fe80::1", "link-local"), ("239.1.1.1", "multicast"), ("ff02::1", "multicast"), ("0.0.0.0", "unspecified"),
        ("255.255.255.255", "unspecified"), ("::", "unspecified"), ("::ffff:127.0.0.1", "IPv4-mapped"), ("web", "not an IP address"),
    ],
)  # fmt: skip
def test_martians(text, why):
    assert why in martian(text)
    assert bool(martian(text)) == bool(why)


def test_networks():
    assert is_within("10.96.3.4", ["10.96.0.0/12", "fd00::/64"])
    assert not is_within("10.112.0.0", ["10.96.0.0/12", "fd00::/64"])
    assert is_within("fd00::5", ["10.96.0.0/12", "fd00::/64"])


@pytest.mark.parametrize("text", ["", "fd00::%x }; flush ruleset #/64"])
def test_an_invalid_source_range_closes_only_the_balancer_address(text):
    """Former releases have stored such."""
    whole = state(endpoint(ONE), type="LoadBalancer", loadBalancerSourceRanges=[text])
    whole.service["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
    found, problems = plan_frontends(whole, CONFIG)
    assert list(render(found).places) == ["4 tcp . 10.96.0.20 . 80"]
    assert [problem.reason for problem in problems] == ["InvalidSourceRange"]


def test_a_node_keeps_its_address_in_any_spelling():
    whole = state(clusterIPs=["FD00:96::20"], externalIPs=["2001:DB8:0::9"])
    found, _ = plan_frontends(whole, replace(CONFIG, foreign_ips={"2001:db8::9"}))
    assert [one.address for one in found] == ["fd00:96::20"]


def test_no_affinity_chain_is_expected_for_a_rejected_address():
    """Else every check finds the table changed, and makes it anew."""
    table = TableState(first_picks())
    table.change(
        {("default", "first"): rendered(ServiceState(service("first", "10.96.0.2", externalIPs=["203.0.113.1"])))}
    )
    lines, _ = table.change(
        {WEB: rendered(state(endpoint(ONE), sessionAffinity="ClientIP", externalIPs=["203.0.113.1"]))}
    )
    assert set(table.expected_rules()) == {line.split()[4] for line in lines if line.startswith("add chain")}


def test_a_host_port_claims_no_address_of_a_service():
    found, problems = plan_frontends(pod_ports(ONE, hostIP="10.96.0.20", hostPort=80), CONFIG)
    assert (found, [problem.reason for problem in problems]) == ([], ["InvalidHostIP"])


@pytest.mark.parametrize("port", [0, -1, 70000])
def test_a_slice_with_an_invalid_port_has_no_endpoints(port):
    (frontend,) = frontends(ServiceState(service(), [endpoint_slice(endpoint(ONE), port=port)]))
    assert frontend.endpoints == ()


def test_an_address_without_a_source_range_of_its_family_is_closed():
    whole = state(endpoint(ONE), type="LoadBalancer", loadBalancerSourceRanges=["2001:db8::/32"])
    whole.service["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
    found, _ = plan_frontends(whole, CONFIG)
    sets = {name for name, _ in render(found).places["4 tcp . 203.0.113.6 . 80"]}
    assert "restricted4" in sets
    assert "sources4tcp" not in sets


def test_source_ranges_may_be_padded_or_in_the_annotation():
    def frontends(annotations, **spec):
        whole = state(endpoint(ONE), type="LoadBalancer", **spec)
        whole.service["metadata"]["annotations"] = annotations
        whole.service["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
        return plan_frontends(whole, CONFIG)

    restricted = frontends({}, loadBalancerSourceRanges=["10.0.0.0/8", "192.0.2.0/24"])
    assert restricted != frontends({})
    assert restricted == frontends({}, loadBalancerSourceRanges=[" 10.0.0.0/8", "192.0.2.0/24 "])
    assert restricted == frontends(
        {"service.beta.kubernetes.io/load-balancer-source-ranges": "10.0.0.0/8, 192.0.2.0/24"}
    )

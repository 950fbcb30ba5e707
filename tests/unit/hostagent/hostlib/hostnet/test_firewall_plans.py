"""Where the accept rules go in other programs' rulesets, and which nftables rulesets need the administrator."""

import re

import pytest

from windlass_hostlib.hostnet.firewall import nftables_advice, nftables_port_advice
from windlass_hostlib.hostnet.host_input import NEIGHBOUR_DISCOVERY
from windlass_hostlib.hostnet.iptables import accept_rules, parse_table, plan_accept, plan_removal
from windlass_hostlib.hostnet.traffic import ClusterTraffic, Port, Tunnel

RULE, JUMP = "-i wl0 -j ACCEPT", "-j WINDLASS-FWD-wl0"
OURS = f"-N WINDLASS-FWD-wl0\n-A WINDLASS-FWD-wl0 {RULE}\n"
UFW = """-P FORWARD DROP
-A FORWARD -j ufw-before-forward
-A FORWARD -j ufw-after-forward
-A ufw-before-forward -j ufw-not-local
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -j DROP
"""


def plan(listing):
    return plan_accept(parse_table(listing), "wl0", {"FORWARD": [RULE]})


@pytest.mark.parametrize(
    ("listing", "jump"),
    [
        ("-P FORWARD ACCEPT\n-A FORWARD -s 192.0.2.0/24 -j DROP", None),
        ("-P FORWARD DROP\n-A FORWARD -j DOCKER-USER\n-A DOCKER-USER -j RETURN", f"-A FORWARD {JUMP}"),
        ('-A FORWARD -i eth1 -j DROP\n-A FORWARD -m comment --comment "the rest" -j REJECT', f"-I FORWARD 2 {JUMP}"),
        ("-A FORWARD -j site\n-A site -i eth1 -j ACCEPT\n-A site -j DROP", f"-I FORWARD 1 {JUMP}"),
        ("-A FORWARD -j site\n-A site -i eth1 -j RETURN\n-A site -j DROP", None),
        (UFW, f"-I FORWARD 2 {JUMP}"),
    ],
)
def test_the_jump_goes_directly_before_the_default_drop(listing, jump):
    assert plan(listing) == ([":WINDLASS-FWD-wl0 - [0:0]", f"-A WINDLASS-FWD-wl0 {RULE}", jump] if jump else [])


def test_a_jump_moves_behind_the_rules_of_a_firewall_that_starts_later():
    assert plan(f"{OURS}-A FORWARD {JUMP}\n{UFW}") == [f"-D FORWARD {JUMP}", f"-I FORWARD 2 {JUMP}"]


def test_two_clusters_do_not_compete_for_the_last_place():
    assert plan(f"-P FORWARD DROP\n{OURS}-A FORWARD {JUMP}\n-A FORWARD -j WINDLASS-FWD-wl1") == []


@pytest.mark.parametrize(
    ("rules", "commands"),
    [
        ([JUMP, "-j DROP"], []),
        ([], [f"-A FORWARD {JUMP}"]),
        (["-j DROP", JUMP], [f"-D FORWARD {JUMP}", f"-I FORWARD 1 {JUMP}"]),
        ([JUMP, "-i eth1 -j DROP"], [f"-D FORWARD {JUMP}", f"-A FORWARD {JUMP}"]),
        ([JUMP, JUMP], [f"-D FORWARD {JUMP}", f"-D FORWARD {JUMP}", f"-A FORWARD {JUMP}"]),
    ],
)
def test_exactly_one_jump_remains(rules, commands):
    assert plan(OURS + "".join(f"-A FORWARD {rule}\n" for rule in rules)) == commands


@pytest.mark.parametrize("jumps", [0, 1, 2])
@pytest.mark.parametrize(("hook", "short"), [("INPUT", "IN"), ("FORWARD", "FWD"), ("OUTPUT", "OUT")])
def test_removal_deletes_every_jump_and_then_the_chain(hook, short, jumps):
    ours, theirs = f"WINDLASS-{short}-wl0", f"WINDLASS-{short}-wl01"
    listing = f"-N {ours}\n-N {theirs}\n-A {hook} -j {theirs}\n" + f"-A {hook} -j {ours}\n" * jumps
    assert plan_removal(parse_table(listing), "wl0") == [*[f"-D {hook} -j {ours}"] * jumps, f"-F {ours}", f"-X {ours}"]


SERVICES = "-m connmark --mark 0x2000/0x2000"
REPLIES = "-m conntrack --ctstate RELATED,ESTABLISHED,DNAT"
ESTABLISHED = "-m conntrack --ctstate RELATED,ESTABLISHED"
TUNNEL = Tunnel("vx0", 8472, "eth0", ["192.0.2.2", "2001:db8::2"])


def accepted(traffic, version=4):
    rules = accept_rules(traffic, version)
    return {hook: {rule.removesuffix(" -j ACCEPT") for rule in rules[hook]} for hook in rules}


def to_host(origin):
    return {f"{origin} {match}" for match in (ESTABLISHED, "-p tcp -m tcp --dport 53", "-p udp -m udp --dport 53")}


def test_a_single_node_accepts_only_its_bridge_and_services():
    assert accepted(ClusterTraffic("wl0")) == {
        "INPUT": {*to_host("-i wl0"), SERVICES},
        "OUTPUT": {"-o wl0", SERVICES},
        "FORWARD": {"-i wl0", f"-o wl0 {REPLIES}", SERVICES},
    }


def test_each_ip_version_gets_its_own_ports_and_machines():
    ports = [Port("tcp", 53, "10.0.0.1"), Port("udp", 53, "fd00::1")]
    traffic = ClusterTraffic("wg0", host_ports=ports, tunnel_machines=["192.0.2.2"])
    common = {SERVICES, f"-i wg0 {ESTABLISHED}"}
    assert accepted(traffic)["INPUT"] - common == {
        "-d 10.0.0.1/32 -i wg0 -p tcp -m tcp --dport 53",
        "-s 192.0.2.2/32 -i wg0",
    }
    assert accepted(traffic, 6)["INPUT"] - common == {
        "-d fd00::1/128 -i wg0 -p udp -m udp --dport 53",
        "-i wg0 -p ipv6-icmp -m icmp6 --icmpv6-type 135",
        "-i wg0 -p ipv6-icmp -m icmp6 --icmpv6-type 136",
    }


def test_peers_and_unbridged_pods_are_accepted_by_address():
    alone = accepted(ClusterTraffic("wl0"))
    found = accepted(ClusterTraffic("wl0", tunnel=TUNNEL, machines=["192.0.2.3"], unbridged_pods=["10.0.0.0/24"]))
    sent, received = "-s 10.0.0.0/24 -i veth+", "-d 10.0.0.0/24 -o veth+"
    assert found["INPUT"] - alone["INPUT"] == {
        *to_host("-i vx0"),
        "-s 192.0.2.2/32 -p udp -m udp --dport 8472",
        *to_host(sent),
    }
    assert found["OUTPUT"] - alone["OUTPUT"] == {"-o vx0", "-d 192.0.2.2/32 -p udp -m udp --dport 8472", received}
    assert found["FORWARD"] - alone["FORWARD"] == {
        "-i vx0 -o wl0",
        "-s 192.0.2.3/32 -o wl0",
        sent,
        f"{received} {REPLIES}",
        f"-s 192.0.2.3/32 {received}",
        "-d 10.0.0.0/24 -i vx0 -o veth+",
    }
    without_tunnel = accepted(ClusterTraffic("wl0", unbridged_pods=["10.0.0.0/24"]))
    assert without_tunnel["FORWARD"] - alone["FORWARD"] == {sent, f"{received} {REPLIES}"}


@pytest.mark.parametrize(
    ("policy", "rules", "drops"),
    [
        ("accept", [], False),
        ("accept", ['oifname "docker0" counter packets 0 bytes 0 drop'], False),
        ("accept", ["counter packets 0 bytes 0 reject with icmpx admin-prohibited"], True),
        ("drop", ['iifname "wlan0" accept'], True),
        ("drop", ['iifname "wl*" accept'], False),
    ],
)
def test_only_a_default_drop_without_a_rule_for_the_bridge_is_reported(policy, rules, drops):
    body = "".join(f"\t\t{line}\n" for line in (f"type filter hook forward priority filter; policy {policy};", *rules))
    listing = f"table inet site {{\n\tchain passing {{\n{body}\t}}\n}}\n"
    advice = nftables_advice("inet site", listing, ClusterTraffic("wl0"))
    assert ["insert rule inet site passing" in text for text in advice] == [True] * drops


@pytest.mark.parametrize(
    ("policy", "rule", "closed"),
    [
        ("accept", "tcp dport 22 accept", None),
        ("drop", "tcp dport 8080 accept", "80, 443"),
        ("drop", "tcp dport { 22, 80 } accept", "443"),
        ("drop", "tcp dport { 80, 443 } accept", None),
    ],
)
def test_only_the_ports_that_a_default_drop_closes_are_reported(policy, rule, closed):
    chain = f"\tchain incoming {{\n\t\ttype filter hook input priority filter; policy {policy};\n\t\t{rule}\n\t}}"
    advice = nftables_port_advice("inet site", f"table inet site {{\n{chain}\n}}\n", [80, 443])
    assert [f"inet site incoming tcp dport {{ {closed} }} accept" in text for text in advice] == [True] * bool(closed)


def advised_matches(hook, rule, traffic, table="inet site"):
    """Return the matches of the advised rules for a chain that drops by default. Another chain names the bridge."""
    chain = f"\tchain base {{\n\t\ttype filter hook {hook} priority filter; policy drop;\n\t\t{rule}\n\t}}"
    listing = f'table {table} {{\n{chain}\n\tchain other {{\n\t\tiifname "wl0" accept\n\t}}\n}}\n'
    return re.findall(rf"insert rule {table} base (.*?) accept", "".join(nftables_advice(table, listing, traffic)))


LINKS, MARK = 'iifname { "wl0", "vx0" }', "ct mark & 0x2000 == 0x2000"
NEEDED = "ct mark & 0x1000 == 0x1000"


@pytest.mark.parametrize(
    ("hook", "rule", "tunnel", "matches"),
    [
        ("forward", "counter", TUNNEL, [LINKS, MARK, 'oifname "wl0"']),
        ("input", "counter", TUNNEL, [f"{LINKS} {NEEDED}", MARK, "udp dport 8472"]),
        ("input", "counter", Tunnel("vx0", 8472, "eth0"), [f"{LINKS} {NEEDED}", MARK]),
        ("input", 'iifname "wl1" accept', None, [f'iifname {{ "wl0" }} {NEEDED}', MARK]),
        ("input", 'iifname "wg*" accept', None, [f'iifname {{ "wl0" }} {NEEDED}', MARK]),
        ("input", "jump other", TUNNEL, []),
    ],
)
def test_the_advice_covers_the_traffic_of_each_hook(hook, rule, tunnel, matches):
    assert advised_matches(hook, rule, ClusterTraffic("wl0", tunnel=tunnel)) == matches


SENT4, SENT6 = 'iifname "veth*" ip saddr 10.0.0.0/24', 'iifname "veth*" ip6 saddr fd00::/64'


@pytest.mark.parametrize(
    ("table", "hook", "links", "matches"),
    [
        ("inet site", "input", '"wl0"', [f"{SENT4} {NEEDED}", f"{SENT6} {NEEDED}", f"{SENT6} {NEIGHBOUR_DISCOVERY}"]),
        ("ip site", "forward", '"wl0"', [SENT4, 'oifname "veth*" ip daddr 10.0.0.0/24']),
        ("inet site", "input", '{ "wl0", "veth*" }', []),
    ],
)
def test_the_advice_covers_unbridged_pods_of_the_tables_family(table, hook, links, matches):
    traffic = ClusterTraffic("wl0", unbridged_pods=["10.0.0.0/24", "fd00::/64"])
    assert advised_matches(hook, f"iifname {links} accept", traffic, table) == matches


def test_a_forward_chain_closes_no_port_of_the_host():
    chain = "\tchain passing {\n\t\ttype filter hook forward priority filter; policy drop;\n\t}"
    assert nftables_port_advice("inet site", f"table inet site {{\n{chain}\n}}\n", [80]) == []

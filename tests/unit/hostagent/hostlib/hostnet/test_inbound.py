"""Reading a firewall's input rules, and computing who gets in. test_gate.py compares the result with the kernel's."""

import json

import pytest

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet.inbound import legacy, reading
from windlass_hostlib.hostnet.inbound.access import Access, PublishedPort, Reach, access_to
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_hostlib.hostnet.inbound.model import merged
from windlass_hostlib.hostnet.inbound.nftables_rules import read_nftables
from windlass_hostlib.hostnet.inbound.rendering import copy_filter

WEB = PublishedPort(4, "tcp", 80, "192.0.2.1")
ENTRY = {"family": "inet", "table": "mine", "name": "input", "type": "filter", "hook": "input"}


def iptables(policy, *lines, tool="iptables-nft", table="filter", version=4):
    return read_iptables("\n".join([f"-P INPUT {policy}", *lines]), tool, table, version)


def reach(found, port=WEB):
    return access_to([found], port, ["eth0"]).reach


def assert_matches(read, *, opens, closes):
    """Check the effect of a rule that accepts on a closed host, and of the same that drops on an open one."""
    assert reach(read("drop", "accept")) is (Reach.OPEN if opens else Reach.CLOSED)
    assert reach(read("accept", "drop")) is (Reach.CLOSED if closes else Reach.OPEN)


ALWAYS = {"opens": True, "closes": True}
NEVER = {"opens": False, "closes": False}
UNLISTED = {"opens": False, "closes": True}


@pytest.mark.parametrize(
    ("match", "effect"),
    [
        ("-p 6 -m multiport --ports 22,70:90", ALWAYS),
        ("! -p icmp", ALWAYS),
        ("-p icmp", NEVER),
        ("-p udp -m udp --dport 80", NEVER),
        ("-p tcp -m tcp ! --dport 80", NEVER),
        ("-p tcp -m tcp --sport 80", NEVER),
        ("-i eth+ -d 192.0.2.0/24", ALWAYS),
        ("-i eth", NEVER),
        ("! -i eth0", NEVER),
        ("-s 127.0.0.0/8", NEVER),
        ("-s 10.0.0.0/255.0.255.0", NEVER),
        ("-m conntrack --ctstate NEW,UNTRACKED", ALWAYS),
        ("-m conntrack --ctstate RELATED,ESTABLISHED,DNAT", NEVER),
        ("-m state ! --state ESTABLISHED", ALWAYS),
        ("-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN", ALWAYS),
        ("-p tcp -m tcp --tcp-flags FIN,RST NONE", ALWAYS),
        ("-p tcp -m tcp --tcp-flags SYN,RST SYN,RST", NEVER),
        ("-m addrtype --dst-type BROADCAST", NEVER),
        ("-f", NEVER),
        ("! -f", ALWAYS),
        ("-m limit --limit 3/min --limit-burst 10", ALWAYS),
        ("-m hashlimit --hashlimit-above 5/sec --hashlimit-name a", NEVER),
        ("-m connlimit --connlimit-above 5 --connlimit-mask 32 --connlimit-saddr", NEVER),
        ("-m recent --update --seconds 30 --name a --rsource", NEVER),
        ("-m comment --comment -f", ALWAYS),
        ('-m comment --comment "!" -p tcp', ALWAYS),
        ("-m set --match-set banned src", NEVER),
        ("-m set ! --match-set friends src", UNLISTED),
        ("-m connmark --mark 0x2000/0x2000", NEVER),
        ("-p tcp -m tcpmss ! --mss 536:65535", NEVER),
    ],
)
def test_conditions_of_iptables(match, effect):
    assert_matches(lambda policy, target: iptables(policy.upper(), f"-A INPUT {match} -j {target.upper()}"), **effect)


@pytest.mark.parametrize(
    ("policy", "lines", "expected"),
    [
        ("DROP", ["-A INPUT -j LOG", "-A INPUT -p tcp"], Reach.CLOSED),
        ("ACCEPT", ["-A INPUT -p tcp -j TARPIT"], Reach.CLOSED),
        ("DROP", ["-A INPUT -j WINDLASS-IN-wl0", "-A WINDLASS-IN-wl0 -j ACCEPT"], Reach.CLOSED),
        ("DROP", ["-A INPUT -j RETURN", "-A INPUT -j ACCEPT"], Reach.CLOSED),
        ("DROP", ["-N a", "-A INPUT -g a", "-A INPUT -j ACCEPT"], Reach.CLOSED),
        ("DROP", ["-A a -j RETURN", "-A a -j DROP", "-A INPUT -j a", "-A INPUT -j ACCEPT"], Reach.OPEN),
        ("ACCEPT", ["-A INPUT -m set ! --match-set x src -j a", "-A a -i lo -j RETURN", "-A a -j DROP"], Reach.CLOSED),
        ("DROP", ["-A INPUT -m set ! --match-set x src -j a", "-A a -i lo -j DROP", "-A a -j ACCEPT"], Reach.CLOSED),
    ],
)
def test_targets_of_iptables(policy, lines, expected):
    assert reach(iptables(policy, *lines)) is expected


def header(name):
    protocol, field = name.split()
    return (
        {protocol: {"key": field}}
        if protocol in {"meta", "ct"}
        else {"payload": {"protocol": protocol, "field": field}}
    )


def match(left, right, operator="=="):
    return {"match": {"op": operator, "left": header(left) if isinstance(left, str) else left, "right": right}}


def nftables(policy, *rules, version=4):
    listing = [
        {"set": {"name": "ports"}},
        {"set": {"name": "timed", "flags": ["timeout"]}},
        {"limit": {"name": "flood", "inv": True}},
        *({"rule": {"chain": "input", "expr": statements}} for statements in rules),
    ]
    elements = {"ports": [22, {"elem": {"val": 80, "comment": "web"}}], "timed": ["0.0.0.0/0"]}
    return read_nftables(listing, {**ENTRY, "policy": policy}, version, lambda _kind, name: elements[name])


SYN_BITS = {"&": [header("tcp flags"), {"|": ["syn", "ack"]}]}
PAIR = {"concat": [header("meta l4proto"), header("th dport")]}


@pytest.mark.parametrize(
    ("statement", "effect"),
    [
        (match("tcp dport", "@ports"), ALWAYS),
        (match("udp dport", "@ports"), NEVER),
        (match("tcp dport", {"set": [{"range": [70, 90]}]}, "!="), NEVER),
        (match("tcp dport", 80, "<"), NEVER),
        (match("tcp dport", 80, "<="), ALWAYS),
        (match("tcp dport", 80, ">"), NEVER),
        (match("tcp dport", 80, ">="), ALWAYS),
        (match("ip daddr", {"prefix": {"addr": "192.0.2.0", "len": 24}}), ALWAYS),
        (match("ip6 daddr", "::1", "!="), NEVER),
        (match("ip saddr", "@timed"), NEVER),
        (match("ip saddr", "@timed", "!="), UNLISTED),
        (match("ip6 saddr", "@timed", "!="), NEVER),
        (match("ether saddr", "02:00:00:00:00:01", "!="), UNLISTED),
        (match("meta nfproto", "ipv4"), ALWAYS),
        (match("meta nfproto", "ipv6"), NEVER),
        (match("meta iifname", {"set": ["lo", "eth*"]}), ALWAYS),
        (match("meta iif", "eth0", "!="), NEVER),
        (match("meta mark", 1, "!="), NEVER),
        (match("ct state", ["new", "untracked"], "in"), ALWAYS),
        (match("ct status", "dnat", "in"), NEVER),
        (match("ct status", "dnat", "!"), ALWAYS),
        (match({"ct": {"key": "proto-dst", "dir": "reply"}}, 80), NEVER),
        (match({"&": [header("ct mark"), 8192]}, 8192), NEVER),
        (match({"&": [header("ct state"), "invalid"]}, 0), NEVER),
        (match({"fib": {"result": "type", "flags": ["daddr"]}}, "local"), ALWAYS),
        (match(SYN_BITS, "syn"), ALWAYS),
        (match(SYN_BITS, "syn", "!="), NEVER),
        (match("tcp flags", ["fin", "syn"], "!"), NEVER),
        (match("tcp flags", "syn", "in"), ALWAYS),
        (match(PAIR, {"set": [{"concat": ["udp", 53]}, {"concat": ["tcp", 80]}]}), ALWAYS),
        (match(PAIR, {"set": [{"concat": ["udp", 80]}, {"concat": ["tcp", 53]}]}), NEVER),
        (match(PAIR, {"set": [{"concat": ["tcp", 53]}]}, "!="), ALWAYS),
        (match(PAIR, {"set": [{"concat": ["tcp", 53]}, {"concat": ["tcp", 80]}]}, "!="), NEVER),
        (match(PAIR, {"set": [{"concat": ["udp", 80]}]}, "!="), ALWAYS),
        ({"counter": {}}, ALWAYS),
        ({"limit": {"rate": 5}}, ALWAYS),
        ({"limit": "flood"}, NEVER),
        ({"set": {"stmt": [{"limit": {"inv": True}}]}}, NEVER),
        ({"meter": {"stmt": {"ct count": {"val": 3}}}}, ALWAYS),
        ({"xt": None}, NEVER),
        ("jump { drop }", NEVER),
    ],
)
def test_statements_of_nftables(statement, effect):
    assert_matches(lambda policy, verdict: nftables(policy, [statement, {verdict: None}]), **effect)


def test_an_element_of_a_map_that_does_not_apply_leaves_the_others():
    data = {"set": [["invalid", {"drop": None}], ["related", {"continue": None}], ["new", {"accept": None}]]}
    assert reach(nftables("drop", [{"vmap": {"key": header("ct state"), "data": data}}])) is Reach.OPEN


def test_ranges_are_merged():
    assert merged([(7, 7), (1, 5), (2, 3), (6, 6), (9, 9)]) == ((1, 7), (9, 9))


def test_a_restricted_port_names_its_clients_but_not_the_cluster():
    found = iptables(
        "DROP",
        "-A INPUT -s 192.0.2.9/32 -j DROP",
        "-A INPUT -s 10.244.2.0/24 -j ACCEPT",
        "-A INPUT -s 192.0.2.0/24 -p tcp -m tcp --dport 80 -j ACCEPT",
        "-A INPUT -m iprange --src-range 198.51.100.1-198.51.100.2 -j ACCEPT",
        "-A INPUT -s 203.0.113.1/32 -p udp -j ACCEPT",
        "-A INPUT -i eth1 -j ACCEPT",
    )
    assert access_to([found], WEB, ["eth0", "eth1"], ["10.244.0.0/16", "fd00::/8"]) == Access(
        Reach.RESTRICTED,
        ("anywhere on eth1", "192.0.2.0/24", "198.51.100.1-198.51.100.2"),
        ("iptables -I INPUT -p tcp --dport 80 -j ACCEPT",),
    )
    assert reach(found, PublishedPort(6, "tcp", 80)) is Reach.OPEN
    assert reach(iptables("ACCEPT", "-A INPUT ! -s 192.0.2.7/32 -j DROP")) is Reach.RESTRICTED
    assert reach(iptables("ACCEPT", "-A INPUT -s 192.0.2.7/32 -j DROP")) is Reach.OPEN


def ufw(*rules):
    lines = ["-N ufw-user-input", "-A INPUT -j ufw-user-input", *(f"-A ufw-user-input {rule}" for rule in rules)]
    return iptables("DROP", *lines)


ZONES = ["-N IN_allow-host-ipv6", "-N IN_home", "-A INPUT -j INPUT_ZONES", "-A INPUT_ZONES -j IN_allow-host-ipv6"]


@pytest.mark.parametrize(
    ("found", "command"),
    [
        (ufw(), "ufw allow 80/tcp"),
        (ufw("-p tcp --dport 80 -j DROP"), "ufw allow 80/tcp"),
        (ufw("-p tcp --dport 80 -j DROP", "-p udp --dport 80 -j DROP"), "ufw prepend allow 80/tcp"),
        (ufw("-p tcp -m multiport --dports 70:90 -j REJECT"), "ufw prepend allow 80/tcp"),
        (
            iptables("DROP", *ZONES, "-A INPUT_ZONES -g IN_home"),
            "firewall-cmd --zone=home --add-port=80/tcp && firewall-cmd --permanent --zone=home --add-port=80/tcp",
        ),
        (iptables("DROP", tool="iptables-legacy"), "iptables-legacy -I INPUT -p tcp --dport 80 -j ACCEPT"),
        (iptables("DROP", table="mangle"), "iptables -t mangle -I INPUT -p tcp --dport 80 -j ACCEPT"),
        (nftables("drop"), "nft insert rule inet mine input tcp dport 80 accept"),
    ],
)
def test_the_command_is_that_of_the_firewall_in_use(found, command):
    assert access_to([found], WEB, ["eth0"]) == Access(Reach.CLOSED, (), (command,))


@pytest.fixture
def listings(monkeypatch):
    """The output of each command of a host that has nft and no legacy tables."""
    outputs = {}

    def run_tool(*command):
        if " ".join(command) not in outputs:
            raise NetworkDriverError("failed")
        return outputs[" ".join(command)]

    monkeypatch.setattr(reading, "run_tool", run_tool)
    monkeypatch.setattr(reading, "find_tool", lambda name: name == "nft")
    monkeypatch.setattr(reading.iptables, "backends", lambda _version: [])
    return outputs


@pytest.mark.parametrize(
    ("chain", "iptables_output", "tools"),
    [
        ({}, "-P INPUT DROP", ["iptables-nft"]),
        ({}, "-P INPUT ACCEPT", []),
        ({}, "# Table `filter' is incompatible, use 'nft' tool.", ["nft"]),
        ({}, None, ["nft"]),
        ({"hook": "forward"}, "-P INPUT DROP", []),
        ({"family": "bridge"}, "-P INPUT DROP", []),
        ({"table": "windlass"}, "-P INPUT DROP", []),
    ],
)
def test_each_input_chain_is_read_with_a_tool_that_understands_it(listings, chain, iptables_output, tools):
    entry = {**ENTRY, "family": "ip", "table": "filter", "name": "INPUT", "policy": "drop", **chain}
    listing = json.dumps({"nftables": [{"chain": entry}]})
    listings["nft --json list chains"] = listing
    listings["nft --json --terse list table ip filter"] = listing
    if iptables_output:
        listings["iptables-nft -t filter -S"] = iptables_output
    assert [found.tool for found in reading.read_filters()] == tools


def test_invalid_output_is_an_error(listings):
    listings["nft --json list chains"] = "{"
    with pytest.raises(NetworkDriverError, match="invalid JSON"):
        reading.read_filters()


def test_a_host_that_only_drops_pings_has_no_firewall():
    assert not iptables("ACCEPT", "-A INPUT -p icmp -j DROP").can_deny


def test_a_long_ban_list_does_not_hide_an_allowed_client():
    bans = [f"-A INPUT -s 100.64.{number // 256}.{number % 256}/32 -j DROP" for number in range(300)]
    assert reach(iptables("DROP", *bans, "-A INPUT -s 192.0.2.7/32 -j ACCEPT")) is Reach.RESTRICTED


def test_a_large_negated_concatenation_counts_as_an_unreadable_list():
    pair = {"concat": [header("ip saddr"), header("th dport")]}
    statement = match(pair, {"set": [{"concat": [f"192.0.2.{port}", port]} for port in range(10)]}, "!=")
    assert_matches(lambda policy, verdict: nftables(policy, [statement, {verdict: None}]), **UNLISTED)


def test_a_single_allowed_client_is_named_by_its_address():
    found = iptables("DROP", "-A INPUT -s 192.0.2.7/32 -j ACCEPT")
    assert access_to([found], WEB, ["eth0"]).allowed == ("192.0.2.7",)


def test_a_rule_for_the_other_ip_version_names_no_client():
    other = iptables("DROP", "-A INPUT -s 2001:db8::7/128 -j ACCEPT", tool="ip6tables-nft", version=6)
    assert access_to([iptables("DROP"), other], WEB, ["eth0"]).reach is Reach.CLOSED


def test_a_node_of_the_other_ip_version_hides_no_client():
    found = iptables("DROP", "-A INPUT -s 192.0.2.7/32 -j ACCEPT")
    assert access_to([found], WEB, ["eth0"], ["::/96"]).allowed == ("192.0.2.7",)


def test_a_host_without_nft_has_no_nftables_filters(listings, monkeypatch):
    monkeypatch.setattr(reading, "find_tool", lambda _name: None)
    assert reading.read_filters() == []


@pytest.mark.parametrize(
    ("match", "copied"),
    [
        ("-s 192.0.2.7/32", ["ip saddr 192.0.2.7 accept"]),
        ("! -s 192.0.2.7/32", ["ip saddr != 192.0.2.7 accept"]),
        ("-i eth0", ['iifname "eth0" accept']),
        ("-i a*b", []),
        ("-p udp -m udp --dport 53", ["meta l4proto udp ct original proto-dst 53 accept"]),
    ],
)
def test_a_rule_is_copied_with_its_meaning(match, copied):
    assert copy_filter(iptables("DROP", f"-A INPUT {match} -j ACCEPT"), "host")["host-0-INPUT"] == copied


def test_a_missing_legacy_table_is_not_read_because_that_would_create_it(monkeypatch):
    monkeypatch.setattr(legacy, "_has_table", lambda _family: False)
    monkeypatch.setattr(legacy, "_read_entries", lambda _family: b"created")
    assert legacy.read_legacy_rules() == ()

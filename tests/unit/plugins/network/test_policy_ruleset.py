"""NetworkPolicies as an nftables table: every transaction can be carried out and ends where a fresh table would."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.sizes import examples
from windlass.plugin.interfaces.policy import Place, PolicyRule, PolicyState, PortRange
from windlass_network.policy.plan import plan_changes
from windlass_network.policy.ruleset import EMPTY, render_gates, render_policy, rules_of_skeleton, skeleton, union

TABLE = "inet t"
PODS = ["10.0.0.1", "10.0.0.2", "fd00::1"]
KEYS = [("default", "a"), ("default", "b"), ("other", "a")]


def content(policies):
    return union([render_gates(policies), *(render_policy(key, state) for key, state in policies.items())])


class Kernel:
    """What nft would do: refuses to make, lose or refer to anything in the wrong order."""

    def __init__(self):
        self.sets = {name: set() for name in EMPTY.sets}
        self.maps = {name: {} for name in EMPTY.maps}
        self.chains = {}

    def run(self, lines):
        for line in lines:
            verb, what, rest = re.fullmatch(rf"(\w+) (\w+) {TABLE} (.*)", line).groups()
            name, _, text = rest.partition(" ")
            getattr(self, f"{verb}_{what}")(name, text)

    def add_set(self, name, _text):
        assert name not in self.sets
        self.sets[name] = set()

    def delete_set(self, name, _text):
        assert not any(f"@{name} " in rule for rules in self.chains.values() for rule in rules)
        del self.sets[name]

    def add_chain(self, name, _text):
        assert name not in self.chains
        self.chains[name] = []

    def flush_chain(self, name, _text):
        self.chains[name].clear()

    def add_rule(self, name, text):
        assert all(one in self.sets for one in re.findall(r"@(\S+)", text))
        assert all(one in self.chains for one in re.findall(r"jump (\S+)", text))
        self.chains[name].append(text)

    def delete_chain(self, name, _text):
        verdicts = [verdict for entries in self.maps.values() for verdict in entries.values()]
        rules = [rule for rules in self.chains.values() for rule in rules]
        assert not any(text.endswith(f" {name}") for text in (*verdicts, *rules))
        assert not self.chains.pop(name)

    def add_element(self, name, text):
        for one in text.strip("{ }").split(", "):
            key, colon, verdict = one.partition(" : ")
            entries = self.maps[name] if colon else self.sets[name]
            assert key not in entries
            if colon:
                assert verdict.removeprefix("goto ") in self.chains
                entries[key] = verdict
            else:
                entries.add(key)

    def delete_element(self, name, text):
        for key in text.strip("{ }").split(", "):
            if name in self.maps:
                del self.maps[name][key]
            else:
                self.sets[name].remove(key)

    def shows(self, wanted):
        assert self.sets == {name: set(members) for name, (_, members) in wanted.sets.items()}
        assert self.chains == {name: list(rules) for name, rules in wanted.chains.items()}
        assert self.maps == wanted.maps


addresses = st.frozensets(st.sampled_from([*PODS, "10.9.0.1", "fd00::9"]))
ranges = st.builds(
    lambda protocol, first, more: PortRange(protocol, first, first + more),
    st.sampled_from(["TCP", "UDP", "SCTP"]), st.integers(1, 90), st.integers(0, 20),
)  # fmt: skip
rules = st.builds(
    PolicyRule,
    peers=st.none() | addresses,
    blocks=st.none() | st.sampled_from([(), ("10.0.0.0/8",), ("10.0.0.0/8", "fd00::/8")]),
    ports=st.none() | st.lists(ranges, max_size=4).map(tuple),
    places=st.none() | st.frozensets(st.builds(Place, st.sampled_from(PODS), st.just("TCP"), st.just(80))),
)
directions = st.none() | st.lists(rules, max_size=3).map(tuple)
states = st.builds(PolicyState, st.frozensets(st.sampled_from(PODS), min_size=1), directions, directions)
tables = st.dictionaries(st.sampled_from(KEYS), states)


@settings(deadline=None, max_examples=examples(25))
@given(st.lists(tables, min_size=1, max_size=4))
def test_any_change_can_be_applied(history):
    kernel, before = Kernel(), EMPTY
    for policies in history:
        after = content(policies)
        kernel.run(plan_changes(TABLE, before, after))
        kernel.shows(after)
        assert plan_changes(TABLE, after, after) == []
        before = after


def test_pod_changes_only_update_elements():
    """Only a combination of policies that no pod had before takes a chain."""
    rule = PolicyRule(peers=frozenset({"10.0.0.2"}))
    before = content({KEYS[0]: PolicyState(frozenset(PODS[:1]), (rule,))})
    wider = PolicyRule(peers=frozenset({"10.0.0.2", "10.9.0.1"}))
    after = content({KEYS[0]: PolicyState(frozenset(PODS), (wider,))})
    assert {line.split(TABLE)[0] for line in plan_changes(TABLE, before, after)} == {"add element "}


def test_ports_that_touch_or_overlap_become_one_range():
    """Nft refuses a set of ranges that overlap."""
    ports = (PortRange("TCP", 80, 90), PortRange("TCP", 85, 95), PortRange("TCP", 96, 96), PortRange("UDP", 53, 53))
    made = render_policy(KEYS[0], PolicyState(frozenset(PODS), (PolicyRule(ports=ports),)))
    assert next(iter(made.chains.values())) == ("tcp dport { 80-96 } accept", "udp dport { 53 } accept")


def rules_for(content, direction, pod):
    """Return the rules that a pod's packets pass, with the jumps followed. None means that it is not isolated."""
    verdict = content.maps[f"{direction}{6 if ':' in pod else 4}"].get(pod)
    if verdict is None:
        return None
    rules = []
    for rule in content.chains[verdict.removeprefix("goto ")]:
        rules += content.chains[rule.removeprefix("jump ")] if rule.startswith("jump ") else [rule]
    return rules


@pytest.mark.parametrize(("isolated", "other"), [("ingress", "egress"), ("egress", "ingress")])
@pytest.mark.parametrize("pod", ["10.0.0.1", "fd00::1"])
def test_a_direction_without_rules_drops_everything(isolated, other, pod):
    table = content({KEYS[0]: PolicyState(frozenset({pod}), **{isolated: ()})})
    assert rules_for(table, isolated, pod) == ["drop"]
    assert rules_for(table, other, pod) is None
    assert rules_for(table, isolated, "10.0.0.2") is None


def test_a_pod_gets_the_rules_of_all_its_policies_and_of_no_other():
    def allow(port, pods):
        return PolicyState(frozenset(pods), (PolicyRule(ports=(PortRange("TCP", port, port),)),))

    table = content({KEYS[0]: allow(80, PODS), KEYS[2]: allow(443, PODS[:1])})
    assert rules_for(table, "ingress", PODS[0]) == ["tcp dport { 80 } accept", "tcp dport { 443 } accept", "drop"]
    assert rules_for(table, "ingress", PODS[1]) == ["tcp dport { 80 } accept", "drop"]
    assert table.sets["self6"] == ("ipv6_addr . ipv6_addr", {"fd00::1 . fd00::1"})


def rendered(direction, rule):
    """Return a rule's lines, with the members of each set in place of its name."""
    table = render_policy(KEYS[0], PolicyState(frozenset(PODS), **{direction: (rule,)}))
    (lines,) = table.chains.values()
    return [re.sub(r"@(\S+)", lambda name: f"[{', '.join(sorted(table.sets[name[1]][1]))}]", line) for line in lines]


@pytest.mark.parametrize(
    ("rule", "matches"),
    [
        (PolicyRule(), [""]),
        (PolicyRule(blocks=()), []),
        (PolicyRule(ports=()), []),
        (PolicyRule(peers=frozenset(PODS)), ["ip saddr [10.0.0.1, 10.0.0.2]", "ip6 saddr [fd00::1]"]),
        (PolicyRule(blocks=("10.0.0.0/8", "fd00::/8")), ["ip saddr { 10.0.0.0/8 }", "ip6 saddr { fd00::/8 }"]),
        (PolicyRule(blocks=("fd00::/8",), ports=(PortRange("UDP"),)), ["ip6 saddr { fd00::/8 } meta l4proto udp"]),
        (PolicyRule(ports=(PortRange("TCP", 82, 82), PortRange("TCP", 80, 80))), ["tcp dport { 80, 82 }"]),
        (PolicyRule(ports=(PortRange("TCP", 80, 90), PortRange("TCP", 82, 83))), ["tcp dport { 80-90 }"]),
        (
            PolicyRule(places=frozenset({Place("fd00::1", "TCP", 80)})),
            ["meta l4proto . ip daddr . th dport []", "meta l4proto . ip6 daddr . th dport [tcp . fd00::1 . 80]"],
        ),
        (
            PolicyRule(blocks=("10.0.0.0/8",), places=frozenset({Place("10.0.0.1", "UDP", 53)})),
            ["ip saddr { 10.0.0.0/8 } meta l4proto . ip daddr . th dport [udp . 10.0.0.1 . 53]"],
        ),
    ],
)
def test_a_rule_accepts_only_its_peers_and_ports(rule, matches):
    lines = [f"{match} accept".strip() for match in matches]
    assert rendered("ingress", rule) == lines
    assert rendered("egress", rule) == [line.replace("saddr", "daddr") for line in lines]


@pytest.mark.parametrize(("direction", "side", "priority"), [("egress", "saddr", -20), ("ingress", "daddr", -19)])
def test_a_base_chain_looks_up_the_pod_in_both_families(direction, side, priority):
    (chain,) = (line for line in skeleton(TABLE) if f" forward-{direction} " in line)
    hook, _policy, *rules = chain.partition(" { ")[2].removesuffix("; }").split("; ")
    assert hook == f"type filter hook forward priority {priority}"
    assert rules[-2:] == [f"ip {side} vmap @{direction}4", f"ip6 {side} vmap @{direction}6"]
    assert len(rules) == rules_of_skeleton()[f"forward-{direction}"]


def test_the_skeleton_declares_the_sets_and_maps_of_an_empty_table():
    declared = re.findall(rf"add (?:set|map) {TABLE} (\S+)", "\n".join(skeleton(TABLE)))
    assert sorted(declared) == sorted([*EMPTY.sets, *EMPTY.maps])

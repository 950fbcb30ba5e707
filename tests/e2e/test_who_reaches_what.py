"""Who reaches what with default settings: on hosts with each firewall, with and without Docker.

Each cell of TABLE stands for all its sources and targets: on both nodes, and in both IP families. Its words mean:

    open    The right server responds.
    closed  No connection comes about.
    rule    Open if the target's machine has no firewall, or if its administrator has allowed that port for that source.
    -       Not tried: the source is in another cluster, or either result is right.

A closed cell counts only with its controls, which run in the same round: the target's own machine reaches the target,
and the source reaches a server on its loopback. "Another machine" is in the LAN, and has routes to the pods and Services.
"""

import re
import time
from collections import defaultdict
from itertools import product

import pytest

from tests.support.reach import scene as ports
from tests.support.reach.lan import Rule, namespace_of, simulated_lan
from tests.support.reach.probes import CLOSED, OPEN, Endpoint, Probe, running_prober
from tests.support.reach.scene import Scene
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.firewalls, pytest.mark.busybox, pytest.mark.nginx, pytest.mark.restic]

TABLE = """
                        | machine | node | pod    | user   | drill  | no network
host's port             | rule    | -    | rule   | rule   | closed | closed
unpublished pod         | closed  | open | open   | open   | closed | closed
cluster IP              | closed  | open | open   | open   | closed | closed
API and DNS             | closed  | open | open   | open   | -      | closed
host port               | rule    | open | open   | open   | closed | closed
node port               | rule    | open | open   | open   | closed | closed
load balancer           | rule    | open | open   | open   | closed | closed
its unasked node port   | rule    | open | open   | open   | closed | closed
ingress                 | open    | open | open   | open   | closed | closed
the user's own pod      | closed  | -    | closed | open   | closed | closed
another user's pod      | closed  | -    | closed | closed | closed | closed
a user's node port      | rule    | open | -      | -      | closed | closed
a user's ingress        | open    | open | open   | open   | closed | closed
a pod of the drill      | -       | -    | -      | -      | open   | -
the drill's host's port | -       | -    | -      | -      | closed | -
"""

PUBLISHED = [
    (ports.HOST_PORT, "tcp"),
    (ports.NODE_PORT, "tcp"),
    (ports.NODE_PORT, "udp"),
    (ports.USERS_NODE_PORT, "tcp"),
    (ports.BALANCER_PORT, "tcp"),
    (ports.ROUTED_BALANCER_PORT, "tcp"),
]
ALL_PORTS = [*PUBLISHED, (ports.HOSTS_PORT, "tcp")]
SETTLING_SECONDS = 45
"""Windlass notices a change of the firewall by itself, some time later."""
FIREWALL_COMMAND = re.compile(r"`((?:ufw|firewall-cmd|ip6?tables) [^`]*)`")


# What the administrator has done. Each state returns what is allowed now.


def rules_for(machines, some_ports, source=None):
    return [Rule(machine, port, protocol, source) for machine in machines for port, protocol in some_ports]


def allow(scene, machines, some_ports, source=None):
    rules = rules_for(machines, some_ports, source)
    scene.lan.set_rules(rules)
    return rules


def nothing(scene):
    return allow(scene, [], [])


def the_pods_own_port(scene):
    """The port that a published one is translated to opens nothing. The last rule shows that Windlass has read them."""
    pods_ports = [(ports.POD_PORT, "tcp"), (ports.POD_PORT, "udp")]
    return allow(scene, scene.lan.nodes, [*pods_ports, (ports.NODE_PORT, "udp")])


def allowed_on_node1(scene):
    """That is enough for an endpoint on node2, and opens nothing at node2's address."""
    return allow(scene, [scene.lan.node1], ALL_PORTS)


def allowed(scene):
    return allow(scene, scene.lan.nodes, ALL_PORTS)


def removed_again(scene):
    settle(scene, allowed(scene))
    return nothing(scene)


def allowed_for_one_source(scene):
    return allow(scene, scene.lan.nodes, ALL_PORTS, scene.lan.friend)


def denied_for_one_source(scene):
    lan = scene.lan
    some_ports = [(ports.HOST_PORT, "tcp"), (ports.NODE_PORT, "udp"), (ports.ROUTED_BALANCER_PORT, "tcp")]
    allow(scene, lan.nodes, some_ports)

    def deny(node):
        for (port, protocol), address in product(some_ports, lan.stranger.addresses):
            node.firewalls[lan.firewall].deny(port, protocol, source=address)

    lan.edit_firewalls(deny)
    return rules_for(lan.nodes, some_ports, lan.friend)


def as_why_says(scene):
    """The administrator pastes the commands that `why` prints, on both nodes."""
    lan = scene.lan
    settle(scene, nothing(scene))
    commands = []

    def names_all_ports():
        output = lan.node1.windlass("why", "--all-namespaces", check=False)
        commands[:] = dict.fromkeys(FIREWALL_COMMAND.findall(output))
        return all(any(str(port) in one and protocol in one for one in commands) for port, protocol in PUBLISHED)

    wait_until(names_all_ports, details=lambda: commands)
    lan.edit_firewalls(lambda node: node.firewalls.run(*commands))
    return rules_for(lan.nodes, PUBLISHED)


STATES = (
    nothing,
    the_pods_own_port,
    allowed_on_node1,
    allowed,
    removed_again,
    allowed_for_one_source,
    denied_for_one_source,
    as_why_says,
)
FIREWALLS = ("ufw", "firewalld", "drop")
"""The cluster starts under the first, and keeps running while the others take its place."""
CASES = [*product(FIREWALLS, STATES), ("none", nothing)]


def read_table():
    """Yield the row, the column and the word of each cell that is tried."""
    header, *lines = ([word.strip() for word in line.split("|")] for line in TABLE.strip("\n").splitlines())
    for row, *words in lines:
        for column, word in zip(header[1:], words, strict=True):
            if word != "-":
                yield row, column, word


def apply_rules(scene, rules, source, target):
    if scene.lan.firewall == "none":
        return OPEN
    port = (target.machine, target.endpoint.port, target.endpoint.protocol)
    machine = scene.lan.internet.hosts.get(source.name)
    return OPEN if Rule(*port) in rules or Rule(*port, machine) in rules else CLOSED


def connections(scene, rules):
    """Yield the label, the detail, the probe and the expected result of each single connection."""
    for row, column, word in read_table():
        assert scene.sources[column], column
        assert scene.targets[row], row
        for source in scene.sources[column]:
            for target in scene.targets[row]:
                if source.node and not target.is_served_on(source.node):
                    continue
                expected = apply_rules(scene, rules, source, target) if word == "rule" else word
                detail = f"{source.name} to {target.endpoint} of {target.machine.name}"
                yield f"{column} -> {row}", detail, Probe(source.namespace, target.endpoint), expected


def controls(scene):
    for row, targets in scene.targets.items():
        for target in targets:
            probe = Probe(namespace_of(target.machine), target.endpoint)
            yield f"control of {row}", f"{target.endpoint} of {target.machine.name}", probe, OPEN
    for column, sources in scene.sources.items():
        for source in sources:
            for address in ("127.0.0.1", "::1"):
                probe = Probe(source.namespace, Endpoint(address, source.port, source.name))
                yield f"control of {column}", f"{source.name} to {address}", probe, OPEN
    for target in scene.targets["ingress"]:  # it is not the drill's machine that is cut off
        yield "control of drill", str(target.endpoint), Probe(namespace_of(scene.lan.drill), target.endpoint), OPEN


def settle(scene, rules):
    """Probe until one round has no wrong result, or the time is up. Return the last round's wrong results by label."""
    checks = [*connections(scene, rules), *controls(scene)]
    deadline = time.monotonic() + SETTLING_SECONDS
    while True:
        results = scene.prober.probe({probe: expected for _, _, probe, expected in checks})
        wrong = defaultdict(list)
        for label, detail, probe, expected in checks:
            if results[probe] != expected:
                wrong[label].append(f"{detail} is {results[probe]}")
        if not wrong or time.monotonic() > deadline:
            return wrong


def summary(scene, rules, wrong):
    labels = [label for label, *_ in connections(scene, rules)]
    cells = set(labels)
    right_cells = cells - set(wrong)
    right = len(labels) - sum(len(wrong.get(label, ())) for label in cells)
    return f"{len(right_cells)} of {len(cells)} cells and {right} of {len(labels)} connections are right"


@pytest.fixture(scope="module", params=["plain", pytest.param("docker", marks=pytest.mark.docker)])
def scene(request, tmp_path_factory):
    root = tmp_path_factory.mktemp("reach")
    has_docker = request.param == "docker"
    with simulated_lan(root, has_docker=has_docker, firewall=FIREWALLS[0]) as lan, running_prober() as prober:
        yield Scene(lan, prober)


@pytest.mark.parametrize(("firewall", "state"), CASES)
def test_who_reaches_what(scene, firewall, state):
    scene.lan.switch_to(firewall)
    rules = state(scene)
    wrong = settle(scene, rules)
    print(summary(scene, rules, wrong))
    if wrong:
        pytest.fail("\n".join(f"{label} ({len(found)}): {', '.join(found)}" for label, found in wrong.items()))

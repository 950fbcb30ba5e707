"""A public control plane `cp`, and the workers `a` and `b` behind different NATs, of which one randomizes ports."""

import hashlib
import json
import os
from itertools import permutations
from pathlib import Path

from tests.support.sites import MARKER, OPEN_PORTS, Servers, simulated_internet
from tests.vm import wireguard_device as device
from tests.vm.reporting import check
from windlass_cluster.encryption.host import check_wireguard
from windlass_hostlib.encryption import report_of
from windlass_hostlib.hostnet.tools import find_tool

ROOT = Path("/var/lib/sites")
LINES = 200_000
DIGEST = hashlib.sha256(f"{MARKER}\n".encode() * LINES).hexdigest()


class Sites:
    def __init__(self, internet):
        self.internet, self.cluster, self.servers = internet, None, None
        self.cp = internet.server("cp", open_ports=OPEN_PORTS)
        self.a = internet.behind(internet.nat("home1"), "a", 10)
        self.b = internet.behind(internet.nat("home2", randomizes=True), "b", 10)
        self.nodes = self.cp, self.a, self.b
        self.before = [network_state(node) for node in self.nodes]

    def keys(self):
        return {report_of(node).key for node in self.cluster.get("nodes")["items"]}

    def url(self, node):
        return f"http://{self.servers.addresses(node.name)[0]}:8000/huge"

    def execute(self, node, script):
        return self.cluster.kubectl("exec", node.name, "--", "sh", "-c", script)

    def download(self, client, server):
        output = self.execute(client, f"busybox wget -qO- {self.url(server)} | busybox sha256sum")
        assert DIGEST in output, f"{client.name} from {server.name}: {output}"


def network_state(node):
    links = "ip -o link | cut -d: -f2"
    routes = "ip route show table all | grep -v -e 'table local' -e fe80:"
    return node.sh(f"{links}; ip -4 rule; ip -6 rule; {routes}; nft list tables")


def kernel_is_enough():
    assert not find_tool("wireguard-go")
    check_wireguard()


def up_and_join(sites):
    sites.cluster = sites.internet.start(sites.cp, "--encrypt")
    sites.internet.join(sites.cp, sites.a, sites.b)


def links_are_the_kernels(sites):
    for node in sites.nodes:
        (link,) = filter(None, json.loads(node.sh("ip -json -details link show type wireguard")))
        assert link["ifname"].startswith("wlw")
        assert link["linkinfo"]["info_kind"] == "wireguard"


def tunnels_are_direct_and_relayed(sites):
    sites.internet.wait_tunnels(
        {
            sites.cp: {"a": "direct", "b": "direct"},
            sites.a: {"cp": "direct", "b": "relayed"},
            sites.b: {"cp": "direct", "a": "relayed"},
        }
    )
    status = sites.a.windlass("status")
    assert "relayed by cp" in status, status


def pods_reach_each_other(sites):
    sites.servers = Servers(sites.cluster, *sites.nodes)
    sites.servers.wait_connected()


def logs_and_exec(sites):
    for node in sites.nodes:
        assert sites.cluster.kubectl("logs", node.name) == f"{MARKER}\n"
        assert sites.execute(node, "echo $HOSTNAME") == f"{node.name}\n"


def large_transfers(sites):
    for node in sites.nodes:
        sites.execute(node, f"yes {MARKER} | head -n {LINES} >/tmp/w/huge")
    for client, server in permutations(sites.nodes, 2):
        sites.download(client, server)


def capture_has_no_marker(sites):
    """The ping to the provider's router shows that the capture would contain clear text."""
    with sites.internet.capture() as packets:
        sites.download(sites.a, sites.b)
        sites.download(sites.cp, sites.a)
        sites.cp.sh(f"busybox ping -c 1 -p 5a {sites.cp.gateway}")
    assert b"\x5a" * 40 in packets
    assert len(packets) > len(MARKER) * LINES
    assert MARKER.encode() not in packets


def rotation_keeps_connections(sites):
    """The client of a relayed connection stops reading until the keys have changed."""
    before, url = sites.keys(), sites.url(sites.b)
    pause = "busybox dd bs=1 count=1; : >/tmp/began; until [ -e /tmp/rotated ]; do sleep 1; done; cat"
    sites.execute(sites.a, f"(busybox wget -qO- {url} | ({pause}) | busybox sha256sum >/tmp/sum) >/dev/null 2>&1 &")
    sites.execute(sites.a, "until [ -e /tmp/began ]; do sleep 1; done")
    sites.cp.windlass("up", "--rotate-keys")
    after = sites.keys()
    assert len(after - before - {""}) == len(sites.nodes), (before, after)
    assert DIGEST in sites.execute(sites.a, ": >/tmp/rotated; until [ -s /tmp/sum ]; do sleep 1; done; cat /tmp/sum")
    tunnels_are_direct_and_relayed(sites)
    sites.download(sites.b, sites.a)
    sites.download(sites.cp, sites.b)


def down_leaves_nothing(sites):
    for node in reversed(sites.nodes):
        assert node.traces()
        node.windlass("down", "--grace=0")
    after = [network_state(node) for node in sites.nodes]
    assert after == sites.before, "\n".join([*sites.before, *after])


def main():
    os.environ["PATH"] += ":/opt/kubectl/usr/bin"
    check(kernel_is_enough)
    with device.three_machines() as machines:
        check(device.device_connects_peers, *machines)
        check(device.device_keeps_sessions_when_configured_again, *machines)
        check(device.device_nests_tunnels, *machines)
        check(device.device_replaces_ranges, *machines)
        check(device.device_removes_peers, *machines)
        check(device.device_raises_errors_and_leaks_no_files, *machines)
    ROOT.mkdir()
    with simulated_internet(ROOT) as internet:
        sites = Sites(internet)
        check(up_and_join, sites)
        check(links_are_the_kernels, sites)
        check(tunnels_are_direct_and_relayed, sites)
        check(pods_reach_each_other, sites)
        check(logs_and_exec, sites)
        check(large_transfers, sites)
        check(capture_has_no_marker, sites)
        check(rotation_keeps_connections, sites)
        check(down_leaves_nothing, sites)


if __name__ == "__main__":
    main()

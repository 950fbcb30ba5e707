"""The encrypted network's routing rules in a real kernel, beside those of other programs. A bridge replaces the tunnel."""

import socket
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyroute2 import IPRoute

from tests.support.needs import unavailable_if
from tests.support.waiting import wait_until
from windlass.testing.netns import private_network
from windlass_hostlib.encryption import REPORT, Report, Setting, Stage
from windlass_hostlib.hostnet.tools import run_tool
from windlass_network.host_routes import read_host_routes
from windlass_network.wireguard import routing, ruleset
from windlass_network.wireguard.plan import member_of

pytestmark = pytest.mark.root

NETWORKD = "/lib/systemd/systemd-networkd"
# With a read-only /sys, networkd does not wait for udev.
RUN_NETWORKD = f"""
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /etc/systemd
mount -o remount,bind,ro /sys
mkdir -p /run/systemd/network
printf '[Match]\\nName=late\\n[Network]\\nAddress=198.51.100.1/24\\nLinkLocalAddressing=no\\n' >/run/systemd/network/late.network
echo mounted
exec {NETWORKD}
"""
PATHS = {"10.244.2.5": "tunnel", "192.0.2.2": "tunnel", "192.0.2.2 ipproto tcp dport 6443": "lan"}


def member(number):
    report = Report(key=f"{number}{'A' * 42}=")
    node = {
        "metadata": {"name": f"n{number}", "annotations": {REPORT: str(report)}},
        "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
        "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{number}"}]},
    }
    return member_of(node)


OWN = member(1)
PEER = member(2)
RULES = list(routing.plan_rules(OWN, [6443], ["192.0.2.7"], ["192.0.2.8"]))


def ip(command):
    return run_tool("ip", *command.split())


def paths():
    return {target: ip(f"route get {target}").split(" dev ")[1].split()[0] for target in PATHS}


@pytest.fixture
def netlink():
    with private_network(), IPRoute() as netlink:
        ip("link add lan type veth peer name switch")
        ip("link add tunnel type bridge")
        for link in ("lan", "switch", "tunnel"):
            ip(f"link set {link} up")
        ip("address add 192.0.2.1/24 dev lan")
        ip("route add default via 192.0.2.254")
        for address in ("10.244.1.0", OWN.relay_address, OWN.probe_address):
            ip(f"address add {address}/32 dev tunnel")
        routes = list(routing.plan_routes(OWN, [PEER], (), 1420, is_used=True))
        routing.sync_routes(netlink, socket.if_nametoindex("tunnel"), routes)
        yield netlink


def test_installed_rules_are_not_touched(netlink):
    routing.sync_rules(netlink, RULES)
    routing.sync_rules(SimpleNamespace(get_rules=netlink.get_rules), RULES)
    assert paths() == PATHS


def test_only_the_rules_of_windlass_are_removed(netlink):
    ip("rule add priority 8470 table 7 protocol kernel")
    ip("rule add priority 100 table 8473 protocol kernel")
    ip("rule add priority 8473 table 8474 protocol static")
    before = ip("-details rule")
    routing.sync_rules(netlink, RULES)
    routing.sync_rules(netlink, ())
    assert ip("-details rule") == before


@pytest.mark.parametrize("target", ["10.244.2.5", "192.0.2.2"])
def test_nothing_leaves_in_clear_text_while_the_rules_are_missing(netlink, target):
    plan = ruleset.TablePlan("tunnel", "wl0", OWN, [PEER], Setting(Stage.ON), ["10.244.0.0/16"], (), ())
    run_tool("nft", "-f", "-", stdin=ruleset.ruleset(plan, read_host_routes(netlink, [4])))
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        with pytest.raises(PermissionError):
            sender.sendto(b"secret", (target, 9))
        routing.sync_rules(netlink, RULES)
        assert sender.sendto(b"secret", (target, 9)) == 6


def state_of(networkd, link):
    state = Path(f"/proc/{networkd.pid}/root/run/systemd/netif/links/{socket.if_nametoindex(link)}")
    return state.read_text() if state.exists() else ""


@unavailable_if(not Path(NETWORKD).exists(), "needs systemd-networkd")
def test_the_rules_and_routes_survive_a_start_of_networkd(netlink):
    routing.sync_rules(netlink, RULES)
    before = ip("rule")
    ip("rule add priority 9000 table 7 protocol 89")
    with subprocess.Popen(["unshare", "--mount", "sh", "-ec", RUN_NETWORKD], stdout=subprocess.PIPE) as networkd:
        try:
            assert networkd.stdout.readline() == b"mounted\n"
            wait_until(lambda: "ADMIN_STATE=unmanaged" in state_of(networkd, "lan"), 60)
            # Without udev, networkd configures the existing links before it has read the rules.
            ip("link add late type veth peer name other")
            ip("link set other up")
            wait_until(lambda: "ADMIN_STATE=configured" in state_of(networkd, "late"), 60)
        finally:
            networkd.kill()
    assert ip("rule") == before  # and so networkd has deleted rule 9000
    assert paths() == PATHS

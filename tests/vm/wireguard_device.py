"""`KernelDevice` alone, between the namespaces `left`, `hub` and `right`. Only `hub` has a link to the other two."""

import socket
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from tests.support.sites import Host, shell
from tests.support.waiting import wait_until
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.wireguard.device import KernelDevice, Session, open_device
from windlass_network.wireguard.keys import load_key
from windlass_network.wireguard.plan import Endpoint

PORT = 8473


class Machine(Host):
    """Its link `wg` has the addresses 10.0.0.N and fd00::N, and 240.0.0.N for nested packets."""

    def __init__(self, place, name, number):
        super().__init__(place, name)
        self.key = load_key(place.root / name, name)
        self.ranges, self.nested = [f"10.0.0.{number}/32", f"fd00::{number}/128"], f"240.0.0.{number}"
        with self.device() as device:
            device.configure(self.key.private, PORT)
        addresses = f"10.0.0.{number}/24", f"fd00::{number}/64 nodad", f"{self.nested}/24"
        self.ip(*(f"address add {address} dev wg" for address in addresses), "link set wg up")

    @contextmanager
    def device(self):
        with entered(f"/run/netns/{self.namespace}"), IPRoute() as netlink:
            device = open_device(netlink, "wg")
            assert isinstance(device, KernelDevice)
            yield device

    def session(self, peer):
        with self.device() as device:
            return device.sessions().get(peer.key.public)

    def set_peer(self, peer, endpoint=None, ranges=None):
        with self.device() as device:
            device.set_peer(peer.key.public, endpoint, ranges)

    def reaches(self, address, size=56):
        return "1 packets received" in self.sh(f"busybox ping -c 1 -W 3 -s {size} {address}", check=False)


@contextmanager
def three_machines():
    """`left` has IPv4 to the hub, and `right` has IPv6."""
    with TemporaryDirectory() as root:
        place = SimpleNamespace(root=Path(root), hosts={})
        try:
            left, hub, right = Machine(place, "left", 1), Machine(place, "hub", 2), Machine(place, "right", 3)
            for machine, address in ((left, "192.0.2.{}/24"), (right, "2001:db8::{}/64 nodad")):
                hub.ip(f"link add name to-{machine.name} up type veth peer name eth0 netns {machine.namespace}")
                hub.ip(f"address add {address.format(1)} dev to-{machine.name}")
                machine.ip(f"address add {address.format(2)} dev eth0", "link set eth0 up")
            hub.sh("sysctl -qw net.ipv4.ip_forward=1")
            yield left, hub, right
        finally:
            for host in place.hosts.values():
                shell("ip", "netns", "delete", host.namespace)


def count_open_files():
    return len(list(Path("/proc/self/fd").iterdir()))


def device_connects_peers(left, hub, right):
    for machine, address in ((left, "192.0.2.1"), (right, "2001:db8::1")):
        hub.set_peer(machine, ranges=[*machine.ranges, f"{machine.nested}/32"])
        assert hub.session(machine) == Session()
        machine.set_peer(hub, Endpoint(address, PORT), [*hub.ranges, "240.0.0.0/24"])
        wait_until(lambda machine=machine: machine.reaches("10.0.0.2") and machine.reaches("fd00::2"))
    for machine, address in ((left, "192.0.2.2"), (right, "2001:db8::2")):
        session = hub.session(machine)
        assert session.endpoint == Endpoint(address, PORT), session
        assert session.received_bytes > 0
        assert session.handshake > 0


def device_keeps_sessions_when_configured_again(left, hub, _right):
    before = left.session(hub)
    with left.device() as device:
        device.configure(left.key.private, PORT)
    left.set_peer(hub)
    left.set_peer(hub, before.endpoint)
    assert left.reaches("10.0.0.2")
    after = left.session(hub)
    assert (after.endpoint, after.handshake) == (before.endpoint, before.handshake)


def device_nests_tunnels(left, _hub, right):
    left.set_peer(right, Endpoint(right.nested, PORT), right.ranges)
    right.set_peer(left, ranges=left.ranges)
    wait_until(lambda: left.reaches("10.0.0.3"))
    assert right.reaches("fd00::1", size=5000)
    assert right.session(left).endpoint == Endpoint(left.nested, PORT)


def device_replaces_ranges(left, hub, right):
    """So many ranges continue in further messages of a dump, and the next peer comes after them."""
    many = [f"fd01::{number:x}/128" for number in range(900)]
    hub.set_peer(left, ranges=[*many, "10.0.0.1/32"])
    assert left.reaches("10.0.0.2")
    assert not left.reaches("fd00::2")
    assert hub.session(left).endpoint == Endpoint("192.0.2.2", PORT)
    assert hub.session(right).handshake
    hub.set_peer(left, ranges=[])
    assert not left.reaches("10.0.0.2")


def device_removes_peers(_left, hub, right):
    with hub.device() as device:
        device.remove_peer(right.key.public)
        device.remove_peer(right.key.public)
        assert right.key.public not in device.sessions()
    assert not right.reaches("10.0.0.2")


def device_raises_errors_and_leaks_no_files(left, hub, _right):
    with left.device() as device, socket.socket(type=socket.SOCK_DGRAM) as taken:
        taken.bind(("", PORT + 1))
        missing, files = KernelDevice("missing"), count_open_files()
        for call in (
            lambda: device.configure(left.key.private, PORT + 1),
            lambda: missing.remove_peer(hub.key.public),
            missing.sessions,
        ):
            try:
                call()
            except OSError, NetlinkError:
                continue
            raise AssertionError(f"{call} raised no error")
        device.set_peer(hub.key.public)
        assert hub.key.public in device.sessions()
        assert count_open_files() <= files

"""One node's tunnels.

All methods block, are called by one thread at a time, and raise NetworkDriverError and OSError.
"""

import errno
import ipaddress
import json
import math
import shutil
import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path as FilePath
from typing import Any

from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError, ObjView
from windlass.plugin.hostfs.files import write_atomically
from windlass_hostlib.encryption import TUNNELS, Report, Setting, Stage, Tunnel
from windlass_hostlib.hostnet.firewall import close_firewall, open_firewall
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.hostnet.traffic import ClusterTraffic, Port
from windlass_hostlib.nft_support import load_ruleset
from windlass_network.host_routes import HostRoutes
from windlass_network.netlink import add_address, ignoring, index_of, remove_link
from windlass_network.nftables.generation import read_generation
from windlass_network.wireguard import routing, ruleset
from windlass_network.wireguard.device import Device, Session, open_device
from windlass_network.wireguard.keys import Key, load_key
from windlass_network.wireguard.paths import Path
from windlass_network.wireguard.plan import (
    INTERNAL,
    Endpoint,
    Member,
    allowed_ranges,
    hidden_control_planes,
    member_of,
    plan_peers,
)
from windlass_network.wireguard.site import Site

DISCARD_PORT = 9
TRY_SECONDS = 0.005
"""How long the packets to a relayed peer take a direct path that is being tried. The response may come later."""
SAVE_SECONDS = 30.0
SCOPE_LINK = 253


class Mesh:
    """One node's view of the mesh.

    `sync` plans `peers`, and finds the `firewall_problems` and the control planes' addresses that are `taken` here.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
        self.peers: Sequence[Member] = ()
        self.firewall_problems: Sequence[str] = ()
        self.host_ports: Sequence[Port] = ()
        self.taken: Sequence[str] = ()
        self.save_problem = ""
        """Why the file of the tunnels is out of date."""
        self.key = Key("", "")
        self._own: Member | None = None
        self._setting = Setting()
        self._device: Device | None = None
        self._configured: object = None
        self._paths: dict[str, Path] = {}
        self._ranges: dict[str, list[str]] = {}
        self._sessions: dict[str, Session] = {}
        self._addresses: Sequence[str] = ()
        self._filtered: object = None
        self._saved: tuple[float, list[Tunnel]] = (-math.inf, [])

    def load_key(self, node: ObjView, setting: Setting) -> None:
        """Choose the key. A node that was removed and has joined again gets a new one."""
        self._site.directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.key = load_key(self._site.directory / "key.json", f"{node['metadata']['uid']} {setting.rotation}")

    def sync(
        self,
        netlink: Any,
        node: ObjView,
        nodes: Sequence[ObjView],
        setting: Setting,
        host: HostRoutes,
        servers: Sequence[str],
    ) -> None:
        """Apply everything but the peers' paths. The filter comes first, so that a failure leaves the node closed."""
        site = self._site
        published = member_of(node)
        assert published is not None
        report = replace(published.report, port=site.port, is_private=site.is_private)
        own = self._own = replace(published, report=report, address=site.config.node_ip if published.address else "")
        self._addresses = _own_addresses(site, servers)
        self._setting = setting
        self.peers = plan_peers(own, nodes, host, servers, site.config.cluster_cidrs)
        self._filter(own, host)
        if not self.key.private:
            return
        self._open(netlink, own, is_published=published.report.key == self.key.public)
        self.route(netlink)
        hidden = hidden_control_planes(own, nodes, servers)
        self.taken = list(filter(host.vital_address_in, hidden))
        rules = list(routing.plan_rules(own, setting.plain_ports, host.addresses, hidden))
        routing.sync_rules(netlink, rules)

    def _filter(self, own: Member, host: HostRoutes) -> None:
        config = self._site.config
        link = self._site.link
        taken = {own.address, *(peer.address for peer in self.peers)}
        on_link = [route.network for route in host.specific if not route.gateway]
        servers = [
            address
            for address in config.api_addresses
            if address not in taken and any(ipaddress.ip_address(address) in lan for lan in on_link)
        ]
        ranges = config.cluster_cidrs, config.service_cidrs
        wanted = ruleset.ruleset(
            ruleset.TablePlan(link, self._site.bridge, own, self.peers, self._setting, *ranges, servers), host
        )
        traffic = ClusterTraffic(
            link,
            sorted({4, *(network.version for network in own.ranges), 6 if ":" in own.address else 4}),
            udp_port=self._site.port,
            host_ports=self.host_ports,
            # Pods arrive masqueraded, with an address of their node's pod range.
            tunnel_machines=[str(INTERNAL), *(peer.address for peer in self.peers if peer.address)],
        )
        if (wanted, traffic, read_generation()) != self._filtered:
            load_ruleset(wanted)
            self.firewall_problems = open_firewall(traffic)
            self._filtered = wanted, traffic, read_generation()

    def _open(self, netlink: Any, own: Member, *, is_published: bool) -> None:
        """Create and configure the link. A new key is used only once the peers can know it."""
        site = self._site
        is_new = index_of(site.link) is None
        self._device = open_device(netlink, site.link)
        index = index_of(site.link)
        wanted = index, self.key, site.mtu
        if index is None:
            return
        netlink.link("set", index=index, mtu=site.mtu)
        # While nodes switch, a response may take the other tunnel. Only a loose check accepts that.
        settings = {f"{site.link}/forwarding": "1", f"{site.link}/rp_filter": "2", f"{site.plain_link}/rp_filter": "2"}
        for name, value in settings.items():
            with suppress(FileNotFoundError):
                FilePath("/proc/sys/net/ipv4/conf", name).write_text(value)
        for network in own.ranges:  # masquerading takes it, as on the plain tunnel
            add_address(netlink, index, f"{network.network_address}/{network.max_prefixlen}")
        for address in (own.relay_address, own.probe_address):
            with ignoring(errno.EEXIST):
                netlink.addr("add", index=index, address=address, prefixlen=32, scope=SCOPE_LINK)
        if wanted == self._configured or not (is_published or is_new):
            netlink.link("set", index=index, state="up")
            return
        is_rekeyed = self._configured is not None
        try:
            self._device.configure(self.key.private, site.port)
            netlink.link("set", index=index, state="up")
            # `wireguard-go` opens its port only when the link is up.
            self._device.configure(self.key.private, site.port)
        except (OSError, NetlinkError) as error:
            raise NetworkDriverError(
                f"WireGuard cannot use UDP port {site.port} ({error}); set `wireguard_port`"
            ) from error
        for key in self._device.sessions() if is_rekeyed else ():
            self._device.remove_peer(key)
        self._configured = wanted

    def route(self, netlink: Any) -> None:
        """Apply the routes, whose MTU depends on the paths."""
        if self._own:
            index = index_of(self._site.link)
            if index:
                is_used = self._setting.stage is not Stage.PREPARED
                routes = routing.plan_routes(self._own, self.peers, self.relayed(), self._site.mtu, is_used=is_used)
                routing.sync_routes(netlink, index, list(routes))

    def relayed(self) -> set[str]:
        """Return the names of the peers that were last heard through a relay."""
        return {name for name, path in self._paths.items() if path.working and path.working.is_relayed}

    def tend(self, now: float) -> None:
        """Give the device exactly the planned peers, and look after the path to each."""
        device = self._device
        if device is None or self._own is None:
            return
        self._sessions = device.sessions()
        allowed = allowed_ranges(self.peers)
        for key in self._sessions.keys() - {peer.report.key for peer in self.peers}:
            device.remove_peer(key)
        self._paths = {peer.name: self._paths.get(peer.name) or Path() for peer in self.peers}
        before = self._ranges
        self._ranges = {}
        for peer in sorted(self.peers, key=lambda peer: not peer.is_relay):
            key = peer.report.key
            prefers_relay = peer.report.is_private or self._site.is_private
            step = self._paths[peer.name].step(now, peer, self._sessions.get(key), prefers_relay=prefers_relay)
            if step.restarts and key in self._sessions:
                device.remove_peer(key)  # that also forgets its last handshake's time, in case its clock was set back
            if step.restarts or before.get(key) != allowed[peer.name]:
                device.set_peer(key, step.endpoint, allowed[peer.name])
            self._ranges[key] = allowed[peer.name]
            if step.probes:
                _probe(peer)
            if step.tries:
                _try_direct(device, peer, step.tries, self._paths[peer.name].working)
        self._save(now)

    def tunnels(self, now: float) -> list[Tunnel]:
        """Return the state of each tunnel."""
        found = []
        for peer in self.peers:
            path = self._paths.get(peer.name, Path())
            session = self._sessions.get(peer.report.key, Session())
            relay = peer.relay or "a relay" if path.working and path.working.is_relayed else ""
            tried = [str(candidate) for candidate in peer.candidates if candidate.port == peer.report.port]
            found.append(Tunnel(peer.name, path.is_up(now), str(path.working or ""), relay, session.handshake, tried))
        return sorted(found)

    def _save(self, now: float) -> None:
        """Write the tunnels for `status` and `doctor`. A handshake alone waits a while, to spare the disk."""
        tunnels = self.tunnels(now)
        (saved_at, saved) = self._saved
        is_same = [tunnel._replace(handshake=0) for tunnel in tunnels] == [
            tunnel._replace(handshake=0) for tunnel in saved
        ]
        if saved_at == -math.inf or (tunnels != saved and (not is_same or now - saved_at >= SAVE_SECONDS)):
            try:
                write_atomically(self._site.directory / TUNNELS, json.dumps(tunnels))
                self._saved = (now, tunnels)
                self.save_problem = ""
            except OSError as error:  # a full disk must not affect the tunnels
                self.save_problem = error.strerror or "an error"

    def report(self, now: float) -> Report:
        """Return what the other nodes need to know."""
        direct = []
        for peer in self.peers:
            path = self._paths.get(peer.name)
            if path and path.working and not path.working.is_relayed:
                direct.append((peer, path.working))
        is_relay = self._own is not None and self._own.is_relay
        seen = {peer.name: list(at) for peer, at in direct if is_relay and at.address not in peer.report.addresses}
        relays = sorted(peer.name for peer, _ in direct if peer.is_relay and self._paths[peer.name].is_up(now))
        return Report(self.key.public, self._site.port, self._site.is_private, self._addresses, relays, seen)


def _own_addresses(site: Site, servers: Sequence[str]) -> list[str]:
    """Return this machine's addresses.

    They are the Node address if it is a real one, and those from which the machine reaches the API and the internet.
    """
    found = [] if site.is_private else [site.config.node_ip]
    for target in (*servers, "192.0.2.1"):  # a documentation address; nothing is sent
        with (
            suppress(OSError),
            socket.socket(socket.AF_INET6 if ":" in target else socket.AF_INET, socket.SOCK_DGRAM) as probe,
        ):
            probe.connect((target, site.port))
            found.append(probe.getsockname()[0])
    return [
        address
        for address in dict.fromkeys(found)
        if not (ipaddress.ip_address(address).is_loopback or (site.is_private and address == site.config.node_ip))
    ]


def _probe(peer: Member) -> None:
    """Send a SYN through the tunnel. The peer's kernel responds with a reset, even if its agent is not running."""
    with suppress(OSError), socket.socket() as probe:
        probe.setblocking(False)
        probe.connect((peer.probe_address, DISCARD_PORT))


def _try_direct(device: Device, peer: Member, endpoints: Sequence[Endpoint], relayed: Endpoint | None) -> None:
    key = peer.report.key
    for endpoint in endpoints:
        device.set_peer(key, endpoint)
        before = device.sessions().get(key, Session())
        _probe(peer)
        time.sleep(TRY_SECONDS)
        after = device.sessions().get(key, Session())
        if after.received_bytes != before.received_bytes and after.endpoint == endpoint:
            return
    device.set_peer(key, relayed)


def remove_all(site: Site, netlink: Any) -> None:
    """Undo everything, and delete the key. The filter goes last."""
    routing.sync_rules(netlink, ())
    remove_link(netlink, site.link)
    close_firewall(site.link)
    if find_tool("nft"):
        run_tool("nft", "-f", "-", stdin=ruleset.REMOVAL)
    shutil.rmtree(site.directory)

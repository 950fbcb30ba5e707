"""Simulate several hosts on one machine: each is a network namespace on the cluster's underlay bridge.

Names are derived from the data directory, so that clusters on one machine do not collide. A namespace is entered with
`nsenter --net=`, because `ip netns exec` also remounts /sys, where container runtimes then find no cgroups.
"""

import hashlib
import ipaddress
import json
import os
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError, NetworkDriverError, WindlassError
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass_cluster.hosts.host_network import link_exists
from windlass_hostlib.host_access import MANAGER_PORT
from windlass_hostlib.hostnet.br_netfilter import load_br_netfilter
from windlass_hostlib.hostnet.firewall import close_firewall, open_firewall
from windlass_hostlib.hostnet.traffic import ClusterTraffic, Port

NETNS_DIR = Path("/run/netns")
NEEDED = ("ip", "nsenter")
POOL = ipaddress.IPv4Network("10.88.0.0/16")
MAX_HOSTS = 250
"""The underlay is a /24."""
COMMAND_SECONDS = 300
"""`ip` waits for a lock that the kernel holds while it removes the network namespaces of thousands of pods."""


class HostError(WindlassError):
    """A host's namespace or link could not be created, changed or removed."""


@dataclass(frozen=True, slots=True)
class Host:
    """One host. `link` is the bridge's end of its veth pair; the other end is the host's eth0."""

    name: str
    ip: str
    namespace: str
    link: str

    @property
    def exists(self) -> bool:
        """Whether its network namespace exists."""
        return (NETNS_DIR / self.namespace).exists()

    def enter(self, command: Sequence[str]) -> list[str]:
        """Wrap a command so that it runs in the host's network namespace."""
        return ["nsenter", f"--net={NETNS_DIR / self.namespace}", *command]


@dataclass(frozen=True, slots=True)
class Underlay:
    """The bridge that connects the hosts. `tag` identifies the cluster. This machine has the first address."""

    tag: str
    network: ipaddress.IPv4Network

    @property
    def bridge(self) -> str:
        """The bridge's name."""
        return f"wlu{self.tag}"

    @property
    def address(self) -> str:
        """The address at which the hosts reach this machine and the API server."""
        return str(self.network.network_address + 1)

    def hosts(self, count: int) -> list[Host]:
        """Return the hosts node1 to nodeN."""
        return [
            Host(
                f"node{number}",
                str(self.network.network_address + 1 + number),
                f"wl{self.tag}-node{number}",
                f"wl{self.tag}n{number}",
            )
            for number in range(1, count + 1)
        ]


def cluster_tag(data_dir: DataDir) -> str:
    """Derive a short name from the cluster's data directory."""
    return hashlib.sha256(str(data_dir.root).encode()).hexdigest()[:6]


def runtime_dir(data_dir: DataDir) -> Path:
    """Return the directory of the daemons' sockets. Root's is short, because a socket path has at most 107 bytes."""
    if os.geteuid() == 0 and os.access("/run", os.W_OK):
        return Path("/run") / f"windlass-{cluster_tag(data_dir)}"
    return data_dir.run / "daemons"


def choose_network(tag: str, used: Iterable[str]) -> ipaddress.IPv4Network:
    """Choose an unused range for the underlay. Pure. Raises ConfigError if all are in use."""
    ranges = [ipaddress.ip_network(text, strict=False) for text in used]
    taken = [known for known in ranges if isinstance(known, ipaddress.IPv4Network) and known.prefixlen]
    candidates = list(POOL.subnets(new_prefix=24))
    start = int(tag, 16) % len(candidates)
    for network in [*candidates[start:], *candidates[:start]]:
        if not any(known.overlaps(network) for known in taken):
            return network
    raise ConfigError(f"every range of {POOL} is in use on this machine")


def used_ranges() -> list[str]:
    """Return the targets of this machine's routes."""
    routes = json.loads(_ip("-json", "route", "show", "table", "all") or "[]")
    return [route["dst"] for route in routes if route.get("dst", "default") != "default"]


def check_possible(count: int) -> None:
    """Raise ConfigError if this machine cannot run hosts. Creates nothing."""
    privileges = lacking(Ability.MOUNT | Ability.NAMESPACES | Ability.NETWORK)
    if privileges:
        raise ConfigError(f"--nodes creates network namespaces, which requires {privileges}; {remedy()}")
    missing = [name for name in NEEDED if shutil.which(name) is None]
    if missing:
        raise ConfigError(f"--nodes needs the command {missing[0]}: {install_hint('iproute2', 'util-linux')}")
    if count > MAX_HOSTS:
        raise ConfigError(f"--nodes {count}: the maximum is {MAX_HOSTS}")


def create_hosts(underlay: Underlay, hosts: Sequence[Host], api_port: int) -> list[str]:
    """Create the bridge and the missing hosts, and open the control plane's ports for them. Raises HostError.

    Their pods have their addresses here, so they get no other port. Return advice for each firewall that could not be
    opened.
    """
    load_br_netfilter()  # if an agent loaded it from its namespace, this machine's bridges would all be filtered
    if not link_exists(underlay.bridge):
        _ip("link", "add", underlay.bridge, "type", "bridge")
        prefix = underlay.network.prefixlen
        _ip("address", "add", f"{underlay.address}/{prefix}", "dev", underlay.bridge)
        _ip("link", "set", underlay.bridge, "up")
    for host in hosts:
        if not host.exists:
            _create_host(underlay, host)
    return open_firewall(ClusterTraffic(underlay.bridge, host_ports=[Port("tcp", api_port), MANAGER_PORT]))


def _create_host(underlay: Underlay, host: Host) -> None:
    _remove_link(host.link)
    _ip("netns", "add", host.namespace)
    try:
        _ip("link", "add", host.link, "type", "veth", "peer", "name", "eth0", "netns", host.namespace)
        _ip("link", "set", host.link, "master", underlay.bridge, "up")
        inside = ("-n", host.namespace)
        _ip(*inside, "link", "set", "lo", "up")
        _ip(*inside, "address", "add", f"{host.ip}/{underlay.network.prefixlen}", "dev", "eth0")
        _ip(*inside, "link", "set", "eth0", "up")
    except HostError:
        _ip("netns", "delete", host.namespace)
        raise


def remove_hosts(underlay: Underlay, hosts: Sequence[Host]) -> list[str]:
    """Remove namespaces, links, the bridge and its firewall rules; return what could not be removed."""
    problems: list[str] = []
    for host in hosts:
        try:
            _remove_link(host.link)
            if host.exists:
                _ip("netns", "delete", host.namespace)
        except HostError as error:
            problems.append(str(error))
    try:
        _remove_link(underlay.bridge)
        close_firewall(underlay.bridge)
    except (HostError, NetworkDriverError) as error:
        problems.append(str(error))
    return problems


def connect(host: Host, *, connected: bool) -> None:
    """Connect the host to the bridge, or disconnect it. Raises HostError."""
    _ip("link", "set", host.link, "up" if connected else "down")


def is_connected(host: Host) -> bool:
    """Return whether the host is connected to the bridge."""
    links = json.loads(_ip("-json", "link", "show", host.link) or "[]") if link_exists(host.link) else []
    return any("UP" in link.get("flags", ()) for link in links)


def route_pods(underlay: Underlay, host: Host, pod_cidr: str) -> bool:
    """Add a route to a host's pods, for the API server's proxy. Return False if the range is in use on this machine."""
    try:
        _ip("route", "add", pod_cidr, "via", host.ip, "dev", underlay.bridge)
    except HostError as error:
        shown = _ip("route", "show", pod_cidr)
        if not shown.strip():
            raise HostError(str(error)) from error
        return f"via {host.ip} " in shown
    return True


def _remove_link(name: str) -> None:
    if link_exists(name):
        _ip("link", "delete", name)


def _ip(*arguments: str) -> str:
    done = subprocess.run(  # noqa: S603 - our own command
        ["ip", *arguments],  # noqa: S607 - its location differs between systems
        capture_output=True,
        text=True,
        check=False,
        timeout=COMMAND_SECONDS,
    )
    if done.returncode != 0:
        raise HostError(f"ip {' '.join(arguments)}: {done.stderr.strip()}")
    return done.stdout

"""The veth pair between a gateway and a pod, and the rules at its ends. Nothing is changed in the host's namespace.

All functions block, are safe to repeat, and raise OSError or NetworkDriverError.
"""

import json
import socket
from collections.abc import Sequence
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import NamedTuple

from windlass import NetworkDriverError
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.tools import run_tool

MAC = "02:77:6c:00:00:01"
"""Both ends have it. Without ARP, a link sends to its own address."""
TABLE = 7700
MARK = 0x1000000
POD_RULES = f"""
table ip windlass-docker
delete table ip windlass-docker
table ip windlass-docker {{
    chain prerouting {{
        type filter hook prerouting priority -150
        iifname "eth0" ct state new ct mark set ct mark | {MARK}
    }}
    chain output {{
        type route hook output priority -150
        ct mark & {MARK} != 0 meta mark set meta mark | {MARK}
    }}
}}
"""
"""A neighbour can also connect through a published port. Those replies must return the way that the request came."""
GATEWAY_RULES = """
table ip windlass-gateway
delete table ip windlass-gateway
table ip windlass-gateway {{
    chain prerouting {{
        type nat hook prerouting priority -100
        iifname "wl*" accept
        meta l4proto udp ct mark set {mark}
        {forwarding}
    }}
    chain forward {{
        type filter hook forward priority 0; policy drop
        ct state established,related accept
        ct status dnat oifname "wl*" accept
        ct state new iifname "wl*" ip daddr {{ {subnets} }} accept
    }}
    chain postrouting {{
        type nat hook postrouting priority 100
        ip daddr {{ {subnets} }} masquerade
    }}
}}
"""


class End(NamedTuple):
    """A running container that has a network namespace."""

    id: str
    pid: int

    @property
    def netns_path(self) -> str:
        """The path of that namespace."""
        return f"/proc/{self.pid}/ns/net"

    @property
    def link(self) -> str:
        """The name of the link that leads to it."""
        return f"wl{self.id[:12]}"


def connect(gateway: End, sandbox: End, subnets: Sequence[str]) -> str:
    """Route a pod's traffic for the subnets through a gateway. Return the pod's address, or '' if it has none yet."""
    with entered(sandbox.netns_path):
        links = json.loads(run_tool("ip", "-json", "-4", "address"))
    entries = (entry for link in links if link.get("ifname") == "eth0" for entry in link["addr_info"])
    address = next((str(entry["local"]) for entry in entries), "")
    if not address:
        return ""
    for subnet in subnets:
        if ip_address(address) in ip_network(subnet, strict=False):
            raise NetworkDriverError(f"the subnet {subnet} overlaps that of the pods; give the network another one")
    with entered(gateway.netns_path):
        commands = [f"link set {sandbox.link} arp off up", f"route replace {address} dev {sandbox.link}"]
        if sandbox.link not in dict(socket.if_nameindex()).values():
            peer = f"peer name {gateway.link} address {MAC} netns {sandbox.pid}"
            commands.insert(0, f"link add {sandbox.link} address {MAC} type veth {peer}")
        _run_ip(commands)
    with entered(sandbox.netns_path):
        # The strict filter would drop what a neighbour sends to a published port.
        Path("/proc/sys/net/ipv4/conf/eth0/rp_filter").write_text("2")
        run_tool("nft", "-f", "-", stdin=POD_RULES)
        commands = [f"link set {gateway.link} arp off up"]
        commands += [f"route replace {subnet} dev {gateway.link} src {address} table {TABLE}" for subnet in subnets]
        if not run_tool("ip", "rule", "list", "priority", str(TABLE)).strip():
            commands.append(f"rule add priority {TABLE} fwmark 0/{MARK} table {TABLE}")
        _run_ip(commands)
    return address


def forward(gateway: End, subnets: Sequence[str], backends: Sequence[str], *, is_new: bool) -> None:
    """Spread the connections that reach a gateway over the addresses of pods."""
    from pyroute2.netlink.exceptions import NetlinkError  # noqa: PLC0415 - it is large, and few nodes have gateways
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTSocket  # noqa: PLC0415

    targets = ", ".join(f"{index} : {address}" for index, address in enumerate(backends))
    forwarding = f"dnat to numgen random mod {len(backends)} map {{ {targets} }}" if backends else ""
    rules = GATEWAY_RULES.format(mark=MARK, forwarding=forwarding, subnets=", ".join(subnets))
    with entered(gateway.netns_path):
        run_tool("nft", "-f", "-", stdin=rules)
        # A steady UDP flow would keep its destination for ever. One that has arrived before the first rules has no
        # mark.
        try:
            with NFCTSocket() as flows:
                flows.flush(mark=None if is_new else MARK)
        except NetlinkError as error:
            raise NetworkDriverError(f"cannot reset the UDP flows: {error}") from error


def _run_ip(commands: Sequence[str]) -> None:
    run_tool("ip", "-batch", "-", stdin="\n".join(commands) + "\n")

"""Manages the bridge, veth pairs, addresses and routes over netlink.

Every function blocks and is safe to repeat. `netlink` is a socket of the calling thread's network namespace.
A request costs pyroute2 about 1 ms, and a link in its response as much again, so a pod gets as few of both as possible.
"""

import errno
import ipaddress
import os
import socket
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError, NetworkInUseError
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.traffic import NODE_LINK
from windlass_network.bridge.forwarding import ignore_router_advertisements
from windlass_network.bridge.plan import SANDBOX_INTERFACE, VETH_PREFIX, NodePlan, SandboxPlan, link_alias, mac_address
from windlass_network.host_routes import UNICAST
from windlass_network.netlink import LOOPBACK, MISSING, add_address, ignoring, index_of, remove_link
from windlass_network.nftables.bridged import filter_bridge

IFF_UP = 1
NO_MASTER = 0xFFFFFFFF
"""Filters a dump to links without a master, since Linux 5.15. An older kernel returns none."""
NODE_MARK = "windlass-node:"
"""A bridge's alias is this prefix and the directory of the node that created it, cut to `ALIAS_LENGTH`."""
ALIAS_LENGTH = 255


@contextmanager
def inside(netns_path: str) -> Iterator[Any]:
    """Move the thread into another network namespace, and yield a netlink socket of that."""
    with entered(netns_path), IPRoute() as netlink:
        yield netlink


def _allow_ipv6() -> None:
    """Enable IPv6 in a sandbox. Docker creates namespaces with IPv6 disabled."""
    for name in ("all", "lo", SANDBOX_INTERFACE):
        switch = Path(f"/proc/sys/net/ipv6/conf/{name}/disable_ipv6")
        if switch.read_text().strip() != "0":
            switch.write_text("0")


def _forbid_ipv6(link: str) -> None:
    """Give a link no IPv6 address or route. A bridge still switches IPv6 through such a port."""
    switch = Path(f"/proc/sys/net/ipv6/conf/{link}/disable_ipv6")
    if os.access(switch, os.W_OK):  # the kernel may lack IPv6, and /proc/sys may be read-only in a container
        switch.write_text("1")


def remove_former_addresses(netlink: Any, name: str, plan: NodePlan, cluster_cidrs: Sequence[str]) -> None:
    """Remove a link's addresses from a pod range that the node no longer has.

    They would hide that range's new owner.
    """
    index = index_of(name)
    if index is None:
        return
    cluster = [ipaddress.ip_network(cidr, strict=False) for cidr in cluster_cidrs]
    for address in map(ipaddress.ip_interface, _addresses(netlink, index)):
        if any(address.ip in network for network in cluster) and not any(
            address.ip in network for network in plan.ranges
        ):
            netlink.addr("del", index=index, address=str(address.ip), prefixlen=address.network.prefixlen)


def check_owner(netlink: Any, bridge: str, state_dir: str) -> None:
    """Reject a bridge of a node with another data directory, whose pods' links would be collected as leftovers."""
    index = index_of(bridge)
    alias = str(netlink.get_links(index)[0].get_attr("IFLA_IFALIAS") or "") if index is not None else ""
    holder = alias.removeprefix(NODE_MARK)
    if alias.startswith(NODE_MARK) and alias != _mark(state_dir) and Path(holder).exists():
        raise NetworkInUseError(
            f"bridge {bridge} is in use by the node in {holder}: stop that cluster, or run this one in its own "
            "network namespace (`windlass up --nodes 1`)"
        )


def is_foreign(netlink: Any, bridge: str) -> bool:
    """Return whether a link of that name exists that no Windlass node has created."""
    index = index_of(bridge)
    if index is None:
        return False
    link = netlink.get_links(index)[0]
    is_marked = str(link.get_attr("IFLA_IFALIAS") or "").startswith(NODE_MARK)
    return not is_marked and link.get_attr("IFLA_ADDRESS") != mac_address(bridge)


def _mark(state_dir: str) -> str:
    return f"{NODE_MARK}{state_dir}"[:ALIAS_LENGTH]


def ensure_bridge(netlink: Any, plan: NodePlan, mtu: int, state_dir: str) -> int:
    """Create the bridge with its addresses, and return its index."""
    index = index_of(plan.bridge)
    if index is None:
        with ignoring(errno.EEXIST):
            netlink.link("add", ifname=plan.bridge, kind="bridge", address=mac_address(plan.bridge))
        index = index_of(plan.bridge)
        if index is None:
            raise NetworkDriverError(f"bridge {plan.bridge} was deleted while it was being created")
    filter_bridge(netlink, index)
    ignore_router_advertisements(plan.bridge)
    for address in plan.gateways:
        add_address(netlink, index, address)
    netlink.link("set", index=index, state="up", mtu=mtu, ifalias=_mark(state_dir))
    for port in _detached_links(netlink.get_links(), plan.bridge, index):
        netlink.link("set", index=port, master=index, state="up")
        netlink.brport("set", index=port, mode=1)
    return index


def _detached_links(links: Iterable[Any], bridge: str, index: int) -> list[int]:
    """Return the sandbox links that are not ports of the bridge, as happens when the bridge was deleted."""
    mark = link_alias(bridge, "")
    return [
        int(link["index"])
        for link in links
        if str(link.get_attr("IFLA_IFALIAS") or "").startswith(mark) and link.get_attr("IFLA_MASTER") != index
    ]


def _addresses(netlink: Any, index: int, like: Iterable[str] = ("0.0.0.0/0", "::/0")) -> set[str]:
    """Return a link's addresses with their prefix lengths, in the IP families of `like`."""
    families = {socket.AF_INET6 if ":" in address else socket.AF_INET for address in like}
    found = (entry for family in families for entry in netlink.get_addr(family=family, index=index))
    return {f"{entry.get_attr('IFA_ADDRESS')}/{entry['prefixlen']}" for entry in found}


def _kind(link: Any) -> str:
    info = link.get_attr("IFLA_LINKINFO")
    return str(info.get_attr("IFLA_INFO_KIND") or "") if info is not None else ""


def bridges(netlink: Any, names: Iterable[str]) -> dict[str, bool]:
    """Return those of the named links that are bridges, and for each whether it is a Windlass node's."""
    found = {}
    for name in names:
        with suppress(NetlinkError):  # the link was removed meanwhile
            link = netlink.link("get", ifname=name)[0]
            if _kind(link) == "bridge":
                found[name] = str(link.get_attr("IFLA_IFALIAS") or "").startswith(NODE_MARK)
    return found


def virtual_links(netlink: Any) -> list[str]:
    """Return the names of bridges, tunnels and similar links: their owners usually need IP forwarding."""
    return [str(link.get_attr("IFLA_IFNAME")) for link in netlink.get_links() if _kind(link) not in {"", "veth"}]


def find_underlay(netlink: Any, address: str) -> tuple[str, int]:
    """Return the name of the link that has an address, or '', and the MTU of the path to other machines.

    A loopback, dummy or portless link carries no packets, so its MTU does not apply to that path.
    """
    for found in netlink.get_addr(family=socket.AF_INET6 if ":" in address else socket.AF_INET):
        if address in (found.get_attr("IFA_ADDRESS"), found.get_attr("IFA_LOCAL")):
            link = netlink.get_links(found["index"])[0]
            name = str(link.get_attr("IFLA_IFNAME"))
            leads_nowhere = name in {"lo", NODE_LINK} or _kind(link) == "dummy"
            return name, default_mtu(netlink) if leads_nowhere else int(link.get_attr("IFLA_MTU"))
    return "", default_mtu(netlink)


def find_damage(netlink: Any, plan: NodePlan) -> str:
    """Return what is missing of the node's network, or ''.

    This runs every few seconds, so it reads only detached links, and only the node's IP families.
    """
    index = index_of(plan.bridge)
    if index is None:
        return f"bridge {plan.bridge} no longer exists"
    if not netlink.get_links(index)[0]["flags"] & IFF_UP:
        return f"bridge {plan.bridge} is down"
    present = _addresses(netlink, index, plan.gateways)
    missing = [address for address in plan.gateways if address not in present]
    if missing:
        return f"bridge {plan.bridge} has lost its address {missing[0]}"
    alone = netlink.link("dump", dump_filter=bool, master=NO_MASTER)
    detached = _detached_links(alone, plan.bridge, index)
    return f"{len(detached)} pod interfaces are detached from bridge {plan.bridge}" if detached else ""


def default_mtu(netlink: Any) -> int:
    """Return the MTU of the default route's link, or 1500 if there is none.

    Rejecting routes are skipped: they name the loopback link, whose MTU is too large for a bridge.
    """
    for route in netlink.get_default_routes():
        output = route.get_attr("RTA_OIF")
        if output and route["type"] == UNICAST:
            return int(netlink.get_links(output)[0].get_attr("IFLA_MTU"))
    return 1500


def attach(netlink: Any, plan: SandboxPlan, *, bridge: int, netns_path: str, mtu: int) -> None:
    """Create the veth pair: eth0 in the sandbox, and a port of the bridge on the host."""
    with entered(netns_path):
        has_pair = index_of(SANDBOX_INTERFACE) is not None
    if not has_pair:
        _create_veth(netlink, plan, netns_path, mtu)
    index = index_of(plan.host_interface)
    if index is None:
        raise NetworkDriverError(f"host interface {plan.host_interface} is missing; the sandbox must be recreated")
    with inside(netns_path) as sandbox:
        _configure_inside(sandbox, plan)
    _forbid_ipv6(plan.host_interface)  # otherwise each pod adds three entries to every dump of the host's routes
    netlink.link("set", index=index, master=bridge, state="up", ifalias=plan.alias)
    netlink.brport("set", index=index, mode=1)


def finish_sandbox(netns_path: str, ips: Sequence[str]) -> None:
    """Do what CNI plugins leave to their caller: bring loopback up, and remove an address that no policy knows."""
    with inside(netns_path) as sandbox:
        sandbox.link("set", index=LOOPBACK, state="up")
        if not any(":" in ip for ip in ips):
            _forbid_ipv6(SANDBOX_INTERFACE)


def _create_veth(netlink: Any, plan: SandboxPlan, netns_path: str, mtu: int) -> None:
    """Create the pair with one end in the sandbox, after removing the leftover of an interrupted attempt."""
    remove_link(netlink, plan.host_interface)
    with Path(netns_path).open("rb", 0) as namespace:
        peer = {"ifname": SANDBOX_INTERFACE, "net_ns_fd": namespace.fileno(), "address": plan.mac, "mtu": mtu}
        netlink.link("add", ifname=plan.host_interface, kind="veth", peer=peer, mtu=mtu)


def _configure_inside(sandbox: Any, plan: SandboxPlan) -> None:
    index = index_of(SANDBOX_INTERFACE)
    if index is None:
        raise NetworkDriverError("eth0 did not appear in the sandbox")
    if any(":" in address for address in plan.addresses):
        _allow_ipv6()
    else:
        _forbid_ipv6(SANDBOX_INTERFACE)  # neighbours could reach its link-local address, which no policy knows
    sandbox.link("set", index=LOOPBACK, state="up")
    for address in plan.addresses:
        add_address(sandbox, index, address)
    sandbox.link("set", index=index, state="up")
    for gateway in plan.gateways:
        target = "::/0" if ":" in gateway else "0.0.0.0/0"
        with ignoring(errno.EEXIST):
            sandbox.route("add", dst=target, gateway=gateway, oif=index)


def set_mtu(netlink: Any, host_interface: str, netns_path: str, mtu: int) -> None:
    """Change the MTU of both ends of a sandbox's link, unless the sandbox was removed meanwhile."""
    with suppress(FileNotFoundError), ignoring(*MISSING), inside(netns_path) as sandbox:
        index = index_of(SANDBOX_INTERFACE)
        if index is not None:
            sandbox.link("set", index=index, mtu=mtu)
    index = index_of(host_interface)
    if index is not None:
        with ignoring(*MISSING):
            netlink.link("set", index=index, mtu=mtu)


def verify(netlink: Any, plan: SandboxPlan, *, bridge: int, netns_path: str) -> int:
    """Return an attachment's MTU. Raises NetworkDriverError naming what is wrong with it."""
    index = index_of(plan.host_interface)
    if index is None:
        raise NetworkDriverError(f"interface {plan.host_interface} is missing on the host")
    link = netlink.get_links(index)[0]
    if link.get_attr("IFLA_MASTER") != bridge:
        raise NetworkDriverError(f"interface {plan.host_interface} is not attached to the bridge")
    with inside(netns_path) as sandbox:
        inner = index_of(SANDBOX_INTERFACE)
        if inner is None:
            raise NetworkDriverError("eth0 is missing in the sandbox")
        present = _addresses(sandbox, inner, plan.addresses)
        missing = [a for a in plan.addresses if a not in present]
        if missing:
            raise NetworkDriverError(f"address {missing[0]} is missing in the sandbox")
    return int(link.get_attr("IFLA_MTU"))


def collect(netlink: Any, bridge: str, keep: Collection[str]) -> list[str]:
    """Remove this bridge's veth links except those in `keep`, and return their names. Other links are left alone."""
    removed: list[str] = []
    bridge_index = index_of(bridge)
    for link in netlink.get_links():
        name = str(link.get_attr("IFLA_IFNAME"))
        alias = str(link.get_attr("IFLA_IFALIAS") or "")
        port = bridge_index is not None and link.get_attr("IFLA_MASTER") == bridge_index
        ours = name.startswith(VETH_PREFIX) and (port or alias.startswith(f"windlass:{bridge}:"))
        if ours and name not in keep:
            remove_link(netlink, name)
            removed.append(name)
    return removed


def remove_node(netlink: Any, bridge: str) -> None:
    """Remove the bridge and its pods' links."""
    collect(netlink, bridge, ())
    remove_link(netlink, bridge)

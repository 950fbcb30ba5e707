"""Manages the path to other nodes over netlink: the tunnel interface, its forwarding and neighbour entries, and routes.

Every function blocks and is safe to repeat. Windlass's routes have their own protocol number, and no others are
changed.
"""

import socket
from collections.abc import Sequence
from typing import Any

from windlass import NetworkDriverError
from windlass_network.bridge.forwarding import ignore_router_advertisements
from windlass_network.bridge.peers_plan import OverlayPlan, PeerRoute
from windlass_network.host_routes import PEER_ROUTES
from windlass_network.netlink import MISSING, add_address, ignoring, index_of, remove_link

PERMANENT = 0x80
SELF = 0x02
"""NTF_SELF: the entry is the tunnel's, not a bridge's. Without it, the kernel replaces nothing."""
_FAMILIES = (socket.AF_INET, socket.AF_INET6)


def ensure_overlay(netlink: Any, plan: OverlayPlan) -> int:
    """Create the tunnel interface, or replace one that differs from the plan. Return its index."""
    index = index_of(plan.interface)
    if index is not None and not _as_planned(netlink, index, plan):
        remove_link(netlink, plan.interface)
        index = None
    if index is None:
        netlink.link(
            "add",
            ifname=plan.interface,
            kind="vxlan",
            address=plan.mac,
            vxlan_id=plan.vxlan_id,
            vxlan_port=plan.port,
            vxlan_learning=0,
            **{"vxlan_local6" if ":" in plan.local else "vxlan_local": plan.local},
        )
        index = index_of(plan.interface)
        if index is None:
            raise NetworkDriverError(f"interface {plan.interface} was deleted while it was being created")
    netlink.link("set", index=index, mtu=plan.mtu)
    ignore_router_advertisements(plan.interface)
    for address in plan.addresses:
        add_address(netlink, index, address)
    netlink.link("set", index=index, state="up")
    return index


def _as_planned(netlink: Any, index: int, plan: OverlayPlan) -> bool:
    link = netlink.get_links(index)[0]
    info = link.get_attr("IFLA_LINKINFO")
    data = info.get_attr("IFLA_INFO_DATA") if info is not None else None
    if data is None or info.get_attr("IFLA_INFO_KIND") != "vxlan":
        return False
    local = data.get_attr("IFLA_VXLAN_LOCAL6") if ":" in plan.local else data.get_attr("IFLA_VXLAN_LOCAL")
    found = (link.get_attr("IFLA_ADDRESS"), data.get_attr("IFLA_VXLAN_ID"), data.get_attr("IFLA_VXLAN_PORT"), local)
    return bool(found == (plan.mac, plan.vxlan_id, plan.port, plan.local))


def sync_peers(netlink: Any, routes: Sequence[PeerRoute], overlay: int | None, *, is_repair: bool = False) -> None:
    """Install exactly these routes. Entries are added before the routes that need them, and removed after them.

    `is_repair` means that these routes were installed before. No entry is obsolete then, and a search for such entries
    would list those of all pods.
    """
    if overlay is not None:
        _add_entries(netlink, overlay, routes)
    for route in routes:
        where = {"oif": overlay, "flags": ["onlink"]} if route.mac and overlay is not None else {}
        netlink.route("replace", dst=route.target, gateway=route.gateway, proto=PEER_ROUTES, **where)
    wanted = {route.target for route in routes}
    for family in _FAMILIES:
        for found in netlink.get_routes(family=family, proto=PEER_ROUTES):
            target = f"{found.get_attr('RTA_DST')}/{found['dst_len']}"
            if target not in wanted:
                with ignoring(*MISSING):
                    netlink.route("del", dst=target, proto=PEER_ROUTES, family=family)
    if overlay is not None and not is_repair:
        _remove_entries(netlink, overlay, routes)


def _add_entries(netlink: Any, overlay: int, routes: Sequence[PeerRoute]) -> None:
    for route in routes:
        netlink.fdb("replace", ifindex=overlay, lladdr=route.mac, dst=route.remote, state=PERMANENT, flags=SELF)
        netlink.neigh("replace", ifindex=overlay, dst=route.gateway, lladdr=route.mac, state=PERMANENT)


def _remove_entries(netlink: Any, overlay: int, routes: Sequence[PeerRoute]) -> None:
    neighbours = {r.gateway for r in routes}
    macs = {(r.mac, r.remote) for r in routes}
    for family in _FAMILIES:
        for found in netlink.get_neighbours(family=family, ifindex=overlay):
            address = found.get_attr("NDA_DST")
            if found["state"] & PERMANENT and address not in neighbours:
                with ignoring(*MISSING):
                    netlink.neigh("del", ifindex=overlay, dst=address, family=family)
    for found in netlink.get_neighbours(family=socket.AF_BRIDGE, ifindex=overlay):
        entry = (found.get_attr("NDA_LLADDR"), found.get_attr("NDA_DST"))
        if entry not in macs:
            with ignoring(*MISSING):
                netlink.fdb("del", ifindex=overlay, lladdr=entry[0], dst=entry[1], flags=SELF)

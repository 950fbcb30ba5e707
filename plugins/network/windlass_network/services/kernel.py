"""What the proxies need on the node besides rules: routes to the Service ranges, and a per-namespace lock.

All functions block and are safe to repeat.
"""

import errno
import ipaddress
import socket
from collections.abc import Collection, Sequence
from typing import Any

from windlass_network.host_routes import MAIN_TABLE, SERVICE_ROUTES, HostRoutes, overlaps
from windlass_network.netlink import LOOPBACK, ignoring

METRIC = 4_096
DEFAULT_TABLE = 253
"""The kernel consults this table for IPv4 when the main table has no route, not even a default one."""


def route_services(netlink: Any, cidrs: Sequence[str], sources: Sequence[str], host: HostRoutes) -> None:
    """Give the Service ranges a route of last resort, so that the node's own connections reach the output hook.

    Without any route, as on a laptop that is offline, `connect` fails before a rule can translate the address. The
    route leads to loopback. It must not win over the host's routes, or replies to a client with such an address would
    be lost.
    """
    netlink.link("set", index=LOOPBACK, state="up")
    wanted = set()
    for cidr in cidrs:
        network = ipaddress.ip_network(cidr)
        source = next((ip for ip in sources if ipaddress.ip_address(ip).version == network.version), None)
        # IPv6 has no default table, and a rejecting route, such as another network driver's, ends the lookup.
        rejected = any(
            overlaps(rejected, network) and (rejected.prefixlen or not host.defaults) for rejected in host.rejected
        )
        table = MAIN_TABLE if network.version == 6 or rejected else DEFAULT_TABLE
        for part in host.free(cidr) if table == MAIN_TABLE else [network]:
            route = {"dst": str(part), "oif": LOOPBACK, "priority": METRIC, "proto": SERVICE_ROUTES, "table": table}
            netlink.route("replace", **route, **({"prefsrc": source} if source else {}))
            wanted.add((table, str(part)))
    unroute_services(netlink, keep=wanted)


def unroute_services(netlink: Any, keep: Collection[tuple[int, str]] = ()) -> None:
    """Remove the routes of either proxy, except for those in `keep`, given by table and target."""
    for family in (socket.AF_INET, socket.AF_INET6):
        for route in list(netlink.get_routes(family=family, proto=SERVICE_ROUTES)):
            target = f"{route.get_attr('RTA_DST')}/{route['dst_len']}"
            if (route["table"], target) in keep:
                continue
            same = {key: route[key] for key in ("family", "table", "proto", "type", "scope")}
            with ignoring(errno.ESRCH):
                netlink.route("del", dst=target, **same)


def local_addresses(netlink: Any) -> set[str]:
    """Return the addresses of all links. On a point-to-point link, IFA_ADDRESS is the peer's."""
    return {entry.get_attr("IFA_LOCAL") or entry.get_attr("IFA_ADDRESS") for entry in netlink.get_addr()}


def claim_node() -> socket.socket | None:
    """Claim this network namespace for one proxy, until the process exits. Return None if another has claimed it.

    The lock is an abstract socket, whose name is unique per network namespace, as the table's is.
    """
    claim = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        claim.bind("\0windlass-nftables")
    except OSError as error:
        claim.close()
        if error.errno != errno.EADDRINUSE:
            raise
        return None
    return claim

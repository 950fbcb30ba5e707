"""Deletes conntrack entries, so that the next packet of a flow is matched against the rules again.

Only the first packet of a flow is translated by the rules. Its entry decides about all later ones, and a sender that
never pauses keeps that entry forever.
"""

import errno
import socket
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.nfnetlink.nfctsocket import IPS_DST_NAT, IPS_SEEN_REPLY, NFCTAttrTuple, NFCTSocket

from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.netlink import ignoring
from windlass_network.nftables.resets import provoke
from windlass_network.services.frontends import ANY_PROTOCOL, Endpoint, Frontend, family_of
from windlass_network.services.martians import is_loopback

PROTOCOLS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP, "sctp": socket.IPPROTO_SCTP}
PROTOCOL_NAMES = {number: name for name, number in PROTOCOLS.items()}
UDP_PROTOCOLS = ("udp", ANY_PROTOCOL)
FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
UNANSWERED = {"status": 0, "status_mask": IPS_SEEN_REPLY}
TO_SERVICES = {"mark": SERVICE_CONNECTION_MARK, "mark_mask": SERVICE_CONNECTION_MARK}
MAX_FILTERS = 4
"""Up to this many filtered deletions cost less than one dump, which takes the kernel 20 ms even without flows."""
SOCKET_REQUESTS = 1000
"""The sockets are replaced after so many requests, because pyroute2 keeps a message from each until they close."""
Route = tuple[str, str, int, str]
"""A frontend's protocol, its address ('' for a node port), its port, and the address of an endpoint."""


class Flow(NamedTuple):
    """A conntrack entry. `target` is what the sender addressed, and `receiver` is where the packets go."""

    protocol: int
    sender: Endpoint
    target: Endpoint
    receiver: Endpoint
    status: int = 0
    mark: int = 0


def removed_routes(before: Sequence[Frontend], now: Sequence[Frontend]) -> set[Route]:
    """Return the TCP and SCTP endpoints that frontends have lost. Pure."""
    return _routes(before) - _routes(now)


def reset_routes(before: Sequence[Frontend], now: Sequence[Frontend]) -> set[Route]:
    """Return the lost endpoints whose established connections must end. Pure."""
    return removed_routes([frontend for frontend in before if frontend.resets], now)


def _routes(frontends: Sequence[Frontend]) -> set[Route]:
    connected = (frontend for frontend in frontends if frontend.protocol not in UDP_PROTOCOLS)
    return {
        (frontend.protocol, frontend.address, frontend.port, end.address)
        for frontend in connected
        for end in frontend.endpoints
    }


class UdpFrontends:
    """The UDP frontends that the table translates, on a node with the addresses `local`. Pure."""

    def __init__(self, frontends: Iterable[Frontend], local: Collection[str]) -> None:
        self._local = {address for address in local if not is_loopback(address)}
        self._by_place = {
            (frontend.family, frontend.address, frontend.port): (frontend.spared, frozenset(frontend.endpoints))
            for frontend in frontends
            if frontend.endpoints and (not frontend.on_node or not frontend.address or frontend.address in self._local)
        }

    def is_stale(self, flow: Flow) -> bool:
        """Return whether the table would send a flow elsewhere than its entry does."""
        is_translated = bool(flow.status & IPS_DST_NAT)
        if is_translated and not flow.mark & SERVICE_CONNECTION_MARK:
            return False  # another program translated it
        endpoints = self._endpoints_at(flow.target)
        return flow.receiver not in endpoints if endpoints else is_translated

    def _endpoints_at(self, target: Endpoint) -> frozenset[Endpoint]:
        family = family_of(target.address)
        for address in (target.address, "") if target.address in self._local else (target.address,):
            spared, endpoints = self._by_place.get((family, address, target.port), ((), frozenset[Endpoint]()))
            if endpoints and target.address not in spared:
                return endpoints
        _, endpoints = self._by_place.get((family, target.address, 0), ((), frozenset[Endpoint]()))
        return frozenset(Endpoint(endpoint.address, target.port) for endpoint in endpoints)


class FlowTable:
    """The kernel's conntrack table, for one thread in one network namespace. All methods block.

    Its sockets stay open, because closing one blocks until the kernel has freed what nftables has just removed.
    """

    def __init__(self) -> None:
        self._sockets: dict[int, Any] = {}
        self._requests = 0
        self._filters = True

    def _open(self, family: int) -> Any:
        self._requests += 1
        if not self._requests % SOCKET_REQUESTS:
            self.close()
        if family not in self._sockets:
            self._sockets[family] = NFCTSocket(nfgen_family=family)
        return self._sockets[family]

    def close(self) -> None:
        """Close the sockets; the next call opens new ones."""
        while self._sockets:
            self._sockets.popitem()[1].close()

    def answered(self) -> list[Flow]:
        """Return the flows of both IP versions that have had a reply."""
        return [flow for flow in self._list(socket.AF_UNSPEC) if flow.status & IPS_SEEN_REPLY]

    def forget_stale_udp(self, frontends: UdpFrontends, version: int, ports: Collection[int] | None) -> None:
        """Delete the stale UDP flows of an IP version to these ports; None means to any port."""
        family = FAMILIES[version]
        port = next(iter(ports)) if ports is not None and len(ports) == 1 else None
        only = NFCTAttrTuple(family, proto=socket.IPPROTO_UDP, dport=port)
        for flow in self._list(family, tuple_orig=only):  # Linux before 5.8 ignores the filter
            is_listed = flow.protocol == socket.IPPROTO_UDP and (ports is None or flow.target.port in ports)
            if is_listed and frontends.is_stale(flow):
                self._delete(flow)

    def forget_unanswered(self, routes: Collection[Route]) -> None:
        """Delete the entries of connections without a reply.

        The kernel keeps those for two minutes. A client that retries, or reuses the source port, would reach the
        removed endpoint.
        """
        if self._filters and len(routes) <= MAX_FILTERS and not any(":" in end for *_, end in routes):
            try:
                for route in routes:
                    self._forget_filtered(route)
            except NetlinkError:  # Linux before 6.11 does not support the filter
                self._filters = False
            else:
                return
        self._forget_listed(routes)

    def _forget_filtered(self, route: Route) -> None:
        """Delete by a kernel-side filter.

        IPv4 only: with an IPv6 address, Linux 6.18 deletes all other flows instead.
        """
        protocol, address, port, endpoint = route
        origin = NFCTAttrTuple(socket.AF_INET, daddr=address or None, proto=PROTOCOLS[protocol], dport=port)
        reply = NFCTAttrTuple(socket.AF_INET, saddr=endpoint)
        flags = [["CTA_FILTER_ORIG_FLAGS", _flags(origin)], ["CTA_FILTER_REPLY_FLAGS", _flags(reply)]]
        self._open(socket.AF_INET).entry(
            "del", tuple_orig=origin, tuple_reply=reply, filter={"attrs": flags}, **UNANSWERED
        )

    def _forget_listed(self, routes: Collection[Route]) -> None:
        # Without the mark, each failed probe of the last two minutes would be decoded too.
        for flow in self._list(socket.AF_UNSPEC, **UNANSWERED, **TO_SERVICES):  # Linux before 5.15 ignores the status
            if _takes(flow, routes) and not flow.status & IPS_SEEN_REPLY:
                self._delete(flow)

    def reset(self, routes: Collection[Route]) -> None:
        """End the established connections of these routes."""
        listed = self._list(socket.AF_UNSPEC, **TO_SERVICES)
        flows = [flow for flow in listed if _takes(flow, routes) and flow.status & IPS_SEEN_REPLY]
        for flow in flows:
            self._delete(flow)
        provoke([(flow.sender, flow.target) for flow in flows])

    def _list(self, family: int, **only: Any) -> Iterator[Flow]:
        for entry in list(self._open(family).dump(**only)):
            protocol, sender, target = _decode(entry.get_attr("CTA_TUPLE_ORIG"))
            _, receiver, _ = _decode(entry.get_attr("CTA_TUPLE_REPLY"))
            yield Flow(
                protocol, sender, target, receiver, entry.get_attr("CTA_STATUS"), entry.get_attr("CTA_MARK") or 0
            )

    def _delete(self, flow: Flow) -> None:
        (saddr, sport) = flow.sender
        (daddr, dport) = flow.target
        family = FAMILIES[family_of(saddr)]
        key = NFCTAttrTuple(family, saddr=saddr, daddr=daddr, proto=flow.protocol, sport=sport, dport=dport)
        with ignoring(errno.ENOENT):
            self._open(family).entry("del", tuple_orig=key)


def _takes(flow: Flow, routes: Collection[Route]) -> bool:
    protocol = PROTOCOL_NAMES.get(flow.protocol)
    return any((protocol, ip, flow.target.port, flow.receiver.address) in routes for ip in ("", flow.target.address))


def _flags(key: Any) -> int:
    """Return the filter flags for the fields that are set in a tuple."""
    key.attrs()
    return int(key.flags)


def _decode(direction: Any) -> tuple[int, Endpoint, Endpoint]:
    """Return the protocol, the source and the destination of one direction of a flow."""
    ip = direction.get_attr("CTA_TUPLE_IP")
    proto = direction.get_attr("CTA_TUPLE_PROTO")
    source, destination = (
        Endpoint(
            ip.get_attr(f"CTA_IP_V4_{end}") or ip.get_attr(f"CTA_IP_V6_{end}"),
            proto.get_attr(f"CTA_PROTO_{end}_PORT") or 0,
        )
        for end in ("SRC", "DST")
    )
    return proto.get_attr("CTA_PROTO_NUM"), source, destination

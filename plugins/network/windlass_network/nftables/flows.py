"""Deletes conntrack entries, so that the next packet of a flow is matched against the rules again."""

import errno
import socket
from collections.abc import Collection
from typing import Any

from pyroute2 import NFCTSocket
from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.nfnetlink.nfctsocket import IPS_SEEN_REPLY, NFCTAttrTuple

from windlass_network.netlink import ignoring

PROTOCOLS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP, "sctp": socket.IPPROTO_SCTP}
UNANSWERED = {"status": 0, "status_mask": IPS_SEEN_REPLY}
FEW = 16
"""So many filters cost less than a list of all flows does, which takes the kernel 20 ms even when there is none."""
Flow = tuple[str, str, int, str]
"""A frontend's protocol, its address ('' for a node port), its port, and the endpoint that left ('' for any)."""


def _family(address: str) -> int:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


class FlowTable:
    """The kernel's table, for one thread in one network namespace. All methods block.

    Its sockets stay open: whoever closes one waits until the kernel has freed what nftables has just removed.
    """

    def __init__(self) -> None:
        self._sockets: dict[int, Any] = {}
        self._filters = True

    def _open(self, family: int) -> Any:
        if family not in self._sockets:
            self._sockets[family] = NFCTSocket(nfgen_family=family)
        return self._sockets[family]

    def close(self) -> None:
        """Close the sockets; the next call opens new ones."""
        while self._sockets:
            self._sockets.popitem()[1].close()

    def forget(self, flows: Collection[Flow]) -> None:
        """Delete the entries of UDP flows and of connections without a reply.

        The kernel keeps those for two minutes. A client that retries, or reuses the source port, would reach the removed endpoint.
        """
        if self._filters and len(flows) <= FEW and not any(":" in address + end for _, address, _, end in flows):
            try:
                for flow in flows:
                    self._forget_filtered(flow)
            except NetlinkError:  # Linux before 6.11 takes no filter
                self._filters = False
            else:
                return
        self._forget_listed(flows)

    def _forget_filtered(self, flow: Flow) -> None:
        """Name no IPv6 address here: Linux (6.18) then forgets all flows but those."""
        protocol, address, port, endpoint = flow
        only = {} if protocol == "udp" else UNANSWERED
        for family in [socket.AF_INET] if address or endpoint else [socket.AF_INET, socket.AF_INET6]:
            origin = NFCTAttrTuple(family, daddr=address or None, proto=PROTOCOLS[protocol], dport=port)
            reply = NFCTAttrTuple(family, saddr=endpoint or None)
            flags = [["CTA_FILTER_ORIG_FLAGS", _flags(origin)], ["CTA_FILTER_REPLY_FLAGS", _flags(reply)]]
            tuples = {"tuple_orig": origin, **({"tuple_reply": reply} if endpoint else {})}
            self._open(family).entry("del", **tuples, filter={"attrs": flags}, **only)

    def _forget_listed(self, flows: Collection[Flow]) -> None:
        has_udp = any(protocol == "udp" for protocol, *_ in flows)
        only = {} if has_udp else UNANSWERED  # Linux before 5.15 returns all the same
        for entry in list(self._open(socket.AF_UNSPEC).dump(**only)):
            origin, reply = _tuple(entry, "CTA_TUPLE_ORIG"), _tuple(entry, "CTA_TUPLE_REPLY")
            if origin is None or reply is None:
                continue
            if origin[2] != socket.IPPROTO_UDP and entry.get_attr("CTA_STATUS") & IPS_SEEN_REPLY:
                continue
            if any(_concerns(flow, origin, reply) for flow in flows):
                self._delete(origin)

    def _delete(self, origin: tuple[Any, ...]) -> None:
        source, target, proto, source_port, target_port = origin
        family = _family(source)
        key = NFCTAttrTuple(family, saddr=source, daddr=target, proto=proto, sport=source_port, dport=target_port)
        with ignoring(errno.ENOENT):
            self._open(family).entry("del", tuple_orig=key)


def _flags(key: Any) -> int:
    """Return which fields of a tuple are set, as filters have it."""
    key.attrs()
    return int(key.flags)


def _concerns(flow: Flow, origin: tuple[Any, ...], reply: tuple[Any, ...]) -> bool:
    protocol, address, port, endpoint = flow
    return (origin[2], origin[4]) == (PROTOCOLS[protocol], port) and (
        address in ("", origin[1]) and endpoint in ("", reply[0])
    )


def _tuple(entry: Any, name: str) -> tuple[str, str, int, int, int] | None:
    """Return (source, destination, protocol, source port, destination port)."""
    whole = entry.get_attr(name)
    ip = whole.get_attr("CTA_TUPLE_IP") if whole is not None else None
    proto = whole.get_attr("CTA_TUPLE_PROTO") if whole is not None else None
    if ip is None or proto is None:
        return None
    source = ip.get_attr("CTA_IP_V4_SRC") or ip.get_attr("CTA_IP_V6_SRC")
    target = ip.get_attr("CTA_IP_V4_DST") or ip.get_attr("CTA_IP_V6_DST")
    return (source, target, int(proto.get_attr("CTA_PROTO_NUM")),
            int(proto.get_attr("CTA_PROTO_SRC_PORT") or 0), int(proto.get_attr("CTA_PROTO_DST_PORT") or 0))  # fmt: skip

"""Sockets that forward to endpoints: one for each place that a Service or a pod claims."""

import errno
import os
import socket
from collections.abc import Callable, Collection, Mapping

from windlass.plugin.interfaces.proxy import ProxyProblem, ServiceKey, described
from windlass_network.services.frontends import WAIT, Frontend
from windlass_network.userspace.claims import Balancer, Claims, Place
from windlass_network.userspace.tcp import TcpListener
from windlass_network.userspace.udp import UdpListener

IP_FREEBIND = 15
"""The Linux option that lets a socket bind an address that the host does not have."""
SOCKET_TYPES = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
Wanted = Mapping[ServiceKey, Mapping[Place, Frontend]]


class Listeners:
    """The open sockets. `binds_freely` returns whether a place's address need not be the host's yet.

    `unavailable` is the reason to report for an address that the host does not have, if there is a better one than
    errno's.
    """

    def __init__(self, binds_freely: Callable[[Place, Frontend], bool] = lambda _place, _frontend: False) -> None:
        self._binds_freely = binds_freely
        self._claims = Claims()
        self._open: dict[Place, TcpListener | UdpListener] = {}
        self.unavailable = ""
        self.on_change: Callable[[Collection[Place]], None] = lambda _places: None
        """Receives the open places."""

    async def replace(self, wanted: Wanted) -> list[ProxyProblem]:
        """Serve exactly these places. Of two claims to a place, the first one wins."""
        before = self._claims
        self._claims = Claims()
        return await self._update(wanted, set(before.places()))

    async def change(self, wanted: Wanted) -> list[ProxyProblem]:
        """Change the places of some Services."""
        return await self._update(wanted, set())

    async def retry(self) -> None:
        """Expire idle flows, and try again to open the places that were in use."""
        for listener in self._open.values():
            listener.expire_flows()
        for place in self._claims.places() - self._open.keys():
            await self._serve(place)
        self.on_change(self._open.keys())

    def close(self) -> None:
        """Close all sockets."""
        for listener in self._open.values():
            listener.close()
        self._open = {}
        self._claims = Claims()

    async def _update(self, wanted: Wanted, places: set[Place]) -> list[ProxyProblem]:
        for key, claimed in wanted.items():
            places |= self._claims.change(key, claimed)
        failed = {}
        for place in places:
            if reason := await self._serve(place):
                failed[place] = reason
        self.on_change(self._open.keys())
        problems = []
        for key, claimed in wanted.items():
            for place in sorted(claimed):
                where = f"{place.protocol} {place.address} {place.port} is not served"
                owner = self._claims.owner(place)
                if owner is not None and owner[0] != key:
                    problems.append(ProxyProblem(key, "AddressInUse", f"{where}: it belongs to {described(owner[0])}"))
                elif place in failed:
                    problems.append(ProxyProblem(key, "NotServed", f"{where}: {failed[place]}"))
        return problems

    async def _serve(self, place: Place) -> str:
        """Open, update or close one place. Return why that failed, or ''."""
        owner = self._claims.owner(place)
        listener = self._open.get(place)
        if owner is None or not (owner[1].endpoints or owner[1].no_endpoints_action == WAIT):
            if listener is not None:
                self._open.pop(place).close()
            return ""
        if listener is not None:
            listener.follow(owner[1])
            return ""
        if place.protocol not in SOCKET_TYPES:
            return f"{place.protocol.upper()} needs nftables"
        try:
            self._open[place] = await _listen(place, owner[1], freely=self._binds_freely(place, owner[1]))
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL and self.unavailable:
                return self.unavailable
            return os.strerror(error.errno) if error.errno else str(error)
        return ""


async def _listen(place: Place, frontend: Frontend, *, freely: bool) -> TcpListener | UdpListener:
    """Open a listening socket. Raises OSError."""
    kind = SOCKET_TYPES[place.protocol]
    family = socket.AF_INET6 if ":" in place.address else socket.AF_INET
    opened = socket.socket(family, kind)
    try:
        opened.setblocking(False)
        if kind == socket.SOCK_STREAM:
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if freely:
            opened.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
        opened.bind((place.address, place.port))
        balancer = Balancer(frontend)
        listener = TcpListener(opened, balancer) if place.protocol == "tcp" else UdpListener(opened, balancer)
        await listener.start()
    except OSError:
        opened.close()
        raise
    return listener

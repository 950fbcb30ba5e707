"""Userspace UDP proxy: a listening socket, and one socket per client so that replies reach the right client."""

import asyncio
import socket
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass_network.services.frontends import Endpoint, Frontend
from windlass_network.userspace.claims import Balancer

MAX_DATAGRAM_BYTES = 65_535
DATAGRAMS_PER_CALLBACK = 64  # a busy socket must not starve the event loop
IDLE_SECONDS = 60.0
MAX_FLOWS = 4096


@dataclass(slots=True)
class _Flow:
    socket: socket.socket
    endpoint: Endpoint
    used_at: float


class UdpListener:
    """Forwards the datagrams of one listening socket. Those that cannot be forwarded are dropped."""

    def __init__(self, listener: socket.socket, balancer: Balancer) -> None:
        self.balancer = balancer
        self._listener = listener
        self._flows: dict[Any, _Flow] = {}
        self._loop = asyncio.get_running_loop()

    async def start(self) -> None:
        """Start forwarding."""
        self._loop.add_reader(self._listener, self._from_clients)

    def close(self) -> None:
        """Close the socket and all flows."""
        self._loop.remove_reader(self._listener)
        self._listener.close()
        for client in list(self._flows):
            self._close_flow(client)

    def follow(self, frontend: Frontend) -> None:
        """Use the endpoints of a changed frontend."""
        self.balancer.frontend = frontend
        self.expire_flows()

    def expire_flows(self) -> None:
        """Close the flows that are idle or whose endpoint was removed."""
        now = self._loop.time()
        endpoints = self.balancer.frontend.endpoints
        for client, flow in list(self._flows.items()):
            if flow.endpoint not in endpoints or now - flow.used_at > IDLE_SECONDS:
                self._close_flow(client)

    def _close_flow(self, client: Any) -> None:
        flow = self._flows.pop(client)
        self._loop.remove_reader(flow.socket)
        flow.socket.close()

    def _from_clients(self) -> None:
        for _ in range(DATAGRAMS_PER_CALLBACK):
            try:
                data, client = self._listener.recvfrom(MAX_DATAGRAM_BYTES)
            except OSError:
                return
            flow = self._flows.get(client) or self._open_flow(client)
            if flow is not None:
                flow.used_at = self._loop.time()
                with suppress(OSError):
                    flow.socket.send(data)

    def _open_flow(self, client: Any) -> _Flow | None:
        now = self._loop.time()
        address = str(client[0])
        chosen = self.balancer.choose(address, now) if self.balancer.allows(address) else ()
        if not chosen:
            return None
        if len(self._flows) >= MAX_FLOWS:
            self._close_flow(min(self._flows, key=lambda sender: self._flows[sender].used_at))
        out = socket.socket(self._listener.family, socket.SOCK_DGRAM)
        out.setblocking(False)
        try:
            out.connect(tuple(chosen[0]))
        except OSError:
            out.close()
            return None
        self.balancer.pin(address, chosen[0], now)
        flow = self._flows[client] = _Flow(out, chosen[0], now)
        self._loop.add_reader(out, self._to_client, client, flow)
        return flow

    def _to_client(self, client: Any, flow: _Flow) -> None:
        for _ in range(DATAGRAMS_PER_CALLBACK):
            try:
                data = flow.socket.recv(MAX_DATAGRAM_BYTES)
            except OSError:
                return
            flow.used_at = self._loop.time()
            with suppress(OSError):
                self._listener.sendto(data, client)

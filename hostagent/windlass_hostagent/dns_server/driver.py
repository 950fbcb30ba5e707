"""The built-in DNS driver: resolver, forwarder and sockets together."""

import asyncio
import ipaddress
import json
import socket
from collections.abc import Callable, Container, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path

from windlass import NetworkDriverError
from windlass.aio import first
from windlass.clock import SystemClock
from windlass.plugin.interfaces.dns import NodeDnsConfig, ServiceView
from windlass.serving import handover
from windlass_hostagent.dns_server.journal import Journal
from windlass_hostagent.dns_server.listener import Listener
from windlass_hostagent.dns_server.records import Network, Zone
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.server import DnsServer
from windlass_hostagent.dns_server.upstream import Forwarder
from windlass_hostagent.dns_server.view import InformerView, ServiceKey
from windlass_hostagent.pods.config.host_dns import HostDns

STATE_DIR = "dns_drivers/builtin"
"""The driver's `state_dir`, below the agent's data directory."""
STANDBY_MODULE = "windlass_hostagent.dns_server.standby"
STANDBY_SOCKET = "standby.sock"
JOURNAL = "services.jsonl"


def networks(cidrs: Sequence[str]) -> list[Network]:
    """Parse CIDRs, without duplicates."""
    return [ipaddress.ip_network(cidr, strict=False) for cidr in dict.fromkeys(cidrs)]


def build_server(config: NodeDnsConfig, view: ServiceView, confined: Container[str] = ()) -> DnsServer:
    """Return the server of a node."""
    pods = networks(config.pod_cidrs)
    zone = Zone(config.domain, pods, networks(config.service_cidrs), tuple(config.addresses))
    forwarder = Forwarder(partial(HostDns(config.resolv_conf).upstreams, config.addresses), SystemClock())
    resolver = Resolver(view, zone, forwards_all_ports=config.forwards_all_ports)
    return DnsServer(resolver, forwarder, [*pods, *networks(config.addresses)], confined)


def stop_standby(state_dir: Path) -> None:
    """Stop the standby that an agent has left, if any, and delete its journal. Blocks."""
    handover.dismiss(state_dir / STANDBY_SOCKET)
    (state_dir / JOURNAL).unlink(missing_ok=True)


class BuiltinDns:
    """Serves on the node's addresses, in the agent's process. With a `state_dir`, it has a standby."""

    def __init__(self, state_dir: Path | None = None) -> None:
        self.state_dir = state_dir

    async def serve(self, config: NodeDnsConfig, view: ServiceView, ready: Callable[[Sequence[str]], None]) -> None:
        """See `DnsDriver.serve`."""
        server = build_server(config, view, view.confined if isinstance(view, InformerView) else ())
        view.on_change(server.forget)
        inherited: Sequence[socket.socket] = ()
        standby = None
        if self.state_dir is not None and config.addresses and isinstance(view, InformerView):
            standby = Standby(self.state_dir, config, view)
            inherited = await standby.take_over(ready)
        listener = Listener(server, config.addresses, port=config.port)
        async with asyncio.TaskGroup() as group:
            try:
                await listener.open(group, inherited)
            except OSError as error:
                failure = error  # raised outside, so that the group does not wrap it
            else:
                try:
                    if not inherited:
                        ready(config.addresses)
                    await (standby.maintain(listener.sockets, server) if standby else asyncio.Event().wait())
                finally:
                    listener.close()
        raise NetworkDriverError(
            f"the cluster DNS cannot listen on port {config.port} of {', '.join(config.addresses)} "
            f"({failure.strerror or failure}). Bind the host's own DNS server to specific addresses (dnsmasq: "
            "`bind-interfaces` and `interface=`), then restart the pods"
        ) from failure


class Standby:
    """The agent's side of the process in `standby.py`."""

    def __init__(self, state_dir: Path, config: NodeDnsConfig, view: InformerView) -> None:
        self._directory = state_dir.absolute()
        self._config = config
        self._view = view

    async def take_over(self, ready: Callable[[Sequence[str]], None]) -> list[socket.socket]:
        """Return the sockets of the previous agent's standby, once the view is ready; none if they do not fit."""
        sockets = await asyncio.to_thread(handover.borrow, self._directory / STANDBY_SOCKET)
        with ExitStack() as unless_used:
            for sock in sockets:
                unless_used.enter_context(sock)
            if handover.addresses_of(sockets) == {(address, self._config.port) for address in self._config.addresses}:
                ready(self._config.addresses)
                await self._view.wait_ready()
                unless_used.pop_all()
                return sockets
        await asyncio.to_thread(stop_standby, self._directory)
        return []

    async def maintain(self, sockets: Sequence[socket.socket], server: DnsServer) -> None:
        """Keep a standby waiting and its journal current, until cancelled."""
        journal = Journal(self._directory / JOURNAL, self._view)

        def on_change(services: Iterable[ServiceKey]) -> None:
            changed = list(services)
            server.forget(changed)
            journal.note(changed)

        self._view.on_change(on_change)
        arguments = [str(self._directory / JOURNAL), json.dumps(asdict(self._config), default=str)]
        await first(journal.run(), handover.keep(self._directory / STANDBY_SOCKET, sockets, STANDBY_MODULE, arguments))

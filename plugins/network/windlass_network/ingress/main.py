"""`windlass ingress`: builds the controller and runs it until a signal."""

import asyncio
import hashlib
import json
import os
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from windlass import ApiError, Clock, ConfigError, NetworkDriverError
from windlass.aio import first, heartbeat, stop_signal, wait_event, within
from windlass.client import Client, Failover, HttpRequest, HttpResponse, HttpStream, Transport, load_kubeconfig
from windlass.clock import SystemClock
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.hostfs.packages import install_hint
from windlass_hostlib.hostnet.firewall import close_firewall, open_ports
from windlass_hostlib.hostnet.traffic import HostPorts
from windlass_network.ingress.config.layout import WORKING_DIRECTORY
from windlass_network.ingress.controller import IngressController
from windlass_network.ingress.listen import Listen, find_listen
from windlass_network.ingress.nginx import Nginx
from windlass_network.ingress.process import stop_nginx
from windlass_network.ingress.status import StatusPublisher

STATE = "state.json"
"""Exists while there is something to clean up.

`windlass up` and `windlass status` read the controller's state from it.
"""
ADDRESS_SECONDS = 5.0
FIREWALL_SECONDS = 15.0
"""How long the ports may stay closed after the firewall was reloaded."""
WITHDRAW_SECONDS = 5.0
NO_LUA = (
    "nginx has no Lua module, so each change of endpoints reloads it. "
    f"To avoid that, {install_hint('libnginx-mod-http-lua')} and then run `windlass restart`"
)
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class IngressOptions:
    """The options of `windlass ingress`."""

    kubeconfig: Path
    data_dir: Path
    address: str = ""
    http_port: int = 80
    https_port: int = 443
    publish_address: str = ""
    ingress_class: str = "nginx"
    nginx: str = "nginx"
    ipv6: bool = False
    as_user: str = ""
    keep_proxy: bool = False
    open_firewall: bool = False

    @property
    def prefix(self) -> Path:
        """The directory of nginx."""
        return self.data_dir.absolute() / "nginx"

    @property
    def published(self) -> str:
        """The address for the status of Ingresses, or ''."""
        return self.publish_address or self.address

    @property
    def published_ports(self) -> tuple[int, int]:
        """The HTTP and HTTPS ports for the status of Ingresses."""
        return self.http_port, self.https_port

    @property
    def ports(self) -> HostPorts:
        """The ports for the firewall, under a name that no other controller of the host has."""
        name = f"ingress{hashlib.sha256(bytes(self.prefix)).hexdigest()[:6]}"
        return HostPorts(name, (self.http_port, self.https_port), (4, 6) if self.ipv6 else (4,))


class Impersonating:
    """A transport whose requests act as another user."""

    def __init__(self, transport: Transport, user: str) -> None:
        self._transport = transport
        self._headers = {"Impersonate-User": user} if user else {}

    async def request(self, request: HttpRequest) -> HttpResponse:
        """See `Transport.request`."""
        return await self._transport.request(replace(request, headers={**request.headers, **self._headers}))

    def stream(self, request: HttpRequest) -> AbstractAsyncContextManager[HttpStream]:
        """See `Transport.stream`."""
        return self._transport.stream(replace(request, headers={**request.headers, **self._headers}))

    async def close(self) -> None:
        """See `Transport.close`."""
        await self._transport.close()


def _client(transport: Transport, options: IngressOptions) -> Client:
    return Client(Impersonating(transport, options.as_user), user_agent="windlass-ingress")


async def serve(options: IngressOptions) -> None:
    """Serve until TERM or INT. Raises ConfigError when nginx or the kubeconfig is missing."""
    transport = load_kubeconfig(options.kubeconfig)
    clock = SystemClock()
    client = _client(transport, options)
    nginx = Nginx(options.prefix, clock, program=options.nginx, outlives=True)
    write_atomically(options.data_dir / STATE, "{}")
    stop = stop_signal()
    try:
        await first(
            _control(options, client, nginx, clock),
            _keep_reachable(options, nginx, clock),
            Failover(transport, clock, options.data_dir / "api-servers.json").run(),
            *(
                [StatusPublisher(client, options.published, clock, options.published_ports).run()]
                if options.published
                else ()
            ),
            heartbeat(),
            stop.wait(),
        )
    finally:
        await transport.close()
        if not options.keep_proxy:
            await clean_up(options)
    log.info("ingress_stopped")


async def clean_up(options: IngressOptions) -> None:
    """Withdraw the address, stop nginx and close the firewall. Raises NetworkDriverError."""
    clock = SystemClock()
    if options.published:
        try:
            await within(clock, WITHDRAW_SECONDS, _withdraw(options, clock))
        except (ApiError, ConfigError, TimeoutError) as error:  # the Lease expires by itself
            log.warning("ingress_address_not_withdrawn", error=repr(error))
    await stop_nginx(options.prefix, options.prefix / WORKING_DIRECTORY, clock)
    if options.open_firewall:
        await asyncio.to_thread(close_firewall, options.ports.name)
    (options.data_dir / STATE).unlink(missing_ok=True)


async def _withdraw(options: IngressOptions, clock: Clock) -> None:
    async with _client(load_kubeconfig(options.kubeconfig), options) as client:
        await StatusPublisher(client, options.published, clock).withdraw()


async def _control(options: IngressOptions, client: Client, nginx: Nginx, clock: Clock) -> None:
    """Run the controller, and a new one whenever the addresses to listen on change."""
    wanted = Listen(options.address, options.http_port, options.https_port)

    async def current() -> Listen:
        return await asyncio.to_thread(lambda: find_listen(wanted, nginx.process.master(), ipv6=options.ipv6))

    async def until_changed(listen: Listen) -> None:
        while True:
            await clock.sleep(ADDRESS_SECONDS)
            with suppress(NetworkDriverError):
                if (listen.address or listen.is_https_taken or nginx.process.problem) and await current() != listen:
                    return

    while True:
        listen = await current()
        log.info("ingress_listening", addresses=listen.on(listen.http_port))
        controller = IngressController(
            client, nginx, listen, clock, class_name=options.ingress_class, data_dir=options.data_dir
        )
        await first(controller.run(), until_changed(listen))


async def _keep_reachable(options: IngressOptions, nginx: Nginx, clock: Clock) -> None:
    """Keep the firewall open, and the state file current once nginx was first configured."""
    process = nginx.process
    lasting = [] if nginx.lua_modules else [NO_LUA]
    warnings: Sequence[str] = []
    written = ""
    while True:
        found = await asyncio.to_thread(open_ports, options.ports) if options.open_firewall else []
        if found != warnings:
            warnings = found
            log.warning("ingress_firewall_changed", problems=found)
        if not written:
            await wait_event(process.attempted, clock, FIREWALL_SECONDS)
        if not process.attempted.is_set():
            continue
        state = json.dumps({"pid": os.getpid(), "problem": process.problem, "warnings": [*lasting, *warnings]})
        if state != written:
            with suppress(OSError):  # a full disk must not stop the controller
                written = state
                write_atomically(options.data_dir / STATE, written)
        await clock.sleep(FIREWALL_SECONDS)

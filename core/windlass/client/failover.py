"""Moves a transport to another API server when its own is not ready.

The servers are the endpoints of the Service `kubernetes`. Each must present a certificate for that Service's name,
which no node can obtain, so a forged endpoint receives nothing.
"""

import asyncio
import json
import random
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from windlass.aio import wait_event, within
from windlass.apis.resources import ENDPOINTSLICES
from windlass.certificates import write_private
from windlass.client.client import Client
from windlass.client.informer import Informer
from windlass.client.messages import HttpRequest
from windlass.client.transport import HttpTransport
from windlass.clock import Clock
from windlass.errors import ApiError
from windlass.logs import get_logger
from windlass.serving.api_servers import SERVER_NAME, remembered_servers

SELECTOR = "kubernetes.io/service-name=kubernetes"
CHECK_SECONDS = 4.0
PROBE_SECONDS = 4.0
PAUSE_SECONDS = 0.5
MAX_SERVERS = 16
LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")
log = get_logger(__name__)


def servers_of(slices: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the URLs of the endpoints of EndpointSlices."""
    return sorted(
        f"https://{f'[{address}]' if ':' in address else address}:{port['port']}"
        for endpoint_slice in slices
        if endpoint_slice.get("addressType") != "FQDN"
        for endpoint in endpoint_slice.get("endpoints") or ()
        for address in endpoint["addresses"][:1]
        for port in endpoint_slice.get("ports") or ()
        if port.get("port")
    )


class Failover:
    """Learns the API servers and checks the current one. With a single server it sends no checks."""

    def __init__(self, transport: HttpTransport, clock: Clock, memory: Path | None = None) -> None:
        self._transport = transport
        self._clock = clock
        self._memory = memory
        self._configured = transport.server
        self._known = remembered_servers(memory) if memory else []
        self._has_listed = False
        self._failed = asyncio.Event()
        transport.on_failure = self._failed.set

    def is_single_server(self) -> bool:
        """Return whether `run` has listed the API servers, and has never found more than one."""
        return self._has_listed and len(self._known) < 2

    async def run(self) -> None:
        """Follow the list of API servers and check the current one, until cancelled."""
        slices = Informer(
            Client(self._transport), ENDPOINTSLICES, clock=self._clock, namespace="default", label_selector=SELECTOR
        )
        async with asyncio.TaskGroup() as group:
            group.create_task(slices.run())
            while True:
                await wait_event(self._failed, self._clock, CHECK_SECONDS)
                self._failed.clear()
                self._has_listed = slices.has_synced
                await self.learn(servers_of(slices.list()))
                await self.check()
                await self._clock.sleep(PAUSE_SECONDS)

    async def discover(self) -> None:
        """Learn the servers once, for a caller that runs `check` after a failure instead of `run`. Raises ApiError."""
        slices = await Client(self._transport).list(ENDPOINTSLICES, "default", label_selector=SELECTOR)
        await self.learn(servers_of(slices["items"]))

    async def check(self) -> None:
        """Switch to a ready server if the current one is not ready."""
        others = list({self._configured, *self._known} - {self._transport.server})
        # A server that has never been ready is not among the known ones. On loopback, it is the only known one.
        is_only_server = len(self._known) < 2 and urlsplit(self._configured).hostname in LOOPBACK_HOSTS
        if not others or is_only_server or await self._is_ready(self._transport):
            return
        random.shuffle(others)  # spreads the nodes of a lost server over the rest
        for server, is_ready in zip(others, await asyncio.gather(*map(self._probe, others)), strict=True):
            if is_ready:
                log.warning("apiserver_changed", previous=self._transport.server, server=server)
                self._transport.switch(server, self._server_name(server))
                return

    def _server_name(self, server: str) -> str | None:
        return None if server == self._configured else SERVER_NAME

    async def _probe(self, server: str) -> bool:
        other = self._transport.copy()
        other.switch(server, self._server_name(server))
        try:
            return await self._is_ready(other)
        finally:
            await other.close()

    async def _is_ready(self, transport: HttpTransport) -> bool:
        updates = transport.updates
        try:
            response = await within(self._clock, PROBE_SECONDS, transport.request(HttpRequest("GET", "/readyz")))
        except ApiError:
            return False
        except TimeoutError:
            # A server that still writes is only slow. If its clients left together, they would overload the next one.
            return transport.updates > updates
        return response.status == 200

    async def learn(self, servers: Iterable[str]) -> None:
        """Add servers. One that is down is not forgotten, because it may be the only one left later."""
        known = list(dict.fromkeys((*servers, *self._known)))[:MAX_SERVERS]
        changed = set(known) != set(self._known)
        self._known = known
        if changed and self._memory is not None:
            try:
                await asyncio.to_thread(write_private, self._memory, json.dumps(known).encode())
            except OSError as error:
                log.warning("apiservers_not_saved", path=str(self._memory), error=str(error))

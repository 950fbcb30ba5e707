"""Runs the node's DNS driver, restarts it after a failure, and shows that on the Node."""

import asyncio
from collections.abc import Callable, Sequence

from windlass import Clock, NetworkDriverError
from windlass.apimachinery.names import validate_ip_address
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.dns import DnsDriver, NodeDnsConfig, ServiceView
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.extensions import Extension

RETRY_SECONDS = 5.0
START_SECONDS = 10.0
"""How long pods wait for the driver's first attempt."""
FAILING = "DnsNotServed"
log = get_logger(__name__)


class NodeDns:
    """`on_ready` receives the name servers for pods. `tried` is set once the first attempt has succeeded or failed."""

    def __init__(
        self, extension: Extension[DnsDriver], degraded: Degradations, on_ready: Callable[[Sequence[str]], None]
    ) -> None:
        self._extension = extension
        self._degraded = degraded
        self._on_ready = on_ready
        self.tried = asyncio.Event()

    async def run(self, config: NodeDnsConfig, view: ServiceView, clock: Clock) -> None:
        """Serve until cancelled."""
        title = self._extension.title
        last = ""
        self._degrade(f"{title} has not started yet")
        while True:
            cause = None
            try:
                await self._extension.driver.serve(config, view, self._ready)
                why = "serve returned, but must run until it is cancelled"
            except NetworkDriverError as error:
                why = str(error)
            except Exception as error:  # noqa: BLE001 - a driver must not end the agent
                why = f"serve raised {error!r}"
                cause = error
            if why != last:
                last = why
                self._extension.calls.failure("serve", why, cause)
            self._degrade(f"{title}: {why}")
            self.tried.set()
            await clock.sleep(RETRY_SECONDS)

    def _degrade(self, why: str) -> None:
        message = f"Pods cannot resolve Service names: {why}."
        self._degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, message))

    def _ready(self, servers: Sequence[str]) -> None:
        if isinstance(servers, str) or any(map(validate_ip_address, servers)):
            raise NetworkDriverError(f"ready() takes a list of IP addresses, not {servers!r}")
        self._degraded.clear(FAILING)
        self._on_ready(tuple(servers))
        self.tried.set()
        log.info("dns_serving", driver=self._extension.name, addresses=list(servers))

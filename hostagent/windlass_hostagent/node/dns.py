"""Runs the node's DNS driver, restarts it after a failure, and shows that on the Node."""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import NoReturn

from windlass import Clock, NetworkDriverError
from windlass.aio.escapes import in_own_task
from windlass.apimachinery.names import validate_ip_address
from windlass.boundary.calls import Errors, PluginCallError
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.dns import DnsDriver, NodeDnsConfig, ServiceView
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.extensions import Extension, raised_by_plugin

RETRY_SECONDS = 5.0
START_SECONDS = 10.0
"""How long pods wait for the driver's first attempt."""
FAILING = "DnsNotServed"
ERRORS = Errors(expected=(NetworkDriverError, PluginCallError))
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
            try:
                await self._serve(config, view)
            except PluginCallError as error:
                why = f"serve raised {raised_by_plugin(error) or error}"
            except NetworkDriverError as error:
                why = str(error)
                if why != last:
                    self._extension.calls.record("serve", why)
            last = why
            self._degrade(f"{title}: {why}")
            self.tried.set()
            await clock.sleep(RETRY_SECONDS)

    async def _serve(self, config: NodeDnsConfig, view: ServiceView) -> NoReturn:
        with self._extension.calls.guard("serve", ERRORS):
            await in_own_task(partial(self._extension.driver.serve, config, view, self._ready))
        raise NetworkDriverError("serve returned, but must run until it is cancelled")

    def report_if_silent(self) -> None:
        """Record a driver that has neither failed nor called `ready` by the time that pods start."""
        if not self.tried.is_set():
            reason = f"serve has not called ready() within {START_SECONDS:g} s"
            self._extension.calls.record("serve", reason, subject=self._extension.name)

    def _degrade(self, why: str) -> None:
        message = f"Pods cannot resolve Service names: {why}."
        self._degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, message))

    def _ready(self, servers: Sequence[str]) -> None:
        if isinstance(servers, str) or any(map(validate_ip_address, servers)):
            raise NetworkDriverError(f"ready() takes a list of IP addresses, not {servers!r}")
        self._degraded.clear(FAILING)
        self._extension.calls.failures.resolve("serve", self._extension.name)
        self._on_ready(tuple(servers))
        self.tried.set()
        log.info("dns_serving", driver=self._extension.name, addresses=list(servers))

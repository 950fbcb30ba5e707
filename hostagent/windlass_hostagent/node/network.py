"""Sets up the node's part of the pod network before any pod starts, and repairs it when it is damaged."""

import asyncio
import errno
import socket
from collections.abc import Awaitable, Callable, Sequence
from typing import Any
from urllib.parse import urlsplit

from windlass import Clock, NetworkDriverError
from windlass.aio import first, wait_event
from windlass.apimachinery.names import validate_ip_address
from windlass.logs import get_logger
from windlass.plugin.interfaces.network import DnsAddressing, NetworkDriver, NodeAddressing, NodeNetworkConfig
from windlass_hostagent.damage import follow_damage
from windlass_hostagent.driver_calls import call_network

RETRY_SECONDS = 2.0
CHECK_SECONDS = 10.0
PLUGIN_NOT_READY = "NetworkPluginNotReady"
"""The kubelet's term. `windlass up` does not wait for a Node that reports only this."""
NEW_ADDRESS = "run `windlass up` there, which moves the Node or says what to do. Volumes are kept"
log = get_logger(__name__)


def api_addresses(client: Any) -> list[str]:
    """Return the API server's IP address, unless the client uses a host name."""
    host = urlsplit(getattr(getattr(client, "transport", None), "server", "")).hostname or ""
    return [] if validate_ip_address(host) else [host]


def address_problems(address: str) -> list[str]:
    """Return why the node is not Ready if its address has left the machine, as after a new DHCP lease."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError as error:
        if error.errno == errno.EADDRNOTAVAIL:
            return [f"the machine no longer has the address {address}; {NEW_ADDRESS}"]
    return []


def dns_addresses(driver: NetworkDriver) -> Sequence[str]:
    """Return where cluster DNS is served."""
    if isinstance(driver, DnsAddressing):
        return driver.dns_addresses()
    return driver.node_addresses() if isinstance(driver, NodeAddressing) else ()


class NodeNetwork:
    """Sets the driver up and repairs it.

    `problem` is why pods cannot be attached, and `ready` is set while there is none.
    """

    def __init__(
        self,
        driver: NetworkDriver,
        config: NodeNetworkConfig,
        clock: Clock,
        on_ready: Callable[[], None] = lambda: None,
    ) -> None:
        self._driver = driver
        self._config = config
        self._clock = clock
        self._on_ready = on_ready
        self.problem = ""
        self.node_addresses: Sequence[str] = ()
        self.dns_addresses: Sequence[str] = ()
        self.ready = asyncio.Event()

    async def set_up(self) -> None:
        """Set the driver up, and retry until that succeeds. It may still lack a plugin that a pod has to install."""
        while problem := await _problem_of(self._set_up_once()):
            self._note(problem)
            await self._clock.sleep(RETRY_SECONDS)
        problem = await _problem_of(self._driver.status())
        self._note(problem and f"{PLUGIN_NOT_READY}: {problem}")

    async def _set_up_once(self) -> None:
        """Also read the driver's addresses, so that a failure there is retried and shown like any other."""
        await self._driver.setup(self._config)
        if isinstance(self._driver, NodeAddressing):
            self.node_addresses = self._driver.node_addresses()
        self.dns_addresses = dns_addresses(self._driver)

    def _note(self, problem: str) -> None:
        previous = self.problem
        self.problem = problem
        if problem:
            self.ready.clear()
            if problem != previous:
                log.warning("network_not_ready", error=problem)
        else:
            self.ready.set()
            if previous:
                log.info("network_ready")
                self._on_ready()

    async def maintain(self) -> None:
        """Check and repair the network until cancelled."""
        suspected = asyncio.Event()
        await first(self._repair(suspected), follow_damage(self._driver, self._clock, suspected.set))

    async def _repair(self, suspected: asyncio.Event) -> None:
        while True:
            await wait_event(suspected, self._clock, RETRY_SECONDS if self.problem else CHECK_SECONDS)
            suspected.clear()
            problem = await _problem_of(self._driver.status())
            if problem and not self.problem:
                log.warning("network_damaged", error=problem)
            if problem or self.problem:
                await self.set_up()


async def _problem_of(call: Awaitable[None]) -> str:
    try:
        await call_network(call)
    except NetworkDriverError as error:
        return str(error) or type(error).__name__
    return ""

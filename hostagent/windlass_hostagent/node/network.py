"""Sets up the node's part of the pod network before any pod starts, and repairs it when it is damaged."""

import asyncio
import errno
import socket
from typing import Any
from urllib.parse import urlsplit

from windlass import Clock, NetworkDriverError
from windlass.aio import first, wait_event
from windlass.apimachinery.names import validate_ip_address
from windlass.logs import get_logger
from windlass.plugin.interfaces.network import NetworkDriver, NodeNetworkConfig
from windlass_hostagent.damage import follow_damage

RETRY_SECONDS = 2.0
CHECK_SECONDS = 10.0
NEW_ADDRESS = "run `windlass join` there with a new token, or on a control plane `windlass status`. Volumes are kept"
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


class NodeNetwork:
    """Sets the driver up and repairs it. `problem` is the error of the last check, or ''."""

    def __init__(self, driver: NetworkDriver, config: NodeNetworkConfig, clock: Clock) -> None:
        self._driver = driver
        self._config = config
        self._clock = clock
        self.problem = ""

    async def set_up(self) -> None:
        """Set the driver up, and retry until that succeeds."""
        while True:
            try:
                await self._driver.setup(self._config)
            except NetworkDriverError as error:
                self.problem = str(error)
                log.warning("network_not_ready", error=self.problem)
                await self._clock.sleep(RETRY_SECONDS)
            else:
                self.problem = ""
                return

    async def maintain(self) -> None:
        """Check and repair the network until cancelled."""
        suspected = asyncio.Event()
        await first(self._repair(suspected), follow_damage(self._driver, self._clock, suspected.set))

    async def _repair(self, suspected: asyncio.Event) -> None:
        while True:
            await wait_event(suspected, self._clock, CHECK_SECONDS)
            suspected.clear()
            try:
                await self._driver.status()
            except NetworkDriverError as error:
                self.problem = str(error)
                log.warning("network_damaged", error=self.problem)
                await self.set_up()

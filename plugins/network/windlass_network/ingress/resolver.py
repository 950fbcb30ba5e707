"""Look up the DNS names of ExternalName Services and authentication URLs, with the host's resolver.

nginx could resolve them itself. Their addresses would then escape the check that keeps requests off the host's
loopback and link-local addresses.

Names are resolved every 10 seconds. `NAME.NAMESPACE.svc` stands for that Service.
"""

import asyncio
import json
import socket
from collections.abc import Callable, Sequence

from windlass import Clock, NetworkDriverError
from windlass.aio import first
from windlass.logs import get_logger
from windlass_hostlib.hostnet.tools import run_tool

REFRESH_SECONDS = 10.0
log = get_logger(__name__)


def read_own_addresses() -> frozenset[str]:
    """Return every address of this host. Blocks. Raises NetworkDriverError."""
    links = json.loads(run_tool("ip", "-json", "address", "show"))
    return frozenset(entry["local"] for link in links for entry in link.get("addr_info", ()))


class Resolver:
    """Keeps `addresses` up to date for the wanted names. A name that does not exist has an empty list.

    `own_addresses` are those of this host, as of the last lookup.
    """

    def __init__(self, clock: Clock, on_change: Callable[[], None]) -> None:
        self._clock = clock
        self._on_change = on_change
        self._names: frozenset[str] = frozenset()
        self._names_changed = asyncio.Event()
        self.addresses: dict[str, Sequence[str]] = {}
        self.own_addresses: frozenset[str] = frozenset()

    def want(self, names: frozenset[str]) -> None:
        """Set the names to look up."""
        if names != self._names:
            self._names = names
            self.addresses = {name: found for name, found in self.addresses.items() if name in names}
            self._names_changed.set()

    async def refresh(self) -> None:
        """Look up every name once."""
        self._names_changed.clear()
        names = self._names
        if not names:
            return
        try:
            own = await asyncio.to_thread(read_own_addresses)
        except NetworkDriverError as error:
            log.warning("names_not_resolved", error=str(error))
            return
        if own != self.own_addresses:
            self.own_addresses = own
            self._on_change()
        await asyncio.gather(*map(self._look_up, names))

    async def run(self) -> None:
        """Refresh until cancelled."""
        while True:
            await first(self._names_changed.wait(), self._clock.sleep(REFRESH_SECONDS))
            await self.refresh()

    async def _look_up(self, name: str) -> None:
        try:
            results = await asyncio.get_running_loop().getaddrinfo(name, None, type=socket.SOCK_STREAM)
        except (OSError, UnicodeError) as error:
            if name in self.addresses and error.args[0] == socket.EAI_AGAIN:
                return  # the DNS server is unreachable, which says nothing about the backend
            results = []
        found = sorted({str(address[0]) for *_, address in results})
        # Many hosts have no route for IPv6.
        found = [address for address in found if ":" not in address] or found
        if found != self.addresses.get(name):
            self.addresses[name] = found
            self._on_change()

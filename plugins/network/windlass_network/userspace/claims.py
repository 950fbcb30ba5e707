"""Tracks which Service has each address and port, and selects an endpoint for a client."""

import random
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceKey
from windlass_network.services.frontends import ANY_PROTOCOL, Endpoint, Frontend
from windlass_network.services.martians import is_within

MAX_PINS = 65_535
LOOPBACK = {4: "127.0.0.1", 6: "::1"}


class Place(NamedTuple):
    """The protocol, address and port of a listening socket."""

    protocol: str
    address: str
    port: int


def places_of(frontend: Frontend, node: NodeProxyConfig) -> list[Place]:
    """Return a frontend's listening addresses. A node port uses every known address of the node, and loopback."""
    if frontend.protocol == ANY_PROTOCOL:  # a socket has one port
        return []
    addresses = [frontend.address]
    if not frontend.address:
        known = dict.fromkeys([*node.node_ips, *node.source_addresses, LOOPBACK[frontend.family]])
        addresses = [ip for ip in known if (":" in ip) == (frontend.family == 6)]
    return [Place(frontend.protocol, address, frontend.port) for address in addresses]


class Claims:
    """The Services that claim each address and port, in the order of their claims."""

    def __init__(self) -> None:
        self._by_place: dict[Place, dict[ServiceKey, Frontend]] = {}
        self._by_key: dict[ServiceKey, set[Place]] = {}

    def change(self, key: ServiceKey, wanted: Mapping[Place, Frontend]) -> set[Place]:
        """Replace one Service's claims, and return the affected places."""
        former = self._by_key.pop(key, set())
        for place in former - wanted.keys():
            del self._by_place[place][key]
            if not self._by_place[place]:
                del self._by_place[place]
        for place, frontend in wanted.items():
            self._by_place.setdefault(place, {})[key] = frontend
        if wanted:
            self._by_key[key] = set(wanted)
        return former | wanted.keys()

    def owner(self, place: Place) -> tuple[ServiceKey, Frontend] | None:
        """Return the Service that owns a place, with its frontend."""
        return next(iter(self._by_place.get(place, {}).items()), None)

    def places(self) -> AbstractSet[Place]:
        """Return all claimed places."""
        return self._by_place.keys()


class Balancer:
    """Chooses among the endpoints of a frontend, which may be replaced at any time."""

    def __init__(self, frontend: Frontend) -> None:
        self.frontend = frontend
        self._pins: dict[str, tuple[Endpoint, float]] = {}

    def allows(self, client: str) -> bool:
        """Return whether the frontend's source ranges allow a client."""
        return not self.frontend.sources or is_within(client, self.frontend.sources)

    def choose(self, client: str, now: float) -> Sequence[Endpoint]:
        """Return the endpoints to try for a connection, in order. A client with session affinity gets only its own."""
        endpoint, until = self._pins.get(client, (None, 0.0))
        if self.frontend.affinity_seconds and endpoint in self.frontend.endpoints and until > now:
            return (endpoint,)
        return random.sample(self.frontend.endpoints, len(self.frontend.endpoints))

    def pin(self, client: str, endpoint: Endpoint, now: float) -> None:
        """Record a client's endpoint, if the frontend has session affinity."""
        if self.frontend.affinity_seconds:
            self._pins.pop(client, None)
            self._pins[client] = (endpoint, now + self.frontend.affinity_seconds)
            if len(self._pins) > MAX_PINS:
                del self._pins[next(iter(self._pins))]

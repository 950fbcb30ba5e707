"""Tracks which Service has each address and port, and selects an endpoint for a client."""

import random
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceKey
from windlass_network.services.frontends import Endpoint, Frontend
from windlass_network.services.martians import is_within

MAX_PINS = 65_535
LOOPBACK = {4: "127.0.0.1", 6: "::1"}


class Place(NamedTuple):
    """Where a socket listens."""

    protocol: str
    address: str
    port: int


def places_of(frontend: Frontend, node: NodeProxyConfig) -> list[Place]:
    """Return where a frontend is reached: a node port at each address of the node that is known, and on loopback."""
    addresses = [frontend.address]
    if not frontend.address:
        known = dict.fromkeys([*node.node_ips, *node.source_addresses, LOOPBACK[frontend.family]])
        addresses = [ip for ip in known if (":" in ip) == (frontend.family == 6)]
    return [Place(frontend.protocol, address, frontend.port) for address in addresses]


class Claims:
    """Places and the Services that want them, the first one first."""

    def __init__(self) -> None:
        self._by_place: dict[Place, dict[ServiceKey, Frontend]] = {}
        self._by_key: dict[ServiceKey, set[Place]] = {}

    def change(self, key: ServiceKey, wanted: Mapping[Place, Frontend]) -> set[Place]:
        """Take over what one Service wants now; return the places that this concerns."""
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
        """Return who has a place."""
        return next(iter(self._by_place.get(place, {}).items()), None)

    def places(self) -> AbstractSet[Place]:
        """Return all places that anybody wants."""
        return self._by_place.keys()


class Balancer:
    """Chooses among the endpoints of one place, whose frontend may change under it."""

    def __init__(self, frontend: Frontend) -> None:
        self.frontend = frontend
        self._pins: dict[str, tuple[Endpoint, float]] = {}

    def lets_in(self, client: str) -> bool:
        """Whether the place's source ranges have a client's address."""
        return not self.frontend.sources or is_within(client, self.frontend.sources)

    def choose(self, client: str, now: float) -> Sequence[Endpoint]:
        """Return the endpoints to try for a client's connection, in order; the one that it is pinned to alone."""
        endpoint, until = self._pins.get(client, (None, 0.0))
        if self.frontend.affinity_seconds and endpoint in self.frontend.endpoints and until > now:
            return (endpoint,)
        return random.sample(self.frontend.endpoints, len(self.frontend.endpoints))

    def keep(self, client: str, endpoint: Endpoint, now: float) -> None:
        """Remember whom a client got, where it is to get the same one again."""
        if self.frontend.affinity_seconds:
            self._pins.pop(client, None)
            self._pins[client] = (endpoint, now + self.frontend.affinity_seconds)
            if len(self._pins) > MAX_PINS:
                del self._pins[next(iter(self._pins))]

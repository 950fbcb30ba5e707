"""The names and addresses of Docker's own containers on its networks."""

import re
from collections.abc import Collection

from windlass import Obj
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.presence.listing import Listing, name_of
from windlass_runtime.docker.sdk import SdkEngine

GATEWAY = "windlass.dev/gateway"
"""Its value is the node's name. A gateway is no neighbour, since pods reach each other through the cluster."""
_HOST = re.compile(r"[\w.-]{1,253}", re.ASCII)


def endpoints_of(container: Obj) -> dict[str, Obj]:
    """Return a container's endpoints by the name of the network."""
    return (container.get("NetworkSettings") or {}).get("Networks") or {}


class Neighbours:
    """Docker's list lacks the aliases, so each endpoint is inspected once."""

    def __init__(self, engine: SdkEngine) -> None:
        self._engine = engine
        self._aliases: dict[str, list[str]] = {}

    async def read(self, listing: Listing, networks: Collection[str]) -> dict[str, set[tuple[str, str]]]:
        """Return the names with their addresses, by network. Raises RuntimeDriverError."""
        hosts: dict[str, set[tuple[str, str]]] = {network: set() for network in networks}
        aliases = {}
        for row in (row for row in listing.rows if GATEWAY not in row["Labels"]):
            for network, endpoint in endpoints_of(row).items():
                if network not in hosts or not endpoint.get("IPAddress"):
                    continue
                key = endpoint["EndpointID"]
                aliases[key] = self._aliases.get(key) or await self._inspect(row["Id"], network)
                names = filter(_HOST.fullmatch, [name_of(row), *aliases[key]])
                hosts[network] |= {(name.lower(), endpoint["IPAddress"]) for name in names}
        self._aliases = aliases
        return hosts

    async def _inspect(self, container_id: str, network: str) -> list[str]:
        try:
            attrs = await self._engine.inspect_container(container_id)
        except NotFound:
            return []
        return [attrs["Config"]["Hostname"], *(endpoints_of(attrs).get(network, {}).get("Aliases") or ())]

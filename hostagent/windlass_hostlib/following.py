"""For a network driver that exchanges more with its peers than addresses and ranges."""

from typing import TYPE_CHECKING, NamedTuple, Protocol, runtime_checkable

from windlass.clock import Clock

if TYPE_CHECKING:
    from windlass.client import Client, Informer


class NodeAccess(NamedTuple):
    """The agent's cache of all Nodes, which has synced, and its client, which may change only its own Node."""

    nodes: Informer
    client: Client
    clock: Clock


@runtime_checkable
class NodeFollowing(Protocol):
    """Optional for a network driver: reads the Nodes, and writes to its own."""

    def use_api(self, access: NodeAccess) -> None:
        """Keep the access. Called before `setup`, except in a cleanup, which has no API."""
        ...

    async def follow_nodes(self) -> None:
        """Work until cancelled. It starts together with `setup`. An exception stops the agent."""
        ...

"""Reads the connections that this machine tracks. The kernel forgets one after some idle minutes."""

from contextlib import closing
from typing import TYPE_CHECKING

from windlass.plugin.hostfs.privileges import Ability, can

if TYPE_CHECKING:
    from windlass_network.nftables.flows import Flow


def answered_flows() -> list[Flow]:
    """Return the flows that have had a reply, or none without the privileges to read them. Blocks."""
    if not can(Ability.NETWORK):
        return []
    from windlass_network.nftables.flows import FlowTable  # noqa: PLC0415 - pyroute2 is large

    with closing(FlowTable()) as table:
        return table.answered()

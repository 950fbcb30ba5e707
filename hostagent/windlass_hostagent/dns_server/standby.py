"""Serves cluster DNS while the host agent restarts, is in back-off, or waits for the API server.

Held sockets would only queue queries, and resolvers give up after five seconds. So the keeper of the agent's sockets
(see `windlass.serving.handover`) runs this module, which responds from the agent's journal until the next agent has
filled its own view. Queries wait while it starts, so it imports little.
"""

import asyncio
import json
import sys
from pathlib import Path

from windlass.aio import first
from windlass.logs import configure_logging, get_logger
from windlass.plugin.interfaces.dns import NodeDnsConfig
from windlass.serving.handover import Keeper
from windlass_hostagent.dns_server.driver import build_server
from windlass_hostagent.dns_server.journal import SavedView
from windlass_hostagent.dns_server.listener import Listener
from windlass_hostagent.policies.confined_clients import ConfinedClients

log = get_logger(__name__)


async def serve(keeper: Keeper) -> None:
    """Respond to queries until the keeper is replaced or dismissed."""
    journal, encoded = keeper.arguments
    settings = json.loads(encoded)
    config = NodeDnsConfig(**{**settings, "resolv_conf": Path(settings["resolv_conf"])})
    server = build_server(config, SavedView(Path(journal)), ConfinedClients(Path(journal).parent))
    listener = Listener(server, config.addresses, port=config.port)

    async def respond() -> None:
        async with asyncio.TaskGroup() as group:
            await listener.open(group, [sock.dup() for sock in keeper.sockets])
            log.info("dns_standby_serving", addresses=config.addresses)
            await asyncio.Event().wait()

    await first(respond(), asyncio.to_thread(keeper.lend))
    listener.close()
    log.info("dns_standby_stopped")


if __name__ == "__main__":
    configure_logging()
    asyncio.run(serve(Keeper(sys.argv[1:])))

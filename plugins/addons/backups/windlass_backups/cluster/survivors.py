"""Finds the machines of the original cluster that still run, and would write to the restored cluster's remote volumes.

A machine is recognized by its agent's certificate, so another program at a lost machine's address does not count. One
that is only unreachable cannot be told from one that is off.
"""

import asyncio
import ssl
from collections.abc import Sequence
from typing import NamedTuple

from windlass import Obj
from windlass.aio import every
from windlass.apis.resources import NODES, PERSISTENTVOLUMES, PODS
from windlass.errors import BackupError
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.tls import client_context
from windlass_backups.cluster.claims import is_on_node

TIMEOUT_SECONDS = 3.0
MAX_CONNECTIONS = 200


class Agent(NamedTuple):
    """Where the agent of a node in the backup has listened."""

    node: str
    address: str
    port: int


def possible_writers(backup: StoredObjects) -> list[Agent]:
    """Return the agents of a backup's nodes, or none if all its data was on those nodes."""
    nodes = backup.of(NODES)
    has_remote_volume = not all(is_on_node(volume, nodes) for volume in backup.of(PERSISTENTVOLUMES))
    has_export = any("nfs" in volume for pod in backup.of(PODS) for volume in pod["spec"].get("volumes") or ())
    if not has_remote_volume and not has_export:
        return []
    return [agent for node in nodes for agent in _agents_of(node)]


def _agents_of(node: Obj) -> list[Agent]:
    status = node.get("status") or {}
    port = status.get("daemonEndpoints", {}).get("kubeletEndpoint", {}).get("Port", 0)
    addresses = [entry["address"] for entry in status.get("addresses") or () if entry["type"] == "InternalIP"]
    return [Agent(node["metadata"]["name"], address, port) for address in addresses]


async def check_stopped(agents: Sequence[Agent], ca: bytes) -> None:
    """Raise BackupError if an agent responds with a certificate from the cluster's CA."""
    context = client_context(ca)
    slots = asyncio.Semaphore(MAX_CONNECTIONS)
    running: set[str] = set()

    async def check(agent: Agent) -> None:
        async with slots:
            if await _responds(agent, context):
                running.add(agent.node)

    await every(*map(check, agents))
    if running:
        raise BackupError(
            f"the original cluster still runs on {', '.join(sorted(running))}, so two clusters would write to its "
            "remote volumes. Nothing was changed. Run `windlass down` there or power it off, or rehearse with --drill"
        )


async def _responds(agent: Agent, context: ssl.SSLContext) -> bool:
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            _, writer = await asyncio.open_connection(agent.address, agent.port, ssl=context)
    except OSError:
        return False
    writer.transport.abort()
    return True

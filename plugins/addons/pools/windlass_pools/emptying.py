"""Empties a machine before it is deleted. Every check here reads the API server, because a cache may be behind."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from windlass import ControllerContext, NotFoundError, Obj, Resource
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.client import Client, list_pages
from windlass.objects import is_ready
from windlass_cli.draining import drain_node
from windlass_pools.caches import Caches
from windlass_pools.holds import Contents
from windlass_pools.nodes import is_cordoned

UNCORDONED = "its Node was uncordoned"
BINDING_SECONDS = 2.0
"""The scheduler may have chosen the node just before it was cordoned, and still be binding that pod."""
DRAIN_SECONDS = 600.0
RELEASE_SECONDS = 60
"""How long a node may take to delete the volumes of fetched runs."""


class Drained(NamedTuple):
    """Why a machine must stay, or '', and the UIDs of the pods that have come to it after the evictions."""

    obstacle: str = ""
    arrivals: Sequence[str] = ()


async def empty_machine(name: str, context: ControllerContext, caches: Caches) -> Drained:
    """Cordon and drain a machine. It can be repeated. Raises WindlassError."""
    client = context.client
    with suppress(NotFoundError):
        await client.patch(NODES, name, {"spec": {"unschedulable": True}})
        await context.clock.sleep(BINDING_SECONDS)
    contents = await _read_contents(name, client, caches)
    if contents.hold() or not is_ready(contents.node):
        return Drained(contents.remains())
    if not is_cordoned(contents.node):
        return Drained(UNCORDONED)
    checked = {pod["metadata"]["uid"] for pod in contents.pods}
    await drain_node(client, name, expendable=checked, timeout_seconds=DRAIN_SECONDS, clock=context.clock)
    # The volumes go first, while their node can delete them. Otherwise their objects would stay for ever.
    for claim in contents.fetched_claims():
        metadata = claim["metadata"]
        with suppress(NotFoundError):
            await client.delete(PERSISTENTVOLUMECLAIMS, metadata["name"], metadata["namespace"], uid=metadata["uid"])
    for _ in range(RELEASE_SECONDS):
        cached = caches.contents(name)
        if not (cached.remains() or cached.fetched_claims()):
            break
        await context.clock.sleep(1)
    contents = await _read_contents(name, client, caches)
    return Drained(contents.remains(), contents.arrivals())


async def _read_contents(name: str, client: Client, caches: Caches) -> Contents:
    cached = caches.contents(name)
    node = None
    with suppress(NotFoundError):
        node = await client.get(NODES, name)
    bound = (await client.list(PODS, field_selector=f"spec.nodeName={name}"))["items"]
    nominated = [pod for pod in cached.pods if not pod["spec"].get("nodeName")]
    volumes = await _list_all(client, PERSISTENTVOLUMES)
    claims = await _list_all(client, PERSISTENTVOLUMECLAIMS)
    return replace(cached, node=node, pods=[*bound, *nominated], volumes=volumes, claims=claims)


async def _list_all(client: Client, resource: Resource) -> list[Obj]:
    return [obj async for page in list_pages(client, resource) for obj in page["items"]]

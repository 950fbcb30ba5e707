"""Reads that bypass the caches."""

from collections.abc import Iterable
from typing import Any

from windlass import NotFoundError, Obj, Resource
from windlass.client import Client, list_pages


async def items(client: Client, resource: Resource, namespace: str = "", **options: Any) -> list[Obj]:
    """Return all objects of a namespace, or of the cluster."""
    return [obj async for page in list_pages(client, resource, namespace, **options) for obj in page["items"]]


async def find(client: Client, resource: Resource, name: str, namespace: str = "") -> Obj | None:
    """Return an object, or None if it does not exist."""
    try:
        return await client.get(resource, name, namespace)
    except NotFoundError:
        return None


def by_name(objects: Iterable[Obj]) -> dict[str, Obj]:
    """Index the objects of one namespace."""
    return {obj["metadata"]["name"]: obj for obj in objects}

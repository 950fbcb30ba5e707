"""Finds the namespaces that a user has created."""

from windlass import Obj
from windlass.apis.resources import NAMESPACES
from windlass.client import Client
from windlass_kinds.objects.access import CREATED_FOR
from windlass_users.patterns.records import owner_of


async def created_by(client: Client, name: str) -> list[Obj]:
    """Return them from a consistent read, including those that are being deleted."""
    labelled = await client.list(NAMESPACES, label_selector=f"{CREATED_FOR}={name}")
    return [namespace for namespace in labelled["items"] if owner_of(namespace) == name]

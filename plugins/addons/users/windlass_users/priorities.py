"""The PriorityClasses that a user's namespace is granted."""

from collections.abc import Sequence
from contextlib import AsyncExitStack

from windlass import WindlassError
from windlass.apis import resources as api
from windlass.client import Client
from windlass.objects import annotations_of
from windlass_users.access import find
from windlass_users.namespaces import PRIORITIES
from windlass_users.tokens import User


async def check_priorities(client: Client, names: Sequence[str]) -> None:
    """Raise an error unless all PriorityClasses exist."""
    for name in filter(None, names):
        if not await find(client, api.PRIORITYCLASSES, name):
            raise WindlassError(f"there is no PriorityClass {name}; `windlass get priorityclasses` lists them")


async def grant_priorities(client: Client, user: User, names: Sequence[str], undo: AsyncExitStack) -> str:
    """Replace the priorities of a user's namespace, and return a line about them."""
    before = annotations_of(await client.get(api.NAMESPACES, user.namespace)).get(PRIORITIES)
    granted = sorted(set(filter(None, names)))
    await set_priorities(client, user.namespace, " ".join(granted))
    undo.push_async_callback(set_priorities, client, user.namespace, before)
    return f"namespace {user.namespace} is granted these priorities: {', '.join(granted) or 'none'}"


async def set_priorities(client: Client, namespace: str, text: str | None) -> None:
    """Write a namespace's list of priorities, or with None remove it."""
    await client.patch(api.NAMESPACES, namespace, {"metadata": {"annotations": {PRIORITIES: text}}})

"""The controller's requests to the API server."""

import json
from collections.abc import Callable
from contextlib import suppress

from windlass import ConflictError, NotFoundError, Obj
from windlass.client import Client, Informer
from windlass.errors import BadRequestError
from windlass_notify.names import TARGETS

DIAGNOSIS = "/windlass.dev/diagnosis"
SCHEDULED_BACKUPS = "/diagnosis.windlass.dev/scheduled-backups"
Change = Callable[[Obj], Obj]
"""Returns a target's next status. It may be called again with its own result, if the outcome of a write is unknown."""


async def diagnose(client: Client, **params: str) -> Obj:
    """Return a diagnosis. Raises ApiError."""
    return dict(json.loads((await client.raw("GET", DIAGNOSIS, params=params)).body))


async def diagnose_object(client: Client, kind: str, namespace: str, name: str) -> Obj | None:
    """Return the diagnosis of one object, or None if the object or its kind does not exist. Raises ApiError."""
    try:
        return await diagnose(client, kind=kind, namespace=namespace, name=name)
    except NotFoundError, BadRequestError:
        return None


async def backup_states(client: Client) -> set[str]:
    """Return the states of the scheduled backup on the API servers that run. Raises ApiError."""
    return {server["state"] for server in json.loads((await client.raw("GET", SCHEDULED_BACKUPS)).body)["items"]}


async def change_status(client: Client, name: str, change: Change) -> None:
    """Change a target's current status, unless the result is the same or the target is deleted. Raises ApiError."""
    with suppress(NotFoundError):
        while True:
            target = await client.get(TARGETS, name)
            old = _compact(target.get("status", {}))
            with suppress(ConflictError):
                new = _compact(change(old))
                if new != old:
                    await client.update(TARGETS, target | {"status": new}, subresource="status")
                return


def _compact(status: Obj) -> Obj:
    return {key: value for key, value in status.items() if value}


def recipients(targets: Informer) -> list[Obj]:
    """Return the targets that get messages."""
    return [target for target in targets.list() if not target.get("spec", {}).get("heartbeat")]

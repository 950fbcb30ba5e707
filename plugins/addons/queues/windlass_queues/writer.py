"""Writes the results of a plan to the API server."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from windlass import ConflictError, NotFoundError, Obj, ObjView
from windlass.apis.resources import PODS
from windlass.client import Client, Informer
from windlass.errors import WindlassError
from windlass.logs import get_logger

logger = get_logger(__name__)
JOB_FINALIZER = "batch.kubernetes.io/job-tracking"
CONCURRENCY = 16

Write = Callable[[], Awaitable[None]]


class Writer:
    """Writes statuses and deletes pods. It remembers its updates, so that no plan is based on an older version."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._unseen: list[tuple[Informer, str]] = []

    def is_ahead(self) -> bool:
        """Return whether an informer lacks one of the updates."""
        self._unseen = [(informer, version) for informer, version in self._unseen if not informer.has_seen(version)]
        return bool(self._unseen)

    async def run(self, writes: Sequence[Write]) -> bool:
        """Run all writes, and return whether all have succeeded."""
        remaining = iter(writes)
        outcomes: list[bool] = []

        async def work() -> None:
            for write in remaining:
                has_succeeded = await _attempt(write)
                outcomes.append(has_succeeded)

        await asyncio.gather(*(work() for _ in writes[:CONCURRENCY]))
        return all(outcomes)

    async def set_status(self, informer: Informer, obj: ObjView, status: Obj) -> None:
        """Replace the status of an object from an informer, unless the object has changed."""
        written = await self._client.update(informer.resource, {**obj, "status": status}, subresource="status")
        self._unseen.append((informer, written["metadata"]["resourceVersion"]))

    async def withdraw(self, pod: ObjView) -> None:
        """Delete a pod. It loses its finalizer first, so that the Job controller does not count it as a failure."""
        metadata = pod["metadata"]
        finalizers = metadata.get("finalizers") or ()
        if JOB_FINALIZER in finalizers:
            kept = [name for name in finalizers if name != JOB_FINALIZER]
            patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": kept or None}}
            await self._client.patch(PODS, metadata["name"], patch, metadata["namespace"])
        await self._client.delete(PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"])


async def _attempt(write: Write) -> bool:
    try:
        await write()
    except NotFoundError:
        return True
    except ConflictError:
        return False
    except (WindlassError, OSError) as error:
        logger.warning("a write of the queues failed and will be retried", problem=repr(error))
        return False
    return True

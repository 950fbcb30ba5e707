"""Corrects the expiry of runs that an earlier version of the command has submitted or fetched. See `retention`."""

from contextlib import suppress

from windlass import ConflictError, ControllerContext, NotFoundError, Obj
from windlass.apis.resources import JOBS
from windlass.client import KeyedLoop, own_key, split_key
from windlass_run import retention


def _keys_of(job: Obj) -> list[str]:
    return own_key(job) if retention.correction_of(job) else []


class ExpiryController:
    """The keys of its work queue are those of Jobs."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._jobs = context.informers.informer(JOBS)
        self._loop = KeyedLoop("windlass-run-expiry", context.clock)
        self._loop.feed(self._jobs, _keys_of, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, key: str) -> None:
        """Take the TTL from a run that is not fetched, or give one to a run that is."""
        namespace, name = split_key(key)
        job = self._jobs.get(namespace, name)
        patch = job and retention.correction_of(job)
        if job and patch:
            patch["metadata"]["resourceVersion"] = job["metadata"]["resourceVersion"]
            with suppress(NotFoundError, ConflictError):  # a newer state enqueues the key again
                await self._client.patch(JOBS, name, patch, namespace)

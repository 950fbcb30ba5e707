"""A pool's stored object: its status, and the finalizers that keep it and its credentials while it has machines."""

import copy
from collections.abc import Mapping
from contextlib import suppress

from windlass import NotFoundError, Obj
from windlass.apis.resources import NAMESPACES, SECRETS
from windlass.client import Client, Informer
from windlass.objects import annotations_of, is_being_deleted
from windlass_pools.names import (
    CLUSTER_ANNOTATION,
    FINALIZER,
    NEEDS_PLUGIN_ANNOTATION,
    POOLS,
    SECRET_NAMESPACE,
    secret_finalizer,
)


class Record:
    """`status` is a working copy, which `save` stores and `reload` discards.

    Every write names the version that was read. So of two managers, only one can add a machine to a given list.
    """

    def __init__(self, client: Client, pools: Informer, pool: Obj) -> None:
        self._client = client
        self._pools = pools
        self.pool = pool
        self.status: Obj = {}
        self.reload()

    def reload(self) -> None:
        """Begin a sync with the informer's object, unless that is older than the last write."""
        metadata = self.pool["metadata"]
        cached = self._pools.get("", metadata["name"])
        if (
            cached
            and cached["metadata"]["uid"] == metadata["uid"]
            and self._pools.has_seen(metadata["resourceVersion"])
        ):
            self.pool = cached
        self.status = {"machines": [], **copy.deepcopy(self.pool.get("status") or {})}

    async def identify_cluster(self) -> None:
        """Store the identifier with which the provider marks machines. It never changes. Raises ApiError."""
        if "cluster" not in self.status:
            system = await self._client.get(NAMESPACES, SECRET_NAMESPACE)
            self.status["cluster"] = annotations_of(system).get(CLUSTER_ANNOTATION) or system["metadata"]["uid"]
            await self.save()

    async def name_plugin(self, owners: Mapping[str, str]) -> None:
        """Annotate the pool with the plugin of its provider, if `owners` has that. Raises ApiError."""
        owner = owners.get(self.pool["spec"]["provider"]["name"])
        if owner and annotations_of(self.pool).get(NEEDS_PLUGIN_ANNOTATION) != owner:
            metadata = self.pool["metadata"]
            patch = {"resourceVersion": metadata["resourceVersion"], "annotations": {NEEDS_PLUGIN_ANNOTATION: owner}}
            self.pool = await self._client.patch(POOLS, metadata["name"], {"metadata": patch})

    async def save(self) -> None:
        """Store the status if it has changed. The finalizers come before the first machine. Raises ApiError."""
        if self.status["machines"]:
            await self._protect()
        status = _compact(self.status)
        if status != _compact(self.pool.get("status") or {}):
            self.pool = await self._client.update(POOLS, {**self.pool, "status": status}, subresource="status")

    async def release(self) -> None:
        """Remove the finalizers of a deleted pool that has no machines. Raises ApiError."""
        self.status["isEmpty"] = True  # after a crash, the credentials to check that again may be gone
        await self.save()
        for name in {self.status.get("secretName", ""), self.pool["spec"]["provider"].get("secretName", "")}:
            await self._set_secret_finalizer(name, is_wanted=False)
        await self._set_finalizers([name for name in _finalizers(self.pool) if name != FINALIZER])

    async def _protect(self) -> None:
        if is_being_deleted(self.pool):
            return
        if FINALIZER not in _finalizers(self.pool):
            await self._set_finalizers([*_finalizers(self.pool), FINALIZER])
        wanted = self.pool["spec"]["provider"].get("secretName", "")
        previous = self.status.get("secretName", "")
        if wanted != previous and await self._set_secret_finalizer(wanted, is_wanted=True):
            await self._set_secret_finalizer(previous, is_wanted=False)
            self.status["secretName"] = wanted

    async def _set_finalizers(self, finalizers: list[str]) -> None:
        metadata = self.pool["metadata"]
        if finalizers != _finalizers(self.pool):
            patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": finalizers}}
            self.pool = await self._client.patch(POOLS, metadata["name"], patch)

    async def _set_secret_finalizer(self, name: str, *, is_wanted: bool) -> bool:
        """Return False if the Secret is missing. One file often has both objects, and `delete -f` deletes both."""
        if not name:
            return True
        finalizer = secret_finalizer(self.pool["metadata"]["name"])
        with suppress(NotFoundError):
            secret = await self._client.get(SECRETS, name, SECRET_NAMESPACE)
            finalizers = [other for other in _finalizers(secret) if other != finalizer]
            if is_wanted and (finalizer in _finalizers(secret) or not is_being_deleted(secret)):
                finalizers.append(finalizer)
            if set(finalizers) != set(_finalizers(secret)):
                metadata = {"resourceVersion": secret["metadata"]["resourceVersion"], "finalizers": finalizers}
                await self._client.patch(SECRETS, name, {"metadata": metadata}, SECRET_NAMESPACE)
            return True
        return False


def _compact(status: Obj) -> Obj:
    machines = [{key: value for key, value in one.items() if value != ""} for one in status.get("machines", ())]
    return {key: value for key, value in {**status, "machines": machines}.items() if value}


def _finalizers(obj: Obj) -> list[str]:
    return list(obj["metadata"].get("finalizers") or ())

"""Maintains the mirror pods of this node's static pods. A deleted mirror is recreated, and its pod keeps running."""

import asyncio
from typing import Any

from windlass import AlreadyExistsError, ApiError, Clock, ConflictError, NotFoundError, Obj
from windlass.apimachinery.meta import namespaced_name
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apis.resources import PODS
from windlass.logs import get_logger
from windlass.objects import normal_status
from windlass_hostagent.static.manifest import HASH, is_mirror

RETRY_SECONDS = 5.0
ABSENCE_SECONDS = 1.0
"""The delay before a deleted mirror pod is recreated.

`kubectl delete` would wait forever if it found the replacement.
"""
log = get_logger(__name__)


def mirror_of(pod: Obj, node: Obj) -> Obj:
    """Build the mirror of a static pod, owned by its Node. Pure."""
    meta = pod["metadata"]
    owner = {"apiVersion": "v1", "kind": "Node", "name": node["metadata"]["name"], "uid": node["metadata"]["uid"]}
    kept = {key: meta[key] for key in ("name", "namespace", "labels") if key in meta}
    annotations = {**meta["annotations"], MIRROR_ANNOTATION: meta["annotations"][HASH]}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**kept, "annotations": annotations, "ownerReferences": [{**owner, "controller": True}]},
        "spec": pod["spec"],
    }


def _is_mirror_of(mirror: Obj, pod: Obj) -> bool:
    """Return whether a mirror has the pod's hash.

    A stored mirror may have the hash without dashes. A new mirror would briefly take the pod out of its Services.
    """
    wanted = pod["metadata"]["annotations"][HASH]
    return mirror["metadata"]["annotations"][MIRROR_ANNOTATION] in (wanted, wanted.replace("-", ""))


class MirrorKeeper:
    """Keeps one mirror per static pod, with its status. `note` never blocks; `run` does the writing."""

    def __init__(self, client: Any, node: Obj, clock: Clock) -> None:
        self._client = client
        self._node = node
        self._clock = clock
        self._wanted: dict[tuple[str, str], Obj] = {}
        self._open: set[tuple[str, str]] = set()
        self._wake = asyncio.Event()

    def note(self, pod: Obj) -> None:
        """Record a static pod, or a newer status of it."""
        self._wanted[namespaced_name(pod)] = pod
        self.seen(pod)

    def forget(self, pod: Obj) -> None:
        """Record that a static pod was removed."""
        self._wanted.pop(namespaced_name(pod), None)
        self.seen(pod)

    def seen(self, mirror: Obj) -> None:
        """Queue a mirror pod for a sync, which restores it if it was deleted or changed."""
        self._open.add(namespaced_name(mirror))
        self._wake.set()

    async def run(self) -> None:
        """Sync mirror pods until cancelled, and retry failures."""
        while True:
            await self._wake.wait()
            self._wake.clear()
            keys = self._open
            self._open = set()
            failed = [key for key in sorted(keys) if not await self._try(key)]
            if failed:
                await self._clock.sleep(RETRY_SECONDS)
                self._open.update(failed)
                self._wake.set()

    async def _try(self, key: tuple[str, str]) -> bool:
        try:
            await self.reconcile(*key)
        except (ApiError, OSError) as error:
            log.warning("mirror_pod_not_written", namespace=key[0], pod=key[1], error=str(error))
            return False
        return True

    async def reconcile(self, namespace: str, name: str) -> None:
        """Sync one mirror pod. Raises ApiError."""
        pod = self._wanted.get((namespace, name))
        try:
            found: Obj | None = await self._client.get(PODS, name, namespace)
        except NotFoundError:
            found = None
        if found is not None and not is_mirror(found):
            log.warning("mirror_name_taken", namespace=namespace, pod=name)
            return
        stale = pod is None or (found is not None and not _is_mirror_of(found, pod))
        if found is not None and (stale or found["metadata"].get("deletionTimestamp")):
            await self._delete(found)
            found = None
            if not stale:
                await self._clock.sleep(ABSENCE_SECONDS)
                pod = self._wanted.get((namespace, name))
        if pod is None:
            return
        if found is None:
            found = await self._create(pod)
        status = pod.get("status") or {}
        if found is not None and status and normal_status(found, status) != found.get("status"):
            body = {"metadata": {"uid": found["metadata"]["uid"]}, "status": status}
            await self._client.patch(PODS, name, body, namespace, subresource="status")

    async def _create(self, pod: Obj) -> Obj | None:
        try:
            return dict(await self._client.create(PODS, mirror_of(pod, self._node), pod["metadata"]["namespace"]))
        except AlreadyExistsError:
            self.seen(pod)
            return None

    async def _delete(self, mirror: Obj) -> None:
        meta = mirror["metadata"]
        try:
            await self._client.delete(PODS, meta["name"], meta["namespace"], grace_period_seconds=0, uid=meta["uid"])
        except NotFoundError, ConflictError:
            log.debug("mirror_pod_already_gone", namespace=meta["namespace"], pod=meta["name"])

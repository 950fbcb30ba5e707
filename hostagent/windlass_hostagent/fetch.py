"""Reads the objects that pods refer to, such as ConfigMaps, Secrets and claims. Pods that start together share a request."""

import asyncio
from typing import Any

from windlass import NotFoundError, Obj
from windlass.apis.resources import (
    CONFIGMAPS,
    CSIDRIVERS,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    RUNTIMECLASSES,
    SECRETS,
    VOLUMEATTACHMENTS,
)

Key = tuple[str, str, str]
"""(kind, namespace, name)."""
RESOURCES = {
    "CSIDriver": CSIDRIVERS,
    "ConfigMap": CONFIGMAPS,
    "PersistentVolume": PERSISTENTVOLUMES,
    "PersistentVolumeClaim": PERSISTENTVOLUMECLAIMS,
    "RuntimeClass": RUNTIMECLASSES,
    "Secret": SECRETS,
    "VolumeAttachment": VOLUMEATTACHMENTS,
}


class ObjectFetcher:
    """Concurrent callers share one request. Nothing is cached, so a pod never starts with outdated content."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._reading: dict[Key, asyncio.Task[Obj | None]] = {}

    async def __call__(self, kind: str, namespace: str, name: str) -> Obj | None:
        """Return the object, or None if it does not exist. Raises ApiError. Cancelling one caller does not affect the others."""
        key = (kind, namespace, name)
        reading = self._reading.get(key)
        if reading is None:
            reading = self._reading[key] = asyncio.ensure_future(self._get(key))
            reading.add_done_callback(lambda task: self._read_done(key, task))
        return await asyncio.shield(reading)

    def _read_done(self, key: Key, task: "asyncio.Task[Obj | None]") -> None:
        del self._reading[key]
        if not task.cancelled():
            task.exception()  # mark it as retrieved, in case every caller was cancelled

    async def _get(self, key: Key) -> Obj | None:
        kind, namespace, name = key
        try:
            found: Obj = await self._client.get(RESOURCES[kind], name, namespace)
        except NotFoundError:
            return None
        return found

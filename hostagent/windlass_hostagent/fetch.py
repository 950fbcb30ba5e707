"""Reads the objects that pods refer to, such as ConfigMaps, Secrets and claims.

Pods that start together share a request.
"""

import asyncio
import itertools
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from windlass import Clock, NotFoundError, Obj
from windlass.apis.resources import (
    CONFIGMAPS,
    CSIDRIVERS,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    RUNTIMECLASSES,
    SECRETS,
    VOLUMEATTACHMENTS,
)
from windlass.clock import SystemClock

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
REUSED_KINDS = ("ConfigMap", "Secret")
REUSE_SECONDS = 2.0
"""A pod that has waited long for its turn or for a pull still gets recent content."""
_moments = itertools.count(1)
_since: ContextVar[int | None] = ContextVar("reads_since", default=None)


def next_moment() -> int:
    """Return a number that orders reads and pods. Unlike times, no two are equal."""
    return next(_moments)


@contextmanager
def reads_since(moment: int | None) -> Iterator[None]:
    """Let the block use the ConfigMaps and Secrets that were requested after a moment. None requires new requests."""
    token = _since.set(moment)
    try:
        yield
    finally:
        _since.reset(token)


@dataclass(frozen=True, slots=True)
class _Response:
    obj: Obj | None
    requested: int
    received_at: float


class ObjectFetcher:
    """Has at most one request in flight for each object.

    A caller only gets the response to a request that was sent after its call, or after the moment of `reads_since`. So
    a pod sees every change that was made before it was created.
    """

    def __init__(self, client: Any, clock: Clock | None = None) -> None:
        self._client = client
        self._clock = clock or SystemClock()
        self._reading: dict[Key, asyncio.Task[_Response]] = {}
        self._recent: dict[Key, _Response] = {}

    async def __call__(self, kind: str, namespace: str, name: str) -> Obj | None:
        """Return the object, or None if it does not exist.

        Raises ApiError. Cancelling one caller does not affect the others.
        """
        key = (kind, namespace, name)
        since = _since.get()
        if since is None or kind not in REUSED_KINDS:
            since = next_moment()
        oldest = self._clock.monotonic() - REUSE_SECONDS
        self._recent = {other: kept for other, kept in self._recent.items() if kept.received_at > oldest}
        response = self._recent.get(key)
        while response is None or response.requested < since:
            if key not in self._reading:
                self._reading[key] = asyncio.ensure_future(self._get(key))
                self._reading[key].add_done_callback(_retrieve_error)
            response = await asyncio.shield(self._reading[key])
        return response.obj

    async def _get(self, key: Key) -> _Response:
        kind, namespace, name = key
        requested = next_moment()
        self._recent.pop(key, None)
        try:
            found = await self._client.get(RESOURCES[kind], name, namespace)
        except NotFoundError:  # not reused: it may be created just after its pods
            return _Response(None, requested, self._clock.monotonic())
        finally:
            del self._reading[key]
        self._recent[key] = _Response(found, requested, self._clock.monotonic())
        return self._recent[key]


def _retrieve_error(task: asyncio.Task[_Response]) -> None:
    if not task.cancelled():
        task.exception()  # every caller may have been cancelled

"""Reads the ConfigMaps and Secrets that mounted volumes refer to, and then watches each of them.

A node may watch only the objects that its own pods refer to, not a collection. So, as in the kubelet, each object has
its own watch while a pod uses it. An immutable object needs none.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from windlass import ApiError, Clock, Obj
from windlass.apimachinery.names import ROOT_CA
from windlass.client import Informer
from windlass_hostagent.fetch import RESOURCES, REUSED_KINDS, Key, ObjectFetcher, reads_since


class WatchedObjects:
    """Reads objects, and calls `on_change` with the key of one that has changed since it was last read."""

    def __init__(self, client: Any, clock: Clock, on_change: Callable[[Key], None]) -> None:
        self._client = client
        self._fetch = ObjectFetcher(client, clock)
        self._clock = clock
        self._on_change = on_change
        self._holders: defaultdict[Key, set[str]] = defaultdict(set)
        self._informers: dict[Key, Informer] = {}
        self._tasks: dict[Key, asyncio.Task[None]] = {}
        self._read: dict[Key, set[str]] = {}
        """The versions that the holders may have."""
        self._group: asyncio.TaskGroup | None = None

    async def fetch(self, holder: str, kind: str, namespace: str, name: str) -> Obj | None:
        """Return the object, None when there is none, and keep watching it for the holder. Raises ApiError."""
        key = (kind, namespace, name)
        informer = self._informers.get(key)
        if informer is None or not informer.has_synced:
            obj = await self._request(key)
        else:
            obj = informer.get(namespace, name)
            # Nearly every pod mounts the root CA, and no deployment changes it, so its watch is recent enough.
            if holder not in self._holders[key] and kind in REUSED_KINDS and name != ROOT_CA:
                with suppress(ApiError):  # the watch may lag behind a change that was made for this pod
                    obj = await self._request(key)
        if obj is None or not obj.get("immutable"):
            self._read.setdefault(key, set()).add(_version(obj))
            self._hold(holder, key)
        return obj

    async def _request(self, key: Key) -> Obj | None:
        """Read an object. A shared response must not be older than the watch, because no event would correct it."""
        obj = await self._fetch(*key)
        informer = self._informers.get(key)
        if informer is None or not informer.has_synced or _version(informer.get(key[1], key[2])) == _version(obj):
            return obj
        with reads_since(None):
            return await self._fetch(*key)

    def drop(self, holder: str) -> None:
        """Stop watching the objects that no other holder uses."""
        for key in [key for key, holders in self._holders.items() if holder in holders]:
            self._holders[key].discard(holder)
            if not self._holders[key]:
                self._end(key)

    def watched(self) -> int:
        """Return how many objects are watched."""
        return len(self._holders)

    async def run(self) -> None:
        """Watch until cancelled."""
        async with asyncio.TaskGroup() as group:
            self._group = group
            for key in self._holders:
                self._begin(key)
            await asyncio.Event().wait()

    def _hold(self, holder: str, key: Key) -> None:
        new = not self._holders[key]
        self._holders[key].add(holder)
        if new and self._group is not None:
            self._begin(key)

    def _begin(self, key: Key) -> None:
        kind, namespace, name = key
        informer = Informer(
            self._client,
            RESOURCES[kind],
            clock=self._clock,
            namespace=namespace,
            field_selector=f"metadata.name={name}",
        )
        informer.on_event(lambda _type, _old, new: self._compare(key, new))
        self._informers[key] = informer
        assert self._group is not None
        self._tasks[key] = self._group.create_task(self._follow(key, informer), name=f"watch-{kind}-{namespace}-{name}")

    async def _follow(self, key: Key, informer: Informer) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(informer.run())
            await informer.wait_synced()
            # A deletion between the first read and the list causes no event.
            self._compare(key, informer.get(key[1], key[2]))

    def _compare(self, key: Key, obj: Obj | None) -> None:
        if self._read.get(key) != {_version(obj)}:
            self._read[key] = {_version(obj)}
            self._on_change(key)

    def _end(self, key: Key) -> None:
        del self._holders[key]
        self._read.pop(key, None)
        self._informers.pop(key, None)
        task = self._tasks.pop(key, None)
        if task is not None:
            task.cancel()


def _version(obj: Obj | None) -> str:
    """Return an object's uid and resource version; '' if it does not exist."""
    return f"{obj['metadata'].get('uid', '')}/{obj['metadata'].get('resourceVersion', '')}" if obj else ""

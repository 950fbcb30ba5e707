"""Tracks a controller's writes that its informer cache does not show yet.

A controller that counts objects in a cache that lags behind its own writes overshoots. Store revisions increase
monotonically, so it is enough to remember the highest one written per key: the cache is current once it has seen that
revision. Nothing needs to survive a restart, because the first list includes every committed write.
"""

from windlass import Clock, ObjView
from windlass.client import Informer

EXPIRES_SECONDS = 300.0


class Expectations:
    """The writes to one collection that the cache does not show yet, by reconcile key."""

    def __init__(self, informer: Informer, clock: Clock) -> None:
        self._informer = informer
        self._clock = clock
        self._versions: dict[str, tuple[int, float]] = {}
        self._deleted: dict[str, dict[str, tuple[str, str, float]]] = {}

    def wrote(self, key: str, obj: ObjView | None) -> None:
        """Expect the object that a write returned. None means that the write found no object."""
        version = str(((obj or {}).get("metadata") or {}).get("resourceVersion") or "")
        if version.isdecimal() and not self._informer.has_seen(version):
            before = self._versions.get(key, (0, 0.0))[0]
            self._versions[key] = (max(before, int(version)), self._clock.monotonic() + EXPIRES_SECONDS)

    def deleted(self, key: str, obj: ObjView) -> None:
        """Expect an object to be deleted or terminating."""
        metadata = obj["metadata"]
        expires = self._clock.monotonic() + EXPIRES_SECONDS
        entry = (str(metadata.get("namespace") or ""), metadata["name"], expires)
        self._deleted.setdefault(key, {})[metadata["uid"]] = entry

    def are_met(self, key: str) -> bool:
        """Return whether the cache shows all of the key's writes. An expectation expires after 5 minutes."""
        now = self._clock.monotonic()
        version, expires = self._versions.get(key, (0, 0.0))
        if version and not self._informer.has_seen(str(version)) and now < expires:
            return False
        self._versions.pop(key, None)
        waiting = self._deleted.get(key, {})
        for uid, (namespace, name, until) in list(waiting.items()):
            if now >= until or self._is_deleted(uid, namespace, name):
                del waiting[uid]
        if not waiting:
            self._deleted.pop(key, None)
        return not waiting

    def forget(self, key: str) -> None:
        """Drop the expectations of a deleted object's key."""
        self._versions.pop(key, None)
        self._deleted.pop(key, None)

    def _is_deleted(self, uid: str, namespace: str, name: str) -> bool:
        metadata = (self._informer.get(namespace, name) or {}).get("metadata", {})
        return metadata.get("uid") != uid or bool(metadata.get("deletionTimestamp"))

"""Paginated lists: continue tokens, and the snapshots that keep the pages consistent.

The store keeps no old versions, so the first page retains references to the remaining (immutable) cached objects for a
while. Without that snapshot, as on another API server, the list is rebuilt from the watch cache's history. Once that
has expired too, a token gets 410 with a new token, which continues from the same key in the current data. Kubernetes
does the same after a compaction.
"""

import base64
import binascii
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import orjson

from windlass.clock import Clock
from windlass.errors import BadRequestError

if TYPE_CHECKING:
    from windlass.store.cache.watchcache import CachedObject

SNAPSHOT_SECONDS = 300.0
"""Kubernetes' default compaction interval, after which its continue tokens expire."""
REBUILT_SECONDS = 60.0
"""For a snapshot from the history. With the full time, a token in use would last twice as long as in Kubernetes."""
MAX_SNAPSHOTS = 512
MAX_BYTES = 64 << 20
"""For the objects that only snapshots keep, and the lists that refer to them."""
NEWEST_BYTES = 1 << 20
"""The most that the objects of a selection's newest snapshot count for. The cache still has nearly all of them."""
REFERENCE_BYTES = 8
MAX_FINISHED = 16
"""A list that was read to its end is needed only if a client repeats a request."""
TOKEN_VERSION = "meta.k8s.io/v1"  # noqa: S105 - the format's name, not a secret
INCONSISTENT = -1
MAX_TOKEN_LENGTH = 4096
INVALID_CONTINUE = "continue key is not valid: it must be metadata.continue of the page before"


@dataclass(frozen=True, slots=True)
class Token:
    """The position of the next page: after `start` (`namespace/name`), at `revision` (-1 for the current one)."""

    revision: int
    start: str

    def encode(self) -> str:
        """Return the opaque form."""
        raw = orjson.dumps({"v": TOKEN_VERSION, "rv": self.revision, "start": self.start})
        return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def decode_token(text: str) -> Token:
    """Decode a token. Raises 400 if it is malformed."""
    try:
        padded = text[:MAX_TOKEN_LENGTH].encode("ascii") + b"=" * (-len(text) % 4)
        raw = orjson.loads(base64.urlsafe_b64decode(padded))
        version = raw["v"]
        token = Token(raw["rv"], raw["start"])
    except (binascii.Error, ValueError, KeyError, TypeError) as error:
        raise BadRequestError(INVALID_CONTINUE) from error
    if version != TOKEN_VERSION or type(token.revision) is not int or type(token.start) is not str:
        raise BadRequestError(INVALID_CONTINUE)
    return token


SnapshotKey = tuple[str, str, str, str, int]
"""Kind's storage prefix, namespace, label selector, field selector, revision."""


@dataclass(slots=True)
class _Snapshot:
    """A whole list at one revision. `readers` have received its first page and not yet its last.

    `size` is that of all objects, and `own_bytes` estimates those that nothing else keeps.
    """

    items: Sequence[CachedObject]
    size: int
    own_bytes: int
    expires: float = 0.0
    readers: int = 0


class Snapshots:
    """The snapshots of paginated lists.

    Each keeps old versions of objects in memory, so their size, number and age are limited.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._snapshots: OrderedDict[SnapshotKey, _Snapshot] = OrderedDict()

    def keep(self, key: SnapshotKey, items: Sequence[CachedObject], *, is_rebuilt: bool = False) -> None:
        """Keep a list for its later pages."""
        expires = self._clock.monotonic() + (REBUILT_SECONDS if is_rebuilt else SNAPSHOT_SECONDS)
        kept = self._snapshots.pop(key, None) or self._create(key, items)
        kept.expires = max(expires, kept.expires)
        kept.readers += 1
        self._snapshots[key] = kept
        self._evict()

    def _create(self, key: SnapshotKey, items: Sequence[CachedObject]) -> _Snapshot:
        """Return a new snapshot, and charge the previous one of its selection for the objects that have changed."""
        earlier = [other for other in self._snapshots if other[:-1] == key[:-1] and other < key]
        size = sum([len(item.encoded) for item in items])
        if earlier:
            previous = max(earlier)
            revision = previous[-1]
            changed = sum([len(item.encoded) for item in items if item.revision > revision])
            self._snapshots[previous].own_bytes = self._snapshots[previous].size - (size - changed)
        return _Snapshot(items, size, min(size, NEWEST_BYTES))

    def find(self, key: SnapshotKey) -> Sequence[CachedObject] | None:
        """Return a list, or None if it is no longer kept."""
        self._evict()
        return self._snapshots[key].items if key in self._snapshots else None

    def finish(self, key: SnapshotKey) -> None:
        """Note that a client has received the last page of a kept list."""
        self._snapshots[key].readers = max(0, self._snapshots[key].readers - 1)
        for finished in [key for key, kept in self._snapshots.items() if not kept.readers][:-MAX_FINISHED]:
            del self._snapshots[finished]

    def _evict(self) -> None:
        now = self._clock.monotonic()
        for expired in [key for key, kept in self._snapshots.items() if kept.expires <= now]:
            del self._snapshots[expired]
        total = sum(map(_charge, self._snapshots.values()))
        while len(self._snapshots) > MAX_SNAPSHOTS or (total > MAX_BYTES and len(self._snapshots) > 1):
            _, oldest = self._snapshots.popitem(last=False)
            total -= _charge(oldest)


def _charge(snapshot: _Snapshot) -> int:
    return snapshot.own_bytes + len(snapshot.items) * REFERENCE_BYTES

"""What a store is: the contract of every store, which `windlass.testing.conformance.store` checks.

A store maps keys to bytes and numbers every commit. Keys are `group/plural/namespace/name` (see
`KindDefinition.key`); values are JSON objects without `metadata.resourceVersion`: the store assigns the revision.

**Revision.** One number for the whole store, strictly growing with every commit, below 2**63. With ZooKeeper it is
the zxid. A change's revision is the revision of its object after the change; a deletion has one of its own.

**One commit, one object.** `create`, `update` and `delete` each change a single key atomically, and optionally check
a *guard*: another key that must still be at a given revision (how a leader's writes are fenced).

**Unknown outcomes.** An implementation that loses the response to a commit settles it by looking for its own change,
never by a blind retry; when it cannot within its deadline it raises UnknownOutcomeError.

**Watch.** `watch(since)` yields every change with a revision above `since`, in order, without gap or duplicate, or
raises CompactedError when history no longer reaches back that far. `barrier()` returns a revision; once a watch has
yielded up to it, everything committed before the call is visible.
"""

from collections.abc import AsyncIterator, Collection, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple, Protocol, runtime_checkable

MAX_VALUE_BYTES = (1 << 20) - (64 << 10)
"""Every store accepts values of this size. A store that accepts more has the attribute `max_value_bytes`."""
LARGEST_VALUE_BYTES = 3 << 19
"""The most that any store may accept: 1.5 MiB, as in etcd, which holds a Secret of 1 MiB in base64."""


class ChangeType(StrEnum):
    """The type of a change to a key."""

    PUT = "PUT"
    DELETE = "DELETE"


class Stored(NamedTuple):
    """A stored value with its revision. `create_revision` distinguishes a recreated key from an updated one."""

    key: str
    value: bytes
    revision: int
    create_revision: int


class Change(NamedTuple):
    """One committed change. For DELETE, `value` is the last value (for selectors and the DELETED event)."""

    type: ChangeType
    key: str
    value: bytes
    revision: int
    create_revision: int


@dataclass(frozen=True, slots=True)
class Progress:
    """A watch marker: all changes up to this revision were delivered.

    Emitted at least when the watch reaches a barrier.
    """

    revision: int


@dataclass(frozen=True, slots=True)
class Guard:
    """A commit with this guard fails with GuardError unless `key` is at `revision`."""

    key: str
    revision: int


class Page(NamedTuple):
    """One page of a listing.

    All items are at least as new as `revision`. `more` is true if items follow the last key.
    """

    items: Sequence[Stored]
    revision: int
    more: bool


class Store(Protocol):
    """A replicated key-value map with history.

    All methods may be called concurrently from one event loop. Each has its own deadline. When that passes, it raises
    StoreUnavailableError (nothing was written) or UnknownOutcomeError (the write may have succeeded).
    """

    @property
    def known_revision(self) -> int | None:
        """The result of `barrier` if it is known without a round trip. None if other processes can commit."""
        ...

    async def start(self) -> None:
        """Connect and initialize the store. Idempotent."""
        ...

    async def close(self) -> None:
        """Stop all watches and disconnect. Idempotent."""
        ...

    async def create(self, key: str, value: bytes, *, guard: Guard | None = None) -> int:
        """Commit a new key and return its revision. Raises KeyExistsError, GuardError."""
        ...

    async def update(self, key: str, value: bytes, *, revision: int, guard: Guard | None = None) -> int:
        """Replace a value if the key is at `revision`. Raises RevisionMismatchError (also when absent), GuardError."""
        ...

    async def delete(self, key: str, *, revision: int, guard: Guard | None = None) -> int:
        """Delete a key if it is at `revision`; return the deletion's revision. Raises as `update`."""
        ...

    async def get(self, key: str) -> Stored | None:
        """Read one key, or return None if it is absent. The read is linearizable with this instance's own commits."""
        ...

    async def list(self, prefix: str, *, limit: int = 0, after: str = "") -> Page:
        """Read the keys with a prefix in key order, starting strictly after `after`. A limit of 0 means no limit.

        With a limit, a page of large values may have fewer items although `more` is true.
        """
        ...

    def watch(self, since: int) -> AsyncIterator[Change | Progress]:
        """Yield all changes after revision `since`, for every key. Raises CompactedError."""
        ...

    async def barrier(self) -> int:
        """Return a revision that includes every commit that any process completed before this call."""
        ...

    async def compact(self, keep: int) -> None:
        """Drop history beyond the newest `keep` changes. Safe to call from any process at any time."""
        ...

    async def advance(self, revision: int) -> None:
        """Give every later commit a revision above `revision`, and discard the history up to it.

        Used by a restore, while no other process has the store open. Does nothing if the store is already past that
        revision.
        """
        ...

    async def ping(self) -> None:
        """Make a round trip to the store, for /readyz. Raises StoreUnavailableError, also if writes would fail."""
        ...


@runtime_checkable
class SkipsUnreadable(Protocol):
    """A store that encodes values itself, and leaves those that it cannot decode out of reads."""

    @property
    def unreadable_keys(self) -> Collection[str]:
        """The keys that the latest reads left out."""
        ...

    async def discard_unreadable(self) -> None:
        """Delete those keys. Used by a restore, while no other process has the store open."""
        ...


def value_limit(store: Store) -> int:
    """Return the size of the largest value that a store accepts, in bytes."""
    return min(getattr(store, "max_value_bytes", MAX_VALUE_BYTES), LARGEST_VALUE_BYTES)

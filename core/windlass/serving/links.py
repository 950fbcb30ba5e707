"""Limits on a server's connections and on the memory in their buffers, shared fairly among clients.

A connection belongs to its source address until the application has authenticated a request on it, and to that user
from then on. When there are too many, the owner with the most loses its oldest one. Rejecting the newest instead would
let the earliest clients lock out the others.
"""

import asyncio
from collections import Counter
from collections.abc import Mapping
from typing import Any
from weakref import WeakSet

from windlass.aio.turns import is_within_share
from windlass.errors import WindlassError
from windlass.logs import get_logger
from windlass.parts import PARTS
from windlass.serving.same_process import LocalPeer

LINK = "windlass.link"
"""Key of the `Link` in the ASGI scope's extensions."""
UNAUTHENTICATED_SECONDS = 10.0
"""How long a connection may take for its first authenticated request, or from one anonymous request to the next."""
MAX_UNAUTHENTICATED = 2048
MAX_AUTHENTICATED = 32_768
BUFFER_BYTES = 256 << 20
"""For the requests that are being received or served and the responses that are not yet read, together."""
# The same three with `up --single-process`, which is for small machines. A TLS connection with a request takes 80 kB.
SHARED_UNAUTHENTICATED = 256
SHARED_AUTHENTICATED = 1500
SHARED_BUFFER_BYTES = 64 << 20
SMALL_BYTES = 16 << 10
"""Smaller buffers are not counted: an open TLS connection costs more than this anyway."""
RECORD_BYTES = 64 << 10
"""The TCP transport below TLS takes any one write whole, and hides it.

Pieces of this size stay where they can be counted.
"""
LOG_INTERVAL_SECONDS = 10.0
log = get_logger(__name__)


def link_of(scope: Mapping[str, Any]) -> Link | None:
    """Return the connection of a request. One from within the process has none."""
    extensions = scope.get("extensions")
    return extensions.get(LINK) if extensions else None


class StreamAbortedError(WindlassError):
    """Raised by a stream's `run` to close the connection, so that the client can tell the body is truncated."""


class Roster:
    """Connections by owner, oldest first."""

    def __init__(self, name: str, limit: int) -> None:
        self.name = name
        self.limit = limit
        self.count = 0
        self.by_owner: dict[str, dict[Link, None]] = {}

    def add(self, link: Link) -> None:
        """Add a connection."""
        self.by_owner.setdefault(link.owner, {})[link] = None
        self.count += 1

    def remove(self, link: Link) -> None:
        """Remove a connection."""
        links = self.by_owner[link.owner]
        del links[link]
        self.count -= 1
        if not links:
            del self.by_owner[link.owner]


class Links:
    """The limited connections of one server. `max_files` is the process's limit of open files."""

    def __init__(self, max_files: int) -> None:
        unauthenticated = SHARED_UNAUTHENTICATED if PARTS else MAX_UNAUTHENTICATED
        authenticated = SHARED_AUTHENTICATED if PARTS else MAX_AUTHENTICATED
        self.buffer_bytes = SHARED_BUFFER_BYTES if PARTS else BUFFER_BYTES
        # The rest is for administrators, the store, and the second descriptor of a WebSocket or a proxied request.
        self.unauthenticated = Roster("unauthenticated", min(max_files // 8, unauthenticated))
        self.authenticated = Roster("authenticated", min(max_files // 2, authenticated))
        self.all: WeakSet[Link] = WeakSet()
        """Includes those that are exempt from the limits."""
        self._buffered: dict[Link, int] = {}
        self._buffered_by_owner: Counter[str] = Counter()
        self._free_bytes = self.buffer_bytes
        self._suppressed_until: dict[str, float] = {}

    def warn(self, event: str, **fields: object) -> None:
        """Log an exhausted limit, but not for each connection of a flood."""
        now = asyncio.get_running_loop().time()
        if now >= self._suppressed_until.get(event, now):
            self._suppressed_until[event] = now + LOG_INTERVAL_SECONDS
            log.warning(event, **fields)

    def enforce(self, roster: Roster) -> None:
        """Close a connection if there are too many."""
        if roster.count > roster.limit:
            owner, links = max(roster.by_owner.items(), key=lambda item: len(item[1]))
            self.warn(f"too_many_{roster.name}_connections", limit=roster.limit, client=owner, connections=len(links))
            next(iter(links)).abort()

    def count_bytes(self, link: Link, size: int) -> None:
        """Record how much a connection has in its buffers."""
        change = size - self._buffered.pop(link, 0)
        if size:
            self._buffered[link] = size
        self._free_bytes -= change
        self._buffered_by_owner[link.owner] += change
        if not self._buffered_by_owner[link.owner]:
            del self._buffered_by_owner[link.owner]

    def has_memory_for(self, owner: str) -> bool:
        """Return whether an owner's buffers are within its share."""
        if not is_within_share(self._buffered_by_owner[owner], self._free_bytes):
            for link in list(self._buffered):  # nothing reports that a buffer has drained
                self.count_bytes(link, link.buffered_bytes)
        return is_within_share(self._buffered_by_owner[owner], self._free_bytes)


class Link:
    """One connection, from `accept` until its protocol calls `forget`."""

    __slots__ = (
        "__weakref__",
        "_deadline",
        "_links",
        "_received_bytes",
        "_roster",
        "allows_pauses",
        "handshake",
        "is_exempt",
        "is_paced",
        "local_peer",
        "owner",
        "transport",
    )

    def __init__(self, links: Links, address: str, local_peer: LocalPeer | None = None) -> None:
        self.owner = address
        self.local_peer = local_peer
        """Set for a client in this process, whose transport has neither TLS nor an address."""
        self.is_exempt = False
        self.is_paced = False
        """Whether its requests take turns on the event loop although it is exempt."""
        self.allows_pauses = False
        """Whether the client may pause while it reads the latest response. See `slow_readers`."""
        self.handshake: asyncio.Task[None] | None = None
        self.transport: asyncio.Transport | None = None
        self._links = links
        self._received_bytes = 0
        self._deadline = asyncio.get_running_loop().call_later(UNAUTHENTICATED_SECONDS, self.abort)
        self._roster: Roster | None = links.unauthenticated
        self._roster.add(self)
        links.all.add(self)

    @property
    def buffered_bytes(self) -> int:
        """The size of the current request and of what the client has not read yet."""
        return self._received_bytes + (self.transport.get_write_buffer_size() if self.transport else 0)

    def identify(self, user: str | None) -> None:
        """Assign the connection to an authenticated user. None exempts it from all limits."""
        roster = self._links.authenticated
        if user is None and self.is_exempt:
            return
        if self._roster is roster and user == self.owner:
            return
        self._leave()
        self.is_exempt = user is None
        if user is not None and self.transport is not None:
            self.owner = user
            self._roster = roster
            roster.add(self)
            self._links.enforce(roster)
            self.check_memory()

    def received(self, size: int) -> None:
        """Count bytes of a request."""
        self._received_bytes += size
        if self._received_bytes > SMALL_BYTES:
            self.check_memory()

    def consumed(self) -> None:
        """Stop counting what has been received so far."""
        was_counted = self._received_bytes > SMALL_BYTES
        self._received_bytes = 0
        if was_counted and self._roster is not None:
            self._links.count_bytes(self, self.buffered_bytes)

    def renew_deadline(self) -> None:
        """Give an unauthenticated connection more time, because it has sent a whole request."""
        if self._roster is self._links.unauthenticated:
            self._deadline.cancel()
            self._deadline = asyncio.get_running_loop().call_later(UNAUTHENTICATED_SECONDS, self.abort)

    def write(self, data: bytes) -> None:
        """Write to the transport, and count what stays in its buffer."""
        for start in range(0, len(data), RECORD_BYTES):
            if self.transport is not None:
                self.transport.write(data[start : start + RECORD_BYTES])
        self.check_memory()

    def check_memory(self) -> None:
        """Close the connection if its buffers take its owner over its share. Those that came earlier can finish."""
        if self._roster is not None:
            size = self.buffered_bytes
            if size > SMALL_BYTES:
                self._links.count_bytes(self, size)
                if not self._links.has_memory_for(self.owner):
                    self._links.warn("too_much_buffered_data", client=self.owner, limit_bytes=self._links.buffer_bytes)
                    self.abort()

    def abort(self) -> None:
        """Close the connection at once."""
        if self.transport is not None:
            self.transport.abort()
        elif self.handshake is not None:
            self.handshake.cancel()
        self.forget()

    def forget(self) -> None:
        """Stop counting a connection that has ended. Idempotent."""
        self._leave()
        self.transport = self.handshake = None

    def _leave(self) -> None:
        self._deadline.cancel()
        if self._roster is not None:
            self._links.count_bytes(self, 0)
            self._roster.remove(self)
            self._roster = None

"""Forwards queries for other domains to the node's resolvers, and caches the responses within their TTL.

Each query has its own source port and a random id. A response counts only if it comes from the queried address and
repeats the id and the question, which makes it hard to forge.
"""

import asyncio
import secrets
import struct
from collections import OrderedDict
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from windlass import Clock
from windlass.caches import ByteLimit
from windlass.logs import get_logger
from windlass_hostagent.dns_server.records import NOERROR, NOTIMP, NXDOMAIN, REFUSED, SERVFAIL
from windlass_hostagent.dns_server.wire import (
    HEADER,
    HEADER_SIZE,
    RESPONSE_BIT,
    TRUNCATED_BIT,
    code_of,
    lifetimes,
    question_end,
)

PORT = 53
TIMEOUT_SECONDS = 2.0
ROUNDS = 2
CACHED = 10_000
CACHED_BYTES = 16 << 20
LIFETIME_BYTES = 100
"""The memory for the position and the TTL of one record."""
MAX_TTL_SECONDS = 30
NEGATIVE_SECONDS = 5
MAX_CONCURRENT_QUERIES = 512
DOWN_SECONDS = 10
log = get_logger(__name__)


class UpstreamError(Exception):
    """No upstream resolver responded. `configured` is False if the node has none."""

    def __init__(self, message: str, *, configured: bool = True) -> None:
        super().__init__(message)
        self.configured = configured


@dataclass(frozen=True, slots=True)
class _CacheEntry:
    reply: bytes
    lifetimes: Sequence[tuple[int, int]]
    since: float
    until: float


class ReplyCache:
    """An LRU cache of responses, keyed by the query without its id."""

    def __init__(self, clock: Clock, size: int = CACHED) -> None:
        self._clock = clock
        self._size = size
        self._entries: OrderedDict[bytes, _CacheEntry] = OrderedDict()
        self._limit = ByteLimit(CACHED_BYTES)

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, query: bytes) -> bytes | None:
        """Return a response with the query's id and reduced TTLs; None if there is none or it has expired."""
        key = query[2:]
        entry = self._entries.get(key)
        if entry is None:
            return None
        now = self._clock.monotonic()
        if now >= entry.until:
            del self._entries[key]
            return None
        self._entries.move_to_end(key)
        aged = bytearray(entry.reply)
        aged[:2] = query[:2]
        for offset, ttl in entry.lifetimes:
            struct.pack_into("!I", aged, offset, max(0, ttl - int(now - entry.since)))
        return bytes(aged)

    def put(self, query: bytes, reply: bytes) -> None:
        """Cache a response for its shortest TTL, up to a limit. Errors and truncated responses are not cached."""
        flags, _, answers = HEADER.unpack_from(reply)[1:4]
        if flags & TRUNCATED_BIT or code_of(reply) not in (NOERROR, NXDOMAIN):
            return
        found = lifetimes(reply)
        max_ttl = MAX_TTL_SECONDS if answers and code_of(reply) == NOERROR else NEGATIVE_SECONDS
        seconds = min([max_ttl, *(ttl for _, ttl in found)])
        if seconds <= 0:
            return
        now = self._clock.monotonic()
        if self._limit.overflows_with(len(query) + len(reply) + len(found) * LIFETIME_BYTES):
            self._entries.clear()
        self._entries[query[2:]] = _CacheEntry(reply, found, now, now + seconds)
        while len(self._entries) > self._size:
            self._entries.popitem(last=False)


class _Exchange(asyncio.DatagramProtocol):
    """One query and its response over UDP."""

    def __init__(self, query: bytes) -> None:
        self._query = query
        self.reply: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def datagram_received(self, data: bytes, _address: object) -> None:
        """Accept the first matching response, and ignore everything else."""
        if not self.reply.done() and answers(self._query, data):
            self.reply.set_result(data)

    def error_received(self, exc: Exception) -> None:
        """Fail at once if the port is unreachable."""
        if not self.reply.done():
            self.reply.set_exception(exc)


def answers(query: bytes, reply: bytes) -> bool:
    """Return whether a response is well formed and repeats the query's id and question."""
    if len(reply) < HEADER_SIZE:
        return False
    identity, flags, questions = HEADER.unpack_from(reply)[:3]
    if identity != HEADER.unpack_from(query)[0] or not flags & RESPONSE_BIT or questions != 1:
        return False
    try:
        end = question_end(query)
        lifetimes(reply)
    except IndexError, struct.error:
        return False
    return reply[HEADER_SIZE:end].lower() == query[HEADER_SIZE:end].lower()


class Forwarder:
    """Queries the upstream resolvers in their configured order. One that has just failed to respond comes last."""

    def __init__(self, servers: Callable[[], Sequence[str]], clock: Clock, *, port: int = PORT) -> None:
        self._servers = servers
        self._port = port
        self._clock = clock
        self._down_until: dict[str, float] = {}
        self.cache = ReplyCache(clock)
        self._gate = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)

    async def query(self, query: bytes, *, tcp: bool = False) -> bytes:
        """Return a response with the query's id. Raises UpstreamError if no resolver responds."""
        known = self.cache.get(query)
        if known is not None:
            return known
        if self._gate.locked():
            raise UpstreamError("too many concurrent upstream queries")
        async with self._gate:
            reply = await self._query_all(secrets.token_bytes(2) + query[2:], tcp=tcp)
        self.cache.put(query, reply)
        return query[:2] + reply[2:]

    async def _query_all(self, query: bytes, *, tcp: bool) -> bytes:
        """Like the C library, try the next resolver after an error response. Return that error if none does better."""
        now = self._clock.monotonic()
        servers = sorted(self._servers(), key=lambda server: self._down_until.get(server, now) > now)
        if not servers:
            raise UpstreamError("this node has no upstream resolver", configured=False)
        reply = None
        for _ in range(ROUNDS):
            for server in servers:
                try:
                    async with asyncio.timeout(TIMEOUT_SECONDS):
                        reply = await (self._over_tcp if tcp else self._over_udp)(server, query)
                except (OSError, asyncio.IncompleteReadError) as error:
                    log.debug("dns_upstream_failed", server=server, error=repr(error))
                    self._down_until[server] = self._clock.monotonic() + DOWN_SECONDS
                    continue
                if code_of(reply) not in (SERVFAIL, NOTIMP, REFUSED):
                    return reply
            if reply is not None:
                return reply
        raise UpstreamError("no upstream resolver responded")

    async def _over_udp(self, server: str, query: bytes) -> bytes:
        loop = asyncio.get_running_loop()
        transport, exchange = await loop.create_datagram_endpoint(
            lambda: _Exchange(query), remote_addr=(server, self._port)
        )
        try:
            transport.sendto(query)
            return await exchange.reply
        finally:
            transport.close()

    async def _over_tcp(self, server: str, query: bytes) -> bytes:
        reader, writer = await asyncio.open_connection(server, self._port)
        try:
            writer.write(len(query).to_bytes(2, "big") + query)
            await writer.drain()
            reply = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
        finally:
            writer.close()
        if not answers(query, reply):
            raise OSError("the response does not match the query")
        return reply

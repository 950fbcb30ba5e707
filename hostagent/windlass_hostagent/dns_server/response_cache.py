"""Caches encoded responses for cluster names until their Service changes."""

import random
from collections import deque
from collections.abc import Hashable, Iterable

from windlass.caches import ByteLimit
from windlass_hostagent.dns_server.view import ServiceKey
from windlass_kinds.core.v1.services.host_names import is_encoded

CACHED = 20_000
CACHED_BYTES = 16 << 20


class ResponseCache:
    """Responses without the message id, by a key for their query.

    Several orders are kept of one with several records.
    """

    def __init__(self) -> None:
        self._responses: dict[Hashable, deque[bytes]] = {}
        self._queries: dict[ServiceKey | None, set[Hashable]] = {}
        self._limit = ByteLimit(CACHED_BYTES)

    def get(self, query: Hashable) -> bytes | None:
        """Return a cached response, or None until all of its orders are cached."""
        known = self._responses.get(query)
        if known is None or len(known) != known.maxlen:
            return None
        return known[random.randrange(len(known))]  # noqa: S311 - to spread load

    def put(self, query: Hashable, response: bytes, orders: int, service: ServiceKey | None) -> None:
        """Cache a response. `service` is the only Service that it depends on, or None if it may depend on any."""
        if self._limit.overflows_with(2 * len(response)) or len(self._responses) >= CACHED:
            self._responses.clear()
            self._queries.clear()
        self._responses.setdefault(query, deque(maxlen=orders)).append(response)
        self._queries.setdefault(service, set()).add(query)

    def forget(self, services: Iterable[ServiceKey]) -> None:
        """Drop the responses that a change of these Services or their endpoints may have invalidated."""
        for service in (None, *services):
            if service and is_encoded(service[1]):  # it stands for a name that was cached under another key
                self._responses.clear()
                self._queries.clear()
            for query in self._queries.pop(service, ()):
                del self._responses[query]

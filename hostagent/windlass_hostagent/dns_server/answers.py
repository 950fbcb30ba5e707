"""Caches encoded responses for cluster names until their Service changes."""

import random
from collections import deque
from collections.abc import Iterable

from windlass_hostagent.dns_server.view import ServiceKey

CACHED = 20_000


class RememberedAnswers:
    """Responses by query, both without the message id. Several orders are kept of a response with several records."""

    def __init__(self) -> None:
        self._answers: dict[bytes, deque[bytes]] = {}
        self._questions: dict[ServiceKey | None, set[bytes]] = {}

    def get(self, question: bytes) -> bytes | None:
        """Return a cached response, or None until all of its orders are cached."""
        known = self._answers.get(question)
        if known is None or len(known) != known.maxlen:
            return None
        return known[random.randrange(len(known))]  # noqa: S311 - to spread load

    def put(self, question: bytes, answer: bytes, orders: int, service: ServiceKey | None) -> None:
        """Cache a response. `service` is the only Service that it depends on, or None if it may depend on any."""
        if len(self._answers) >= CACHED:
            self._answers.clear()
            self._questions.clear()
        self._answers.setdefault(question, deque(maxlen=orders)).append(answer)
        self._questions.setdefault(service, set()).add(question)

    def forget(self, services: Iterable[ServiceKey]) -> None:
        """Drop the responses that a change of these Services or their endpoints may have invalidated."""
        for service in (None, *services):
            for question in self._questions.pop(service, ()):
                del self._answers[question]

"""Renewal information (RFC 9773), with which a CA requests an early renewal.

A CA does so, for example, before it revokes a certificate.
"""

from datetime import datetime, timedelta
from typing import NamedTuple

from windlass import Clock
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_network.acme.authority import Authority, OrderError

DEFAULT_INTERVAL = timedelta(hours=6)
MIN_INTERVAL = timedelta(minutes=1)
MAX_INTERVAL = timedelta(days=1)
log = get_logger(__name__)


class _Advice(NamedTuple):
    chain: bytes
    renew_at: datetime | None
    next_query: float


class RenewalAdvice:
    """Caches the CA's suggestion for the certificate in each Secret. A new manager queries again."""

    def __init__(self, authority: Authority, clock: Clock) -> None:
        self._authority = authority
        self._clock = clock
        self._advice: dict[str, _Advice] = {}

    async def suggested_time(self, secret: str, chain: bytes) -> datetime | None:
        """Return when the CA wants a certificate renewed; None if it has no opinion or cannot be reached."""
        advice = self._advice.get(secret)
        if advice is None or advice.chain != chain:
            advice = _Advice(chain, None, self._clock.monotonic())
        if advice.next_query <= self._clock.monotonic():
            advice = await self._query(secret, advice)
        self._advice[secret] = advice
        return advice.renew_at

    def note_issued(self, secret: str, chain: bytes) -> None:
        """Delay the first query, so that a CA that always suggests the past does not cause orders in a tight loop."""
        self._advice[secret] = _Advice(chain, None, self._clock.monotonic() + MIN_INTERVAL.total_seconds())

    def forget(self, secret: str) -> None:
        """Drop what is known of a Secret that no Ingress requests."""
        self._advice.pop(secret, None)

    async def _query(self, secret: str, previous: _Advice) -> _Advice:
        try:
            renew_at, retry_after = await in_own_thread(self._authority.renewal_information, previous.chain)
        except OrderError as error:
            log.warning("renewal_information_unavailable", secret=secret, error=str(error))
            renew_at = previous.renew_at
            retry_after = error.retry_after
        interval = min(max(retry_after or DEFAULT_INTERVAL, MIN_INTERVAL), MAX_INTERVAL)
        return _Advice(previous.chain, renew_at, self._clock.monotonic() + interval.total_seconds())

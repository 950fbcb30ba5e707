"""Requests service account tokens that are bound to a pod, and renews them after 80% of their lifetime."""

import asyncio
import random
from dataclasses import dataclass
from typing import Any

from windlass import Clock, Obj
from windlass.apis.resources import SERVICEACCOUNTS

RENEW_SHARE = 0.8
"""This, the maximum age and the jitter are those of the kubelet's token manager."""
MAX_AGE_SECONDS = 24 * 3600.0
JITTER_SECONDS = 10.0
TOLERANCE_SECONDS = 0.5
"""A token is renewed this much early, because the caller's timer may fire slightly early."""
Key = tuple[str, str, int]


@dataclass(frozen=True, slots=True)
class _CachedToken:
    token: str
    renew_at: float


class PodTokens:
    """Caches one token for each pod, audience and lifetime, until its renewal is due."""

    def __init__(self, client: Any, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._cache: dict[str, dict[Key, _CachedToken]] = {}
        self._locks: dict[str, asyncio.Lock] = {}

    async def get(self, pod: Obj, audience: str, seconds: int) -> tuple[str, float]:
        """Return a token and the seconds until its renewal. Raises ApiError."""
        uid = pod["metadata"]["uid"]
        key = (str(pod["spec"].get("serviceAccountName") or "default"), audience, seconds)
        async with self._locks.setdefault(uid, asyncio.Lock()):
            cached = self._cache.setdefault(uid, {}).get(key)
            now = self._clock.monotonic()
            if cached is None or now + TOLERANCE_SECONDS >= cached.renew_at:
                cached = self._cache[uid][key] = await self._request(pod, key)
            return cached.token, max(1.0, cached.renew_at - self._clock.monotonic())

    def discard_all(self) -> None:
        """Request every token again at its next use."""
        for cached in self._cache.values():
            cached.clear()

    def forget(self, uid: str) -> None:
        """Drop a pod's tokens."""
        self._cache.pop(uid, None)
        self._locks.pop(uid, None)

    async def _request(self, pod: Obj, key: Key) -> _CachedToken:
        account, audience, seconds = key
        meta = pod["metadata"]
        spec = {
            "audiences": [audience] if audience else [],
            "expirationSeconds": seconds,
            "boundObjectRef": {"kind": "Pod", "apiVersion": "v1", "name": meta["name"], "uid": meta["uid"]},
        }
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
        requested_at = self._clock.monotonic()
        response = await self._client.create(
            SERVICEACCOUNTS, body, meta["namespace"], subresource="token", name=account
        )
        # Not the expiry, which is a time on the API server's clock.
        life = min(response["spec"]["expirationSeconds"] * RENEW_SHARE, MAX_AGE_SECONDS)
        jitter = random.uniform(0, min(JITTER_SECONDS, life / 10))  # noqa: S311 - spreads renewals
        return _CachedToken(response["status"]["token"], requested_at + life - jitter)

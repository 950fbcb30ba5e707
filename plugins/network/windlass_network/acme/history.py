"""The history of one certificate's orders, which keeps them within the CA's rate limits. Pure.

It is stored as a ConfigMap in kube-system, so it survives the manager, and a tenant cannot reset or forge it.
"""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from windlass import Obj, ObjView
from windlass.clock import is_future, parse_rfc3339, rfc3339

NAMESPACE = "kube-system"
LABEL = "windlass.dev/acme-history"
"""The label of the ConfigMaps that store these histories."""
BACKOFF = (
    timedelta(seconds=15),
    timedelta(minutes=2),
    timedelta(minutes=15),
    *(timedelta(hours=hours) for hours in (1, 2, 4, 8)),
)
"""Four attempts in the first hour: Let's Encrypt allows five failed validations per host and hour."""
WEEK = timedelta(days=7)
MAX_DUPLICATES = 5
"""Let's Encrypt issues this many certificates for the same hosts in a week."""
NEVER = datetime.fromtimestamp(0, UTC)


@dataclass(frozen=True, slots=True)
class History:
    """The orders for one Secret and one set of hosts.

    - `error`: why no order is placed before `next_attempt`.
    - `last_attempt`: when the wait for `next_attempt` began.
    - `duplicates`: for each recent certificate, until when another order would duplicate it.
    - `holders`: `UID/HOST` for each Ingress and host of the last certificate.
    - `keep_until`: when the ConfigMap is deleted.
    - `fingerprint`: identifies the certificate in the Secret, whose own metadata a user's tool may remove.
    """

    secret: str
    failures: int = 0
    error: str = ""
    next_attempt: datetime = NEVER
    duplicates: tuple[datetime, ...] = ()
    holders: tuple[str, ...] = ()
    keep_until: datetime = NEVER
    fingerprint: str = ""
    last_attempt: datetime = NEVER

    def due(self, now: datetime) -> datetime:
        """Return when the next order may be placed. A wait that began before the clock was set back has ended."""
        return NEVER if is_future(self.last_attempt, now) else self.next_attempt

    def failed(self, now: datetime, error: str, retry_after: timedelta = timedelta()) -> History:
        """Return the history after a failed attempt. `retry_after` is how long the CA wants the client to wait."""
        backoff = BACKOFF[min(self.failures, len(BACKOFF) - 1)]
        next_attempt = now + max(backoff, retry_after + timedelta(seconds=1))  # it is stored in whole seconds
        keep_until = max(self.keep_until, next_attempt + WEEK)
        return replace(
            self,
            failures=self.failures + 1,
            error=error,
            last_attempt=now,
            next_attempt=next_attempt,
            keep_until=keep_until,
        )

    def issued(self, now: datetime, renewal: datetime, holders: Iterable[str]) -> History:
        """Return the history after a certificate was stored. Its timely renewal does not count as a duplicate."""
        duplicates = (*(until for until in self.duplicates if until > now), min(renewal, now + WEEK))
        history = History(self.secret, duplicates=duplicates, holders=tuple(sorted(holders)), keep_until=renewal + WEEK)
        if len(duplicates) < MAX_DUPLICATES:
            return history
        error = f"{len(duplicates)} certificates were issued for the same hosts within a week"
        return replace(history, error=error, last_attempt=now, next_attempt=min(duplicates))


def name_of(*parts: str) -> str:
    """Return the name of the ConfigMap for everything that identifies an order."""
    return f"windlass-acme-{hashlib.sha256(repr(parts).encode()).hexdigest()[:16]}"


def to_config_map(name: str, history: History) -> Obj:
    """Return a history as a ConfigMap."""
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {LABEL: "true"}},
        "data": {
            "secret": history.secret,
            "failures": str(history.failures),
            "error": history.error,
            "lastAttempt": rfc3339(history.last_attempt),
            "nextAttempt": rfc3339(history.next_attempt),
            "duplicates": " ".join(map(rfc3339, history.duplicates)),
            "holders": " ".join(history.holders),
            "keepUntil": rfc3339(history.keep_until),
            "fingerprint": history.fingerprint,
        },
    }


def from_config_map(config_map: ObjView) -> History:
    """Return the history in a ConfigMap. A damaged one counts as empty."""
    data = config_map.get("data") or {}
    try:
        return History(
            secret=data["secret"],
            failures=max(0, int(data["failures"])),
            error=data["error"],
            next_attempt=parse_rfc3339(data["nextAttempt"]),
            duplicates=tuple(map(parse_rfc3339, data["duplicates"].split())),
            holders=tuple(data["holders"].split()),
            keep_until=parse_rfc3339(data["keepUntil"]),
            fingerprint=data.get("fingerprint", ""),
            last_attempt=parse_rfc3339(data.get("lastAttempt", rfc3339(NEVER))),
        )
    except KeyError, ValueError:
        return History(data.get("secret", ""))

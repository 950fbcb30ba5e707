"""Login codes and sessions. They are kept in memory, so all of them expire when the gateway exits."""

import hashlib
import secrets
from collections.abc import Iterator
from contextlib import contextmanager

from windlass import Clock

LOGIN_SECONDS = 300


class Logins:
    """Exchanges a code, which appears in a URL, for a session token, which never does."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._deadlines: dict[bytes, float] = {}
        self._sessions: set[bytes] = set()

    def issue_code(self) -> str:
        """Return a code that can be redeemed once, within `LOGIN_SECONDS`."""
        code = secrets.token_urlsafe(24)
        self._deadlines[_digest(code)] = self._clock.monotonic() + LOGIN_SECONDS
        return code

    def redeem(self, code: str) -> str | None:
        """Return a new session's token, or None if the code is unknown, used or expired."""
        deadline = self._deadlines.pop(_digest(code), None)
        return None if deadline is None or self._clock.monotonic() >= deadline else self._start_session()

    def is_session(self, token: str) -> bool:
        """Return whether the token belongs to a session."""
        return _digest(token) in self._sessions

    @contextmanager
    def temporary_session(self) -> Iterator[str]:
        """Yield a token that is valid until the context exits."""
        token = self._start_session()
        try:
            yield token
        finally:
            self._sessions.remove(_digest(token))

    def _start_session(self) -> str:
        token = secrets.token_urlsafe(32)
        self._sessions.add(_digest(token))
        return token


def _digest(secret: str) -> bytes:
    """Hash a secret, so that the duration of a lookup reveals nothing about it."""
    return hashlib.sha256(secret.encode(errors="replace")).digest()

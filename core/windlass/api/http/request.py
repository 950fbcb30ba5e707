"""Falcon's request, with the parsed path and with query parameters read by Kubernetes' rules."""

import re
from collections.abc import AsyncIterator, Sequence
from typing import Any
from urllib.parse import parse_qsl

import falcon.asgi

from windlass.api.http.connection import Connection
from windlass.api.http.context import ApiContext
from windlass.api.http.paths import ParsedPath
from windlass.errors import ApiError, BadRequestError
from windlass.serving.websocket import SPDY

HANDSHAKE = "windlass.handshake"
"""ASGI scope key that marks a request as a WebSocket or SPDY handshake."""
MAX_QUERY_FIELDS = 1024  # exec sends one field per word of the command
READ_VERBS = ("get", "list", "watch")


class ApiRequest(falcon.asgi.Request):
    """The `req` of every responder and middleware."""

    context_type = ApiContext
    context: ApiContext
    parsed_path = ParsedPath("")
    malformed: ApiError | None = None
    """An error in the method or the query. It is raised after authentication, so that 401 takes precedence."""
    warnings: Sequence[str] = ()
    """Warnings from the admission of a CONNECT, for the response's headers."""

    def __init__(self, scope: dict[str, Any], receive: Any, first_event: Any = None, options: Any = None) -> None:
        query = scope["query_string"]
        # Falcon would raise outside its error handling for a query that is not UTF-8; `values` rejects it with 400.
        super().__init__(scope if query.isascii() else {**scope, "query_string": b""}, receive, first_event, options)
        self.scope = self.context.scope = scope
        self.connection: Connection = receive
        self.is_websocket = HANDSHAKE in scope
        self.is_spdy = self.is_websocket and SPDY in (scope.get("extensions") or {})
        self._query: dict[str, list[str]] | None = None if query else {}
        self._last_headers: dict[bytes, bytes] = dict(scope["headers"])

    @property
    def needs_timeout(self) -> bool:
        """False for reads from the cache, whose barrier has its own timeout, and for proxied requests."""
        path = self.parsed_path
        if path.subresource:
            return path.subresource != "proxy"
        return not (path.plural and self.context.verb in READ_VERBS)

    @property
    def raw_path(self) -> bytes:
        """The path as it was sent, still percent-encoded."""
        raw = self.scope.get("raw_path")
        return str(self.scope["path"]).encode() if raw is None else raw.partition(b"?")[0]

    def body_chunks(self) -> AsyncIterator[bytes]:
        """Yield the body as it arrives, without a size limit. Raises 400 if it is truncated."""
        return self.connection.chunks()

    def header(self, name: bytes) -> str:
        """Return a header by its lower-case name, '' when absent; the last one wins."""
        return self._last_headers.get(name, b"").decode("latin-1")

    def has_header_with(self, text: bytes) -> bool:
        """Return whether the lower-case name of any header contains `text`."""
        return text in b" ".join(self._last_headers)

    def values(self, name: str) -> list[str]:
        """Return all values of a query parameter. Raises 400 for a malformed query."""
        if self._query is None:
            self._query = _parse_query(self.scope["query_string"])
        return self._query.get(name, [])

    def value(self, name: str) -> str:
        """Return the first value of a query parameter, '' when absent."""
        values = self.values(name) if self._query is None else self._query.get(name)
        return values[0] if values else ""

    def integer(self, name: str) -> int | None:
        """Return a query parameter as an integer, None when absent. Raises 400."""
        text = self.value(name)
        if not text:
            return None
        if not re.fullmatch(r"[+-]?[0-9]{1,18}", text, re.ASCII):
            raise BadRequestError(f"{name}: Invalid value: {text!r}: must be an integer")
        return int(text)

    def flag(self, name: str) -> bool | None:
        """Return a query parameter as a boolean, None when absent. As in Kubernetes, an unknown word means true."""
        return self.value(name).lower() not in ("0", "false", "f") if self.values(name) else None


def _parse_query(raw: bytes) -> dict[str, list[str]]:
    try:
        pairs = parse_qsl(raw.decode("ascii"), keep_blank_values=True, errors="strict", max_num_fields=MAX_QUERY_FIELDS)
    except (ValueError, UnicodeError) as error:
        raise BadRequestError(f"the query string is invalid: {error}") from error
    query: dict[str, list[str]] = {}
    for name, value in pairs:
        query.setdefault(name, []).append(value)
    return query

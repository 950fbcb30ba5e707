"""The settings of a connection that `HttpTransport` and `LightTransport` share."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from windlass.client.access.exec_plugin import ExecPlugin

Headers = Sequence[tuple[str, str]]
"""Pairs instead of a mapping, because Impersonate-Group is repeated."""


@dataclass(frozen=True, slots=True)
class AccessOptions:
    """`server_name` is checked against the server's certificate in place of the URL's host."""

    server_name: str | None = None
    proxy_url: str | None = field(default=None, repr=False)
    impersonation: Headers = ()
    plugin: ExecPlugin | None = None


def bearer(token: str) -> Headers:
    """Return the header for a token, or none if it is empty."""
    return [("Authorization", f"Bearer {token}")] if token else []

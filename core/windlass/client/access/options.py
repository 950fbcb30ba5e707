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
    basic_login: str = field(default="", repr=False)
    """A user name and password, encoded for HTTP's Basic scheme. It replaces the token."""

    def headers(self, token: str) -> Headers:
        """Return the headers that identify the user."""
        credential = f"Basic {self.basic_login}" if self.basic_login else token and f"Bearer {token}"
        return [("Authorization", credential), *self.impersonation] if credential else self.impersonation

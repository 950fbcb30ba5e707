"""The interface to the service that hosts a zone.

A provider only reads and writes records. The extension decides which ones, tracks who owns them, retries with back-off,
and removes the Secret's values from error messages.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from windlass import WindlassError


class Record(NamedTuple):
    """One value of one name, such as `Record("*.example.com", "A", "192.0.2.1")`."""

    name: str
    """The full name in lower case, without a final dot. The zone's apex is its domain."""
    type: str
    """`A`, `AAAA`, `CNAME` or `TXT`. Other types, such as `NS`, are only listed, never written."""
    value: str
    """An address, a name without a final dot, or text without the quotes of a zone file.

    The text that a provider must write has at most 255 characters, and no space, quote or backslash.
    """


@dataclass(frozen=True, slots=True)
class Zone:
    """What the `build` of a provider's registration receives."""

    domain: str
    """The zone's name, such as `example.com`."""
    options: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The DNSZone's `spec.options`, together with the keys of its Secret."""
    ttl_seconds: int = 300
    """The TTL of new records."""

    def require(self, option: str) -> str:
        """Return an option. Raises ProviderError, which tells the user where to set it."""
        if not self.options.get(option):
            raise ProviderError(f"the option {option} is missing: set it in spec.options, or as a key of the Secret")
        return self.options[option]


class ProviderError(WindlassError):
    """A request failed. With `retry_after_seconds`, as after a rate limit, the zone is left alone for that long."""

    def __init__(self, message: str, *, retry_after_seconds: float = 0.0) -> None:
        super().__init__(message)
        self.retry_after_seconds = retry_after_seconds


class DnsProvider(Protocol):
    """Reads and changes one zone.

    The methods and `build` run in a thread, and may block. Give each request a timeout. Any exception counts as a
    failed request. A provider is built for a batch of calls, after which its `close()` is called, if it has one.
    """

    def list_records(self, name: str) -> Iterable[Record]:
        """Return the records of exactly this name, including the latest changes. Other types may be left out.

        Include NS records: they show that a name is delegated, so that nothing is written at or below it.

        `*` is an ordinary label: a wildcard's records are not those of the names that it covers. If the list cannot be
        read completely, raise an exception.
        """
        ...

    def change_records(self, remove: Sequence[Record], add: Sequence[Record]) -> None:
        """Remove records, then add others. Leave every other record as it is, also those of the same name and type.

        All have the same name. `list_records` has just returned those in `remove`, and none of those in `add`. The
        change need not be atomic. If the service has one TTL for a name and type, and other values stay, keep it.
        """
        ...

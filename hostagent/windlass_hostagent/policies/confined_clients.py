"""The DNS clients that get only the cluster's names. A forwarded query could carry their data out in its name.

They are kept in a file, for the DNS standby, and for the next agent until it has read the policies.
"""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically

FILE = "confined"
"""In the DNS driver's state directory."""
EVERYONE = "*"
log = get_logger(__name__)


class ConfinedClients:
    """A container of addresses. Without a `directory`, it is not saved."""

    def __init__(self, directory: Path | None = None) -> None:
        self._path = directory and directory / FILE
        self._entries: frozenset[str] = frozenset()
        if self._path is not None:
            with suppress(OSError, ValueError):
                self._entries = frozenset(self._path.read_text(encoding="utf-8").split())

    def __contains__(self, address: object) -> bool:
        return EVERYONE in self._entries or address in self._entries

    def set_addresses(self, addresses: Iterable[str]) -> None:
        """Replace the addresses that are confined one by one."""
        self._replace(frozenset(addresses) | (self._entries & {EVERYONE}))

    def set_everyone(self, *, is_confined: bool) -> None:
        """Confine all clients, or only those of `set_addresses`."""
        self._replace(self._entries | {EVERYONE} if is_confined else self._entries - {EVERYONE})

    def _replace(self, entries: frozenset[str]) -> None:
        if entries == self._entries:
            return
        self._entries = entries
        if self._path is None:
            return
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(self._path, "\n".join(sorted(entries)))
        except OSError as error:
            log.warning("dns_confinement_not_saved", path=str(self._path), error=str(error))

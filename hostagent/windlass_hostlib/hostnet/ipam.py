"""IP address management with one file per address. The file is named after the address and contains the sandbox's ID.

An address is reserved before it is used, and its file is created atomically as a hard link to a complete temporary
file. A crash between reservation and use therefore leaks at most one address, which `release_all_but` reclaims. A lock
file serializes the processes that share a state directory.
"""

import fcntl
import ipaddress
import os
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from windlass.errors import NetworkDriverError
from windlass.files import atomic_file, descriptor_of, write_atomically

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
MAX_ID_BYTES = 4096
_LOCK = ".lock"
_LAST = ".last"


class FileIpam:
    """Allocates the addresses of one range. All methods block briefly."""

    def __init__(self, directory: Path, network: Network) -> None:
        self._network = network
        self._directory = directory / str(network).replace("/", "_").replace(":", "-")
        self._known: dict[str, str] = {}
        """The owner of each file, as of `_known_at`. Otherwise each pod would read the files of all others."""
        self._known_at = ""

    @contextmanager
    def _locked(self) -> Iterator[None]:
        self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        with descriptor_of(self._directory / _LOCK, os.O_RDWR | os.O_CREAT) as descriptor:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield

    def _path(self, address: str) -> Path:
        return self._directory / address.replace(":", "-")

    def reservations(self) -> dict[str, str]:
        """Return address -> sandbox id. An address that is freed meanwhile is left out."""
        found: dict[str, str] = {}
        with suppress(FileNotFoundError):
            for name in os.listdir(self._directory):  # noqa: PTH208 - Path costs several times as much, for every pod's every file
                if not name.startswith("."):
                    with suppress(FileNotFoundError):
                        found[name.replace("-", ":")] = _read(f"{self._directory}/{name}")
        return found

    def _current(self) -> dict[str, str]:
        """Return `reservations`, and read only the files that may have changed. Call it with the lock."""
        stamp = self._stamp()
        known = self._known if stamp == self._known_at else {}
        names = [name for name in os.listdir(self._directory) if name[0] != "."]  # noqa: PTH208 - as above
        self._known = {name: known.get(name) or _read(f"{self._directory}/{name}") for name in names}
        self._known_at = stamp
        return {name.replace("-", ":"): owner for name, owner in self._known.items()}

    def _stamp(self) -> str:
        """Return a value that changes whenever any process reserves an address."""
        try:
            found = (self._directory / _LAST).stat()
        except FileNotFoundError:
            return ""
        return f"{found.st_ino} {found.st_mtime_ns}"

    def find(self, sandbox_id: str) -> str | None:
        """Return the sandbox's address, if it has one."""
        if not self._directory.exists():
            return None
        with self._locked():
            return next((a for a, owner in self._current().items() if owner == sandbox_id), None)

    def reserve(self, sandbox_id: str) -> str:
        """Reserve an address, or return the one already reserved. Raises NetworkDriverError when the range is full."""
        with self._locked():
            taken = self._current()
            for address, owner in taken.items():
                if owner == sandbox_id:
                    return address
            last_file = self._directory / _LAST
            last = last_file.read_text() if last_file.exists() else ""
            chosen = choose_address(self._network, taken.keys(), last)
            if chosen is None:
                raise NetworkDriverError(f"no free address in pod range {self._network}: {len(taken)} in use")
            with atomic_file(self._path(chosen), exclusive=True) as file:
                file.write(sandbox_id.encode())
            write_atomically(last_file, chosen)
            self._known_at = self._stamp()
            return chosen

    def release(self, sandbox_id: str) -> None:
        """Release the sandbox's address, if it has one."""
        with self._locked():
            for address, owner in self._current().items():
                # The file has the last word: releasing another sandbox's address would put it on two links.
                if owner == sandbox_id and _read(str(self._path(address))) == sandbox_id:
                    self._path(address).unlink(missing_ok=True)

    def release_all_but(self, valid: Collection[str]) -> list[str]:
        """Free every address whose sandbox is not valid; return those sandboxes."""
        released: list[str] = []
        with self._locked():
            for address, owner in self.reservations().items():
                if owner not in valid:
                    self._path(address).unlink(missing_ok=True)
                    released.append(owner)
        return released


def _read(path: str) -> str:
    with descriptor_of(path) as descriptor:
        return os.read(descriptor, MAX_ID_BYTES).decode()


def choose_address(network: Network, taken: Collection[str], last: str) -> str | None:
    """Return the next free address after `last`, wrapping around, or None if the range is full.

    The network, gateway and broadcast addresses are never returned. Wrapping around delays the reuse of a released
    address for as long as possible.
    """
    first = int(network.network_address) + 2
    end = int(network.network_address) + network.num_addresses - (1 if network.version == 4 else 0)
    start = first
    if last:
        after = int(ipaddress.ip_address(last)) + 1
        start = after if first <= after < end else first
    make = type(network.network_address)
    for number in range(start, end):
        if str(make(number)) not in taken:
            return str(make(number))
    for number in range(first, start):
        if str(make(number)) not in taken:
            return str(make(number))
    return None

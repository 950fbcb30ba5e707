"""Notices that a control plane's data directory is a copy.

A file identifies the machine and the directory. It is among the keys, because every way to bring a cluster up elsewhere
copies them. A restore in place keeps the file that is there, and a rename keeps the inodes.
"""

import asyncio
import hashlib
import uuid
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from windlass import ApiError, ObjView
from windlass.apis.resources import CONFIGMAPS, NAMESPACES
from windlass.client import Client
from windlass.plugin.apiserver import ServerContext
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.restore import Restore
from windlass_backups.lookups import find
from windlass_backups.names import REPOSITORIES, SECRET_NAMESPACE
from windlass_backups.writers.identity import CONFIG_MAP, STANDBY, Writer

HOME_FILE = "pki/backup-home"
MACHINE_ID = "/etc/machine-id"


def _fingerprint(data_dir: Path, keys: str = "pki") -> str:
    place = (read_or_empty(MACHINE_ID).strip(), data_dir.stat().st_ino, (data_dir / keys).stat().st_ino)
    return hashlib.sha256(repr(place).encode()).hexdigest()


def is_copy(data_dir: Path) -> bool:
    """Return whether a data directory, or its keys, came from another place. Blocks."""
    return read_or_empty(data_dir / HOME_FILE) not in ("", _fingerprint(data_dir))


def record_home(data_dir: Path) -> None:
    """Make this place the data directory's own. Blocks, and raises OSError."""
    write_atomically(data_dir / HOME_FILE, _fingerprint(data_dir), sync=True)


def stay_home(restore: Restore) -> None:
    """Keep a data directory from counting as a copy after a restore has given it its own earlier keys."""
    data_dir = restore.data_dir
    earlier = {_fingerprint(data_dir, keys.name) for keys in data_dir.glob("pki.replaced-*")}
    if read_or_empty(data_dir / HOME_FILE) in earlier:
        record_home(data_dir)


async def read_writer(client: Client) -> Writer:
    """Return the cluster's identity in its repositories."""
    config_map = await find(client, CONFIGMAPS, CONFIG_MAP, SECRET_NAMESPACE)
    return Writer.of(config_map, await client.get(NAMESPACES, SECRET_NAMESPACE))


async def store_writer(client: Client, writer: Writer) -> None:
    """Give the cluster another identity."""
    await client.apply(CONFIGMAPS, writer.to_config_map(), field_manager="windlass-backups")


async def notice_copy(client: Client, data_dir: Path, repositories: Iterable[ObjView]) -> None:
    """Give a cluster whose data directory is a copy an identity of its own."""
    if not await asyncio.to_thread(is_copy, data_dir):
        return
    former = await read_writer(client)
    if not former.standby:
        is_used = any((repository.get("status") or {}).get("initialized") for repository in repositories)
        # Without backups there is nothing to take over, and the original may start to use the same repository.
        await store_writer(client, former.successor(STANDBY) if is_used else Writer(str(uuid.uuid4())))
    await asyncio.to_thread(record_home, data_dir)


class HomeRecorder:
    """Runs in the API server. Each control plane needs the file, and a copy's manager first waits for its Lease."""

    def __init__(self, server: ServerContext, data_dir: Path) -> None:
        self._server = server
        self._data_dir = data_dir

    async def run(self) -> None:
        """Check the data directory, and wait until cancelled."""
        await self.check()
        await asyncio.Event().wait()

    async def check(self) -> None:
        """Write the file if it is missing, or notice a copy. The manager checks for a copy again before it writes."""
        with suppress(OSError, ApiError):  # the keys may be read-only
            if not await asyncio.to_thread((self._data_dir / HOME_FILE).exists):
                await asyncio.to_thread(record_home, self._data_dir)
                return
            repositories = self._server.reader.list(REPOSITORIES.qualified)
            if repositories:
                await notice_copy(self._server.client, self._data_dir, repositories)

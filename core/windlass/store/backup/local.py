"""Keep a few backups in the data directory, so that a damaged store can be restored although nothing was configured.

They share the store's disk, so they are not the scheduled backup that `/readyz` and the metrics report.

The API server takes one soon after it starts, after changes, and when it stops. The pause between two doubles up to an
hour, because a cluster that has just started is often being set up. Of several workers, the one with the directory's
lock does this. `local_files` decides which backups stay.
"""

import asyncio
import os
import shutil
from contextlib import suppress
from functools import partial
from pathlib import Path

import orjson

from windlass.backoff import Backoff
from windlass.clock import Clock
from windlass.errors import BackupError, WindlassError
from windlass.files import make_directories, sync_directory
from windlass.logs import get_logger
from windlass.store.backup import local_files
from windlass.store.backup.changes import EVENTS, Changes
from windlass.store.backup.format import Output
from windlass.store.backup.locking import lock_directory
from windlass.store.backup.transfer import write_backup
from windlass.store.encryption import KEY_FILE, MIN_KEY_CHARACTERS, own_credentials
from windlass.store.interface import Store

FIRST_SECONDS = 10
"""The start and its first requests have the machine to themselves."""
CHECK_SECONDS = 60
MAX_PAUSE_SECONDS = 3600
PAUSE_FACTOR = 100
"""A pause is at least this many times as long as the attempt before it."""
STOP_SECONDS = 2.0
"""The most that a backup may add to a stop. A worker is killed soon afterwards."""
DISK_SHARE = 0.1
"""The share of the disk's free space that the backups may take."""
UNFINISHED = "unfinished"
OMITTED = (EVENTS,)
"""Events expire, so their number would hide a loss of other objects."""
CLUSTER = "core/namespaces/_/kube-system"
log = get_logger(__name__)


class LocalBackups:
    """Call `run` once the store is open, and `finish` before it is closed."""

    def __init__(self, store: Store, clock: Clock, data_dir: Path) -> None:
        self._store = store
        self._clock = clock
        self._key_file = data_dir / KEY_FILE
        self._directory = data_dir / local_files.DIRECTORY
        self._changes = Changes(store)
        self._lock: int | None = None
        self._passphrase = ""
        self._counted_until: float | None = None
        """The monotonic time that the newest backup's running time stands for. None until the store is open."""
        self._took_seconds = 0.0
        self.error = ""
        """Why the latest attempt failed, or ''."""

    async def run(self) -> None:
        """Take backups until cancelled."""
        self._counted_until = self._clock.monotonic()
        await self._clock.sleep(FIRST_SECONDS)
        pauses = Backoff(CHECK_SECONDS, MAX_PAUSE_SECONDS)
        while True:
            if await self.sync():
                await self._clock.sleep(max(pauses.next_seconds(), self._took_seconds * PAUSE_FACTOR))
            elif self.error:
                await self._clock.sleep(max(CHECK_SECONDS, self._took_seconds * PAUSE_FACTOR))
            else:
                await self._clock.sleep(CHECK_SECONDS)

    async def finish(self) -> None:
        """Save the last changes if that is quick, and release the directory."""
        try:
            if self._counted_until is not None:
                await asyncio.wait_for(self.sync(), STOP_SECONDS)
        except TimeoutError:
            log.warning("local_backup_skipped", why=f"it would delay the stop by more than {STOP_SECONDS:g} s")
        finally:
            if self._lock is not None:
                os.close(self._lock)
                self._lock = None

    async def sync(self) -> bool:
        """Take a backup if the store has changed and no other worker takes them. Return whether one was written."""
        began = self._clock.monotonic()
        try:
            if self._lock is None:
                self._lock = await asyncio.to_thread(lock_directory, self._directory)
            if self._lock is None:
                self._counted_until = began  # the other worker counts this time
            if self._lock is None or not await self._changes.are_unsaved():
                self.error = ""
                return False
            await self._back_up()
            self.error = ""
        except (WindlassError, OSError) as error:
            self.error = str(error) or type(error).__name__
            log.warning("local_backup_failed", error=self.error)
        self._took_seconds = self._clock.monotonic() - began
        return not self.error

    async def _back_up(self) -> None:
        # A server's start does not wait for these imports.
        from windlass.store.backup.encryption import EncryptingWriter, Kdf  # noqa: PLC0415
        from windlass.store.backup.files import save_with, write_encrypted  # noqa: PLC0415

        limit_bytes = await asyncio.to_thread(self._prepare)
        cluster = await self._cluster_id()
        write = partial(write_backup, self._store, clock=self._clock, saved={}, omitted=OMITTED)

        def encrypting(output: Output) -> EncryptingWriter:
            return EncryptingWriter(_LimitedOutput(output, limit_bytes), {}, self._passphrase, Kdf.HKDF)

        summary = await save_with(self._directory / UNFINISHED, partial(write_encrypted, write, encrypting))
        path = await asyncio.to_thread(self._publish, summary.objects, cluster)
        self._changes.saved(summary.revision)
        log.info("local_backup_written", path=str(path), objects=summary.objects)
        await asyncio.to_thread(self._prune)

    def _prepare(self) -> int:
        """Remove what a killed attempt has left, and return the largest size of the next backup."""
        make_directories(self._directory)
        for path in (self._directory / UNFINISHED, *self._directory.glob(f".{UNFINISHED}.*")):
            path.unlink(missing_ok=True)
        # The key is read once, so that one that disappears later is not replaced by another.
        self._passphrase = self._passphrase or _read_key(self._key_file)
        return int(shutil.disk_usage(self._directory).free * DISK_SHARE)

    async def _cluster_id(self) -> str:
        namespace = await self._store.get(CLUSTER)
        with suppress(ValueError, LookupError, TypeError):  # a damaged object must not end all backups
            uid = orjson.loads(namespace.value if namespace else b"")["metadata"]["uid"]
            return f"{int(uid[:8], 16):08x}"
        return "unknown"

    def _publish(self, objects: int, cluster: str) -> Path:
        now = self._clock.monotonic()
        elapsed = 0 if self._counted_until is None else round(now - self._counted_until)
        before = max((backup.running_seconds for backup in local_files.list_backups(self._directory)), default=0)
        name = local_files.file_name(self._clock.now(), before + max(elapsed, 1), objects, cluster)
        path = (self._directory / UNFINISHED).rename(self._directory / name)
        sync_directory(self._directory)
        self._counted_until = now
        return path

    def _prune(self) -> None:
        backups = local_files.list_backups(self._directory)
        sizes = {backup: backup.path.stat().st_size for backup in backups}
        budget = (shutil.disk_usage(self._directory).free + sum(sizes.values())) * DISK_SHARE
        kept = local_files.wanted(backups)
        for backup in sorted(kept - local_files.essential(backups)):
            if sum(sizes[other] for other in kept) > budget:
                kept.remove(backup)
        for backup in set(backups) - kept:
            backup.path.unlink(missing_ok=True)


class _LimitedOutput:
    """Fails a backup before it takes too much of the disk."""

    def __init__(self, output: Output, limit_bytes: int) -> None:
        self._output = output
        self._left_bytes = limit_bytes

    def write(self, data: bytes, /) -> object:
        self._left_bytes -= len(data)
        if self._left_bytes < 0:
            raise BackupError(f"it would take over {DISK_SHARE:.0%} of the disk's free space; free some space")
        return self._output.write(data)

    def flush(self) -> object:
        return self._output.flush()


def _read_key(key_file: Path) -> str:
    """Return the store's key as `--passphrase-file` reads it. A store that has none gets one for its backups."""
    from windlass.store.backup.encryption import read_passphrase  # noqa: PLC0415 - see `_back_up`

    with suppress(UnicodeError):  # `read_passphrase` accepts any bytes
        own_credentials(key_file)
    passphrase = read_passphrase(key_file)
    if len(passphrase) < MIN_KEY_CHARACTERS:
        raise BackupError(f"the first line of {key_file} is too short to be a key")
    return passphrase

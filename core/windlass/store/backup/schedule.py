"""Scheduled backups with retention, taken by the API server.

The files' names are the only state, so restarts keep the schedule and several workers share it.

A file is named like `windlass-20260101T060000Z.backup`, and no other files are deleted. A failure is retried every
minute.
"""

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import orjson

from windlass.clock import Clock, is_future
from windlass.errors import BackupError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.restoring import collect_files
from windlass.store.backup.encryption import read_passphrase
from windlass.store.backup.files import collect_keys, save_backup
from windlass.store.backup.locking import lock_directory
from windlass.store.interface import Store

NAME = "windlass-%Y%m%dT%H%M%SZ.backup"
CHECK_SECONDS = 60
"""The longest pause between checks, and so the delay before a failed backup is retried."""
HUNG_SECONDS = 600
"""A backup that takes longer is reported. It is not cancelled, since a blocked thread cannot be."""
WRITER = "core/configmaps/kube-system/backup-writer"
"""A restored cluster has this ConfigMap. While it is on standby, the directory may belong to the original."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class BackupSchedule:
    """The table `backup` of the stores' configuration section."""

    directory: str
    interval_seconds: int
    keep: int
    passphrase_file: str = ""
    include_keys: bool = False


class ScheduledBackups:
    """Takes a backup whenever the newest one is older than the interval. `config` is included with the keys."""

    def __init__(
        self,
        schedule: BackupSchedule,
        store: Store,
        clock: Clock,
        data_dir: Path,
        config: Path | None,
        rules: Sequence[RestoreRules] = (),
    ) -> None:
        self._schedule = schedule
        self._directory = Path(schedule.directory)
        self._store = store
        self._clock = clock
        self._data_dir = data_dir
        self._config = config
        self._rules = rules
        self.omissions: list[str] = []
        """A warning for each plugin whose files the latest backup lacks."""
        self.newest_timestamp = 0.0
        """When the newest backup was started, in Unix seconds. 0 if there is none."""
        self.from_future: list[Path] = []
        """The backups that are dated after now. They do not count for the schedule or the retention, and are kept."""
        self.is_current = False
        """Whether the directory is known to have a recent enough backup."""
        self._failure = ""
        self._waiting_since: float | None = None

    @property
    def error(self) -> str:
        """Why the latest attempt failed, or ''. Only a recent backup in the directory ends a failure."""
        if self._waiting_since is not None and self._clock.monotonic() - self._waiting_since >= HUNG_SECONDS:
            return f"it has not finished in {HUNG_SECONDS // 60} minutes; check the storage of {self._directory}"
        return self._failure

    async def run(self) -> None:
        """Keep the schedule until cancelled."""
        while True:
            await self.sync()
            due_in = self.newest_timestamp + self._schedule.interval_seconds - self._clock.now().timestamp()
            pause = min(CHECK_SECONDS, self._schedule.interval_seconds)
            await self._clock.sleep(min(due_in, pause) if due_in > 0 else pause)

    async def sync(self) -> None:
        """Take a backup if one is due and no other process is taking it, then delete the oldest ones."""
        if self._waiting_since is None:
            self._waiting_since = self._clock.monotonic()
        try:
            lock = await asyncio.to_thread(lock_directory, self._directory)
            if lock is None:
                await self._scan_directory(self._clock.now())
                if not self.is_current:
                    return  # the other process may fail or hang
            else:
                try:
                    await self._back_up_if_due()
                finally:
                    os.close(lock)
            self._failure = ""
        except (WindlassError, OSError) as error:
            self._failure = str(error) or type(error).__name__
            log.warning("scheduled_backup_failed", error=self._failure)
        self.is_current = not self._failure
        self._waiting_since = None

    async def _scan_directory(self, now: datetime) -> list[tuple[datetime, Path]]:
        """Note what the directory has, and return the backups that count."""
        found = await asyncio.to_thread(self._existing)
        existing = [(started, path) for started, path in found if started <= now]
        self.from_future = [path for started, path in found if is_future(started, now)]
        self.newest_timestamp = existing[-1][0].timestamp() if existing else 0.0
        self.is_current = bool(existing) and now.timestamp() < self.newest_timestamp + self._schedule.interval_seconds
        return existing

    async def _back_up_if_due(self) -> None:
        now = self._clock.now()
        existing = await self._scan_directory(now)
        if self.is_current:
            return
        writer = await self._store.get(WRITER)
        if writer is not None and orjson.loads(writer.value).get("data", {}).get("standby"):
            raise BackupError("this cluster is on standby; see `windlass volumes take-over`")
        passphrase, keys = await asyncio.to_thread(self._secrets)
        path = self._directory / now.astimezone(UTC).strftime(NAME)
        saved, self.omissions = await asyncio.to_thread(collect_files, self._rules, self._data_dir)
        summary = await save_backup(self._store, path, self._clock, passphrase=passphrase, keys=keys, saved=saved)
        self.newest_timestamp = int(now.timestamp())
        log.info("scheduled_backup_written", path=str(path), objects=summary.objects)
        await asyncio.to_thread(self._prune, [*(old for _, old in existing), path])

    def _existing(self) -> list[tuple[datetime, Path]]:
        """Return the scheduled backups, oldest first."""
        found = []
        for path in self._directory.iterdir():
            with suppress(ValueError):
                started = datetime.strptime(path.name, NAME).replace(tzinfo=UTC)
                if started.strftime(NAME) == path.name:
                    found.append((started, path))
        return sorted(found)

    def _secrets(self) -> tuple[str, dict[str, bytes]]:
        file = self._schedule.passphrase_file
        keys = collect_keys(self._data_dir, self._config) if self._schedule.include_keys else {}
        return read_passphrase(Path(file)) if file else "", keys

    def _prune(self, backups: list[Path]) -> None:
        """Delete the oldest backups, and the temporary files of attempts that were killed."""
        unfinished = self._directory.glob(".windlass-????????T??????Z.backup.*")
        for path in (*backups[: -self._schedule.keep], *unfinished):
            path.unlink(missing_ok=True)

"""The backups in the data directory: their names, which of them are kept, and the one to restore.

The names are the only state. `20260101T060000Z-3600s-195objects-1a2b3c4d.backup` has the date, the running time, the
number of objects and the start of the cluster's UID. The *running time* is how long API servers have run on this data
directory, by the monotonic clock. It orders and ages the backups, so that neither a wrong clock nor many restarts push
out an earlier one. The date is only for the reader.
"""

import re
import shlex
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from pathlib import Path

from windlass.errors import BackupError
from windlass.store.encryption import KEY_FILE

DIRECTORY = "store-backups"
NAME = re.compile(r"\d{8}T\d{6}Z-(\d+)s-(\d+)objects-(\w+)\.backup")
KEPT_NEWEST = 2
PERIODS_SECONDS = (3600, 86400)
KEPT_PERIODS = 2
"""Of two periods' first backups, one is at least a period old."""
EMPTIED_SHARE = 0.9
"""A store that has less than this share of a backup's objects may have lost the others by mistake."""


@dataclass(frozen=True, slots=True, order=True)
class LocalBackup:
    """One file, as its name describes it."""

    running_seconds: int
    objects: int
    cluster: str
    path: Path


def file_name(made: datetime, running_seconds: int, objects: int, cluster: str) -> str:
    """Return the name of a backup."""
    return f"{made.astimezone(UTC):%Y%m%dT%H%M%SZ}-{running_seconds}s-{objects}objects-{cluster}.backup"


def list_backups(directory: Path) -> list[LocalBackup]:
    """Return the backups, oldest first, and no other files. Raises OSError."""
    found = []
    for path in directory.iterdir():
        match = NAME.fullmatch(path.name)
        if match:
            found.append(LocalBackup(int(match[1]), int(match[2]), match[3], path))
    return sorted(found)


def essential(backups: Sequence[LocalBackup]) -> set[LocalBackup]:
    """Return the newest backup, and those that may be the last with what the store has lost. Pure."""
    newest = backups[-1]
    fullest = max(reversed(backups), key=lambda backup: backup.objects)
    fuller = [backup for backup in backups if newest.objects < backup.objects * EMPTIED_SHARE]
    of_other_clusters = [backup for backup in backups if backup.cluster != newest.cluster]
    return {newest, fullest, *fuller[-1:], *of_other_clusters[-1:]}


def wanted(backups: Sequence[LocalBackup]) -> set[LocalBackup]:
    """Return the backups to keep if there is space for them. Pure."""
    kept = {*essential(backups), *backups[-KEPT_NEWEST:]}
    for period in PERIODS_SECONDS:
        first_of_each: dict[int, LocalBackup] = {}
        for backup in backups:
            first_of_each.setdefault(backup.running_seconds // period, backup)
        kept.update(list(first_of_each.values())[-KEPT_PERIODS:])
    return kept


def restore_command(data_dir: Path) -> str:
    """Return the command that restores the newest backup that is intact, or else one with a placeholder. Blocks."""
    root = data_dir.absolute()
    key_file = root / KEY_FILE
    with suppress(OSError, BackupError):
        for backup in reversed(list_backups(root / DIRECTORY)):
            if _opens(backup.path, key_file, (backup.path.stat().st_mtime_ns, key_file.read_bytes())):
                options = ["--force", "--passphrase-file", str(key_file), "--data-dir", str(root)]
                return shlex.join(["windlass", "restore", str(backup.path), *options])
    return "windlass restore FILE --force"


@lru_cache(maxsize=16)
def _opens(path: Path, key_file: Path, _versions: tuple[int, bytes]) -> bool:
    """Cache the result, because a server that runs reports a corrupt store for each request."""
    from windlass.store.backup.encryption import is_intact, read_passphrase  # noqa: PLC0415 - imports cryptography

    return is_intact(path, read_passphrase(key_file))

"""What becomes of the SQLite file of a converted cluster.

It has earlier values and deleted Secrets in its change log and its free pages, and in clear text if an early release
created it. So an encrypted backup of its last objects replaces it. Every step can be repeated after a crash.
"""

import asyncio
import re
import shlex
from pathlib import Path
from tempfile import TemporaryDirectory

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.clock import SystemClock
from windlass.errors import WindlassError
from windlass.files import make_directories
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.store.backup import local_files
from windlass.store.backup.encryption import read_passphrase
from windlass.store.backup.files import save_backup
from windlass.store.encryption import KEY_FILE
from windlass.store.sqlite.encryption import load_key
from windlass.store.sqlite.file import SUFFIXES, move_aside
from windlass.store.sqlite.store import SqliteStore

LABEL = "converted-"


def retire_database(data_dir: DataDir) -> None:
    """Rename the SQLite file of a converted cluster, so that `--store sqlite` cannot serve its outdated objects."""
    if data_dir.database.exists():
        move_aside(data_dir.database, SystemClock().now().strftime(f"{LABEL}%Y%m%dT%H%M%SZ"))


def replace_retired_databases(data_dir: DataDir) -> None:
    """Replace each renamed file with a backup. One that cannot be saved stays, with a warning."""
    for database in _retired_databases(data_dir):
        try:
            if database.exists():
                _back_up(database, data_dir)
            for suffix in sorted(SUFFIXES):  # the database first, because it is incomplete without its log
                Path(f"{database}{suffix}").unlink(missing_ok=True)
        except (WindlassError, OSError) as error:
            warn(f"{database} still has the Secrets from before the conversion, and cannot be backed up: {error}")


def check_retired_database(data_dir: DataDir) -> Finding | None:
    """Return a warning while the SQLite file of a conversion, or its log, still exists."""
    parts = (Path(f"{database}{suffix}") for database in _retired_databases(data_dir) for suffix in SUFFIXES)
    paths = sorted(str(part) for part in parts if part.exists())
    if not paths:
        return None
    detail = f"all Secrets from before the conversion can be read from {', '.join(paths)}"
    fix = f"`windlass up` replaces the file with an encrypted backup; if that fails, run `rm {shlex.join(paths)}`"
    return Finding(Level.WARNING, "SQLite", detail, fix)


def _retired_databases(data_dir: DataDir) -> list[Path]:
    """Return the paths that `retire_database` has chosen, also if only a log is left, but no copy of the user's."""
    database = data_dir.database.resolve()  # it may be a link to another disk
    pattern = re.compile(rf"({re.escape(database.name)}\.{LABEL}\d{{8}}T\d{{6}}Z)(?:{'|'.join(SUFFIXES)})")
    matches = (pattern.fullmatch(path.name) for path in database.parent.glob(f"*.{LABEL}*"))
    return sorted({database.with_name(match[1]) for match in matches if match})


def _back_up(database: Path, data_dir: DataDir) -> None:
    key_file = data_dir.root / KEY_FILE
    made = database.name.rpartition(LABEL)[2]
    backup = data_dir.root / local_files.DIRECTORY / f"before-conversion-{made}.backup"

    async def save(path: Path) -> None:
        store = SqliteStore(path)
        try:
            await store.start()
            load_key(key_file)  # creates it for a store that was not encrypted
            make_directories(backup.parent)
            await save_backup(store, backup, SystemClock(), passphrase=read_passphrase(key_file))
        finally:
            await store.close()

    # A store looks for its key beside the path that it is opened with, and the file may be on another disk.
    with TemporaryDirectory() as scratch:
        link = Path(scratch, data_dir.database.name)
        link.symlink_to(database)
        if key_file.exists():
            link.with_name(KEY_FILE).symlink_to(key_file.absolute())
        asyncio.run(save(link))
    report(f"Replaced the SQLite file with the encrypted backup {backup}")

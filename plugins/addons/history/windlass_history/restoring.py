"""Puts the records into the cluster's backups. The logs stay on the nodes.

The entries are saved instead of the file, so that they can be merged like another server's: nothing newer is lost, and
an erased record stays erased.
"""

import asyncio
import sqlite3
import sys
import zlib
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

import orjson

from windlass.plugin.interfaces.restore import Restore
from windlass_history.server.database import Database
from windlass_history.server.recorder import FILE
from windlass_history.server.tables import PAGE, Entry, Tables

QUERY = "SELECT kind, uid, part, version, namespace, time, data FROM entries ORDER BY seq"


def save(data_dir: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the entries as of one moment, in pages. They are compressed, because a backup holds them all in memory."""
    path = data_dir.absolute() / FILE
    if not path.exists():
        return
    with closing(sqlite3.connect(f"{path.as_uri()}?mode=rw", uri=True)) as connection:
        if connection.execute("PRAGMA user_version").fetchone() == (0,):
            return  # the server is creating it
        pages = iter(partial(connection.execute(QUERY).fetchmany, PAGE), [])
        for number, rows in enumerate(pages):
            entries = [(*fields, orjson.Fragment(data)) for *fields, data in rows]
            yield f"entries-{number}", zlib.compress(orjson.dumps(entries), 1)


def keep(restore: Restore) -> None:
    """Announce what `load` does."""
    if _is_needed(restore):
        restore.notes.append("restore the usage records")


def load(restore: Restore) -> None:
    """Merge the saved entries into this machine's."""
    if not _is_needed(restore):
        return
    entries = (Entry._make(row) for page in restore.saved.values() for row in orjson.loads(zlib.decompress(page)))
    # The server applies its configured budget with its first write.
    with closing(Database(restore.data_dir / FILE, sys.maxsize)) as database:
        asyncio.run(database.run(Tables.put, entries))


def _is_needed(restore: Restore) -> bool:
    """Return False if the cluster still has its records. Those that it has removed since must not come back."""
    return bool(restore.saved) and (restore.present is None or not (restore.data_dir / FILE).exists())

"""Gives a stored file the layout of a new one, in which a commit writes a fraction of the bytes.

Only the page size and the indexing of `objects` differ. Every release runs the same statements on both layouts, so the
format version stays. Each step is one SQLite transaction, and the file is valid between them: after a crash, the next
start repeats the steps.
"""

import shutil
import sqlite3
from pathlib import Path

from windlass.logs import get_logger
from windlass.store.sqlite import database

MAX_BYTES = 64 << 20
"""A larger database keeps its layout, because the conversion copies it in memory and delays the start."""
MIN_FREE_BYTES = 4 * MAX_BYTES
"""Enough for a copy of the objects, and for the journal of the whole file."""
_COLUMNS = "key, revision, create_revision, value"
_REBUILD = f"""
BEGIN;
ALTER TABLE objects RENAME TO previous;
{database.OBJECTS}
INSERT INTO objects ({_COLUMNS}) SELECT {_COLUMNS} FROM previous;
DROP TABLE previous;
COMMIT;
"""  # noqa: S608 - only constants
log = get_logger(__name__)


def convert_layout(connection: sqlite3.Connection, path: Path) -> None:
    """Convert a verified file, unless it is open elsewhere.

    A failed step is only logged, because either layout works.
    """
    size = database.sizes(connection)
    if size.page_bytes == database.PAGE_BYTES:
        return
    if size.used_bytes > MAX_BYTES or shutil.disk_usage(path).free < MIN_FREE_BYTES:
        return
    try:
        # The page size is fixed in WAL mode. Leaving that mode fails while there is another connection.
        connection.execute("PRAGMA journal_mode = DELETE")
        connection.executescript(_REBUILD)
        connection.execute(f"PRAGMA page_size = {database.PAGE_BYTES}")
        connection.execute("VACUUM")
        log.info("sqlite_layout_converted", path=str(path))
    except sqlite3.Error as error:
        connection.rollback()
        log.warning("sqlite_layout_not_converted", path=str(path), error=str(error))
    connection.execute("PRAGMA journal_mode = WAL")

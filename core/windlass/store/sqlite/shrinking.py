"""Gives the disk back the pages that a database no longer uses.

`auto_vacuum` would do that in small steps, but it adds a page to every commit. VACUUM costs nothing until it runs.
"""

import shutil
import sqlite3
from pathlib import Path

from windlass.logs import get_logger
from windlass.store.sqlite import database

MIN_UNUSED_BYTES = 32 << 20
"""More than the change log frees and takes again in its cycle."""
MAX_USED_BYTES = 256 << 20
"""Commits wait while the data is copied. With more, leaders could lose their Leases meanwhile."""
COPIES = 2
"""The space that VACUUM needs, in copies of the data: one in the WAL, and a temporary one on some disk."""
log = get_logger(__name__)


def shrink_if_sparse(connection: sqlite3.Connection, path: Path) -> bool:
    """Rewrite a database of which most is unused, in one transaction. The next checkpoint truncates the file."""
    size = database.sizes(connection)
    if size.free_bytes < max(MIN_UNUSED_BYTES, size.used_bytes) or size.used_bytes > MAX_USED_BYTES:
        return False
    if shutil.disk_usage(path).free < COPIES * size.used_bytes:
        return False
    connection.execute("PRAGMA temp_store = FILE")  # otherwise the copy would be in memory
    try:
        connection.execute("VACUUM")
    finally:
        connection.execute("PRAGMA temp_store = MEMORY")
    log.info("sqlite_file_shrunk", path=str(path), freed_bytes=size.free_bytes)
    return True

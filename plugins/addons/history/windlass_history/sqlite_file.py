"""Opens and closes the SQLite files of nodes and control planes. Each has its own schema and its own recovery."""

import sqlite3
import threading
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

PRIMARY_CODE_MASK = 0xFF
"""The higher bits of an SQLite result code only add detail."""


class SqliteFile(ABC):
    """One connection for all threads. The first use creates the file, which only its owner can read."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = threading.RLock()
        self._connection: sqlite3.Connection | None = None

    def close(self) -> None:
        """Close the connection until the next use."""
        with self._lock:
            if self._connection is not None:
                self._connection.close()
            self._connection = None

    def _connected(self) -> sqlite3.Connection:
        """Return the open connection. The caller holds `_lock`."""
        if self._connection is None:
            self._connection = self._open()
        return self._connection

    @abstractmethod
    def _open(self) -> sqlite3.Connection:
        """Return a connection from `_opening`, with its settings and its schema."""

    @contextmanager
    def _opening(self, **options: Any) -> Iterator[sqlite3.Connection]:
        """Yield a new connection with these options of `sqlite3.connect`. It is closed only if the block fails."""
        if not self.path.exists():  # closing any descriptor of it would release the locks of this process
            self.path.touch(0o600)
        connection = sqlite3.connect(self.path, check_same_thread=False, **options)
        with ExitStack() as on_failure:
            on_failure.callback(connection.close)
            yield connection
            on_failure.pop_all()


def is_corruption(error: Exception) -> bool:
    """Return whether an error means that the file is damaged."""
    code = getattr(error, "sqlite_errorcode", 0) & PRIMARY_CODE_MASK
    return code in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)

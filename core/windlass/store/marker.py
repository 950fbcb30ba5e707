"""Remember which stores a data directory has served, so that a lost store is not mistaken for a new cluster.

Nodes remove every container whose pod is not in the API, so serving an empty store would stop all workloads.
"""

import os
from pathlib import Path

from windlass.errors import UnusableStoreError
from windlass.logs import get_logger
from windlass.store.identity import IDENTITY
from windlass.store.interface import Store
from windlass.store.managed import MANAGED

MARKER_FILE = "used-stores"
SQLITE = "sqlite"
log = get_logger(__name__)


class StoreMarker:
    """One store's line in DATA_DIR/used-stores. Only the built-in persistent stores get one."""

    def __init__(self, data_dir: Path, url: str) -> None:
        self._path = data_dir / MARKER_FILE
        self._name = _name(url)

    @property
    def is_set(self) -> bool:
        """Whether the store has held this data directory's cluster."""
        try:
            return bool(self._name) and self._name in self._path.read_text(errors="replace").splitlines()
        except FileNotFoundError:
            return False

    def set(self) -> None:
        """Record that the store holds the cluster. A failure, such as a full disk, is only logged."""
        if not self._name or self.is_set:
            return
        try:
            with os.fdopen(os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "w") as file:
                file.write(f"{self._name}\n")
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            log.warning("store_marker_not_written", path=str(self._path), error=str(error))

    def check_file(self) -> None:
        """Raise UnusableStoreError if the SQLite file is lost.

        Call it before opening the store, which would create one.
        """
        if self._name == SQLITE and self.is_set:
            from windlass.store.sqlite.file import FILE_NAME  # noqa: PLC0415 - only where SQLite is the store

            database = self._path.with_name(FILE_NAME)
            if not database.exists():
                raise self._lost(f"{database} is missing", "Put the file back")

    async def check_contents(self, store: Store) -> None:
        """Raise UnusableStoreError if the open store has lost all of its objects."""
        if self.is_set and await store.get(IDENTITY) is None and not (await store.list("", limit=1)).items:
            raise self._lost(f"the store ({self._name}) is empty", "Check --store")

    def _lost(self, problem: str, remedy: str) -> UnusableStoreError:
        from windlass.store.backup.local_files import restore_command  # noqa: PLC0415 - only for this error

        return UnusableStoreError(
            f"{problem}, but this data directory has a cluster. {remedy}, or restore a backup with "
            f"`{restore_command(self._path.parent)}`. "
            f"To start an empty cluster instead, which removes all containers, delete {self._path}"
        )


def has_used_own_ensemble(data_dir: Path) -> bool:
    """Return whether a data directory has had its cluster in a ZooKeeper that the user runs."""
    path = data_dir / MARKER_FILE
    return path.exists() and "zookeeper /" in path.read_text(errors="replace")


def _name(url: str) -> str:
    """Name a tree by its path alone: the servers of an ensemble can be replaced."""
    if url == MANAGED:
        return MANAGED
    scheme = url.partition("://")[0]
    if scheme == "zookeeper":
        from windlass.store.zookeeper.url import split_url  # noqa: PLC0415 - imports kazoo

        return f"zookeeper {split_url(url)[2]}"
    return scheme if scheme == SQLITE else ""

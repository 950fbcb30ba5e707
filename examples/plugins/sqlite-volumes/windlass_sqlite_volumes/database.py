"""Save directories in a database and restore them. All functions block, and each is one transaction."""

import os
import sqlite3
import stat
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from windlass.plugin.hostfs.privileges import Ability, can

SCHEMA = """
create table if not exists volumes (name text primary key, capacity integer not null);
create table if not exists files (
    volume text not null references volumes on delete cascade,
    path text not null, mode integer not null, uid integer not null, gid integer not null, content blob,
    primary key (volume, path)
);
"""


class VolumeDatabase:
    """Volumes by name. The content is a file's bytes, a symlink's target, or null for a directory."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @contextmanager
    def _opened(self) -> Iterator[sqlite3.Connection]:
        self._path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        with closing(sqlite3.connect(self._path)) as connection:
            connection.executescript(SCHEMA)
            connection.execute("pragma foreign_keys = on")
            with connection:
                yield connection

    def create(self, name: str, capacity: int, source: str = "") -> int:
        """Create a volume if it is missing, either empty or as a copy of `source`. Return its capacity."""
        with self._opened() as connection:
            created = connection.execute("insert or ignore into volumes values (?, ?)", (name, capacity)).rowcount
            if created and source:
                copy = "insert into files select ?, path, mode, uid, gid, content from files where volume = ?"
                connection.execute(copy, (name, source))
            (found,) = connection.execute("select capacity from volumes where name = ?", (name,)).fetchone()
            return int(found)

    def delete(self, name: str) -> None:
        """Delete a volume and its files."""
        with self._opened() as connection:
            connection.execute("delete from volumes where name = ?", (name,))

    def restore(self, name: str, directory: Path) -> None:
        """Write a volume's files into an empty directory."""
        rows = "select path, mode, uid, gid, content from files where volume = ? order by path"
        keeps_owners = can(Ability.CHOWN)
        with self._opened() as connection:
            for path, mode, uid, gid, content in connection.execute(rows, (name,)):
                _write(directory / path, mode, content)
                if keeps_owners:
                    os.lchown(directory / path, uid, gid)

    def save(self, name: str, directory: Path) -> None:
        """Replace a volume's files by those of a directory."""
        with self._opened() as connection:
            connection.execute("delete from files where volume = ?", (name,))
            rows = ((name, *row) for row in _read(directory))
            connection.executemany("insert into files values (?, ?, ?, ?, ?, ?)", rows)


def _read(directory: Path) -> Iterator[tuple[str, int, int, int, bytes | None]]:
    """Yield a directory and then its entries, except sockets and devices. No symlink is followed."""
    below = (Path(parent) / name for parent, names, files in os.walk(directory) for name in (*names, *files))
    for path in (directory, *below):
        status = path.lstat()
        if stat.S_IFMT(status.st_mode) not in (stat.S_IFREG, stat.S_IFLNK, stat.S_IFDIR):
            continue
        content = str(path.readlink()).encode() if path.is_symlink() else path.read_bytes() if path.is_file() else None
        yield str(path.relative_to(directory)), status.st_mode, status.st_uid, status.st_gid, content


def _write(path: Path, mode: int, content: bytes | None) -> None:
    if stat.S_ISLNK(mode):
        path.symlink_to((content or b"").decode())
        return
    if stat.S_ISDIR(mode):
        path.mkdir(exist_ok=True)
    else:
        path.write_bytes(content or b"")
    path.chmod(stat.S_IMODE(mode))

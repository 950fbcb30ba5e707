"""Copies a tree into a volume on S3, SFTP or WebDAV, which has nothing but names, contents and times.

Each `close` uploads the whole file there, and restic closes a file after each of its chunks. So it cannot write to such
a volume itself.
"""

import errno
import os
import stat
from collections.abc import Callable, Iterator
from pathlib import Path
from threading import Event

from windlass_hostlib.copying.passes import PORTABLE_ATTRIBUTES

CHUNK_BYTES = 1 << 20


def _entries(tree: Path) -> Iterator[Path]:
    """Yield each entry after its directory. Unlike `Path.rglob`, this skips nothing that cannot be read."""
    directories = [tree]
    while directories:
        for path in sorted(directories.pop().iterdir()):
            yield path
            if stat.S_ISDIR(path.lstat().st_mode):
                directories.append(path)


def find_losses(tree: Path) -> list[str]:
    """Return what a copy of the tree will lack, each with an example. Blocks. Raises OSError."""
    examples: dict[str, str] = {}
    for path in _entries(tree):
        found = path.lstat()
        is_directory = stat.S_ISDIR(found.st_mode)
        losses = {
            "hard links, which become separate files": not is_directory and found.st_nlink > 1,
            "extended attributes": _has_attributes(path),
        }
        for loss, applies in losses.items():
            if applies:
                examples.setdefault(loss, str(path.relative_to(tree)))
    return ["owners and modes", *(f"{loss} (such as {name!r})" for loss, name in examples.items())]


def _has_attributes(path: Path) -> bool:
    names = os.listxattr(path, follow_symlinks=False)
    return any(name.startswith(PORTABLE_ATTRIBUTES) and name != "security.selinux" for name in names)


def copy_files(tree: Path, volume: Path, stop: Event, note_progress: Callable[[int], None]) -> None:
    """Return once the server has every file, or `stop` is set. Blocks. Raises OSError, which names the file."""
    done_bytes = 0
    for path in _entries(tree):
        if stop.is_set():
            return
        name = path.relative_to(tree)
        found = path.lstat()
        try:
            if stat.S_ISDIR(found.st_mode):
                (volume / name).mkdir()
            else:
                _copy_file(path, volume / name, stop)
                done_bytes += found.st_size
                note_progress(done_bytes)
        except OSError as error:
            raise OSError(error.errno, error.strerror, str(name)) from error


def _copy_file(path: Path, target: Path, stop: Event) -> None:
    found = path.lstat()
    if not stat.S_ISREG(found.st_mode):  # a link could lead to any file of the node
        raise OSError(errno.ENOTSUP, "it is a link or a special file")
    with path.open("rb") as source, target.open("xb") as copy:
        while not stop.is_set() and (chunk := source.read(CHUNK_BYTES)):
            copy.write(chunk)
        copy.flush()
        # Before the upload, because S3 and WebDAV cannot change the time of a stored file cheaply, or at all.
        os.utime(copy.fileno(), ns=(found.st_atime_ns, found.st_mtime_ns))
        os.fsync(copy.fileno())

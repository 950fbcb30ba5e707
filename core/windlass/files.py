"""Replace files atomically, flush them, and number the backups of logs. The functions block and raise OSError."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path
from typing import BinaryIO

PRIVATE = 0o600
NAME_CHARACTERS = 50
"""How much of a file's name its temporary file keeps. A name has at most 255 bytes."""
LARGE_TEMPORARY_FILES = "/var/tmp"  # noqa: S108 - only as the `dir` of tempfile's functions


def staging_directory() -> str:
    """Return the directory for temporary files that may be large: $TMPDIR, or else /var/tmp.

    Many distributions keep /tmp in memory, so it is used only if neither of them is a writable directory.
    """
    for directory in (os.environ.get("TMPDIR"), LARGE_TEMPORARY_FILES):
        if directory and os.access(directory, os.W_OK | os.X_OK) and Path(directory).is_dir():
            return str(Path(directory).absolute())
    import tempfile  # noqa: PLC0415 - see `atomic_file`

    return tempfile.gettempdir()


def write_atomically(path: Path, content: str | bytes, *, mode: int = 0o600, sync: bool = False) -> None:
    """Replace a file so that a crash leaves the old or the new content.

    Creates its directory if needed. Raises OSError.

    A crash may leave a temporary file, whose name starts with a dot. With `sync`, the new content survives a power
    failure too. Writing what the file already has works on a full disk.
    """
    data = content.encode() if isinstance(content, str) else content
    if sync:
        make_directories(path.parent)
    else:
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    try:
        with atomic_file(path, mode=mode, sync=sync) as file:
            file.write(data)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT) or not path.is_file() or path.read_bytes() != data:
            raise


@contextmanager
def atomic_file(path: Path, *, mode: int = PRIVATE, sync: bool = False, exclusive: bool = False) -> Iterator[BinaryIO]:
    """Yield a new file, which gets the name `path` if the block succeeds. Several processes may do so at once.

    With `exclusive`, an existing file is kept, and FileExistsError is raised.
    """
    import tempfile  # noqa: PLC0415 - every command imports this module, and most write nothing

    descriptor, name = tempfile.mkstemp(prefix=f".{path.name[:NAME_CHARACTERS]}.", dir=path.parent)
    temporary = Path(name)
    try:
        with open(name, "w+b", opener=lambda *_: descriptor) as file:  # unlike `fdopen`, this sets `file.name`
            if mode != PRIVATE:  # which it already has; FAT, where a backup may go, rejects any chmod
                os.fchmod(descriptor, mode)
            yield file
            if sync:
                file.flush()
                os.fsync(descriptor)
        if exclusive:
            path.hardlink_to(temporary)
        else:
            temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
    if sync:
        sync_directory(path.parent)


def make_directories(path: Path, *, mode: int = 0o700) -> None:
    """Create a directory and its missing parents so that they survive a power failure.

    Only the last one gets `mode`.
    """
    missing = list(takewhile(lambda directory: not directory.exists(), (path, *path.parents)))
    path.mkdir(parents=True, exist_ok=True, mode=mode)
    for directory in missing:
        sync_directory(directory.parent)


@contextmanager
def descriptor_of(path: Path | str, flags: int = os.O_RDONLY, *, dir_fd: int | None = None) -> Iterator[int]:
    """Yield a descriptor of a file or directory, and close it afterwards. A new file is private."""
    descriptor = os.open(path, flags, PRIVATE, dir_fd=dir_fd)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def sync_file(path: Path) -> None:
    """Wait until a file is on the disk."""
    with descriptor_of(path) as descriptor:
        os.fsync(descriptor)


def sync_directory(path: Path) -> None:
    """Wait until the names in a directory are on the disk.

    This only happens if the directory is readable and its file system can do so.
    """
    try:
        sync_file(path)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EINVAL):
            raise


def shift_backups(log: Path, count: int) -> Path:
    """Rename a log's backup `NAME.1` to `NAME.2` and so on, up to `NAME.{count}`. Return `NAME.1`, for the next one."""
    newest = Path(f"{log}.1")
    if newest.exists():
        for number in range(count - 1, 0, -1):
            with suppress(FileNotFoundError):
                Path(f"{log}.{number}").replace(f"{log}.{number + 1}")
    return newest


@contextmanager
def short_path(path: Path) -> Iterator[str]:
    """Yield a short name of a Unix socket. An address has at most 107 bytes, which a data directory can exceed."""
    with descriptor_of(path.parent, os.O_PATH) as directory:
        yield f"/proc/self/fd/{directory}/{path.name}"

"""Read and write small files. The functions block."""

import errno
import os
from pathlib import Path


def write_atomically(path: Path, content: str | bytes, *, mode: int = 0o600, sync: bool = False) -> None:
    """Replace a file so that a crash leaves the old or the new content. Creates its directory if needed. Raises OSError.

    A crash may leave a temporary file, whose name starts with a dot. Only one writer at a time may use a path.
    With `sync`, the new content survives a power failure too. Writing what the file already has works on a full disk.
    """
    data = content.encode() if isinstance(content, str) else content
    try:
        _replace(path, data, mode, sync=sync)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT) or not path.is_file() or path.read_bytes() != data:
            raise


def _replace(path: Path, content: bytes, mode: int, *, sync: bool) -> None:
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    temporary = path.with_name(f".{path.name}")
    temporary.unlink(missing_ok=True)
    with os.fdopen(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
        os.fchmod(file.fileno(), mode)
        file.write(content)
        if sync:
            file.flush()
            os.fsync(file.fileno())
    temporary.replace(path)
    if sync:
        directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)


def read_or_empty(path: str | Path) -> str:
    """Return a file's text, or '' if it cannot be read. Invalid UTF-8 is replaced."""
    try:
        return Path(path).read_text(encoding="utf-8-sig", errors="replace")
    except OSError:
        return ""

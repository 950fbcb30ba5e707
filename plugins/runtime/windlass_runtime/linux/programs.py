"""Installs the runtime's own small programs in its state directory. Standard library only."""

from contextlib import suppress
from pathlib import Path


def install(path: Path, content: bytes, mode: int) -> None:
    """Write a program, unless it is intact: the disk may be full. Raises OSError.

    The content is compared, because a power failure or a full disk can have left the file empty. Running processes keep
    the file that this replaces.
    """
    with suppress(FileNotFoundError, PermissionError):
        if path.read_bytes() == content:
            path.chmod(mode)
            return
    temporary = path.with_name(f".{path.name}")
    temporary.unlink(missing_ok=True)  # an earlier attempt's may not be writable
    temporary.write_bytes(content)
    temporary.chmod(mode)
    temporary.replace(path)

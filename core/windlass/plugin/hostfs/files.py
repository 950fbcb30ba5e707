"""Read small files, and write files so that they survive a crash. The functions block."""

from pathlib import Path

from windlass.files import (
    atomic_file,
    descriptor_of,
    make_directories,
    short_path,
    staging_directory,
    sync_directory,
    sync_file,
    write_atomically,
)

__all__ = [
    "atomic_file",
    "descriptor_of",
    "make_directories",
    "read_or_empty",
    "short_path",
    "staging_directory",
    "sync_directory",
    "sync_file",
    "write_atomically",
]


def read_or_empty(path: str | Path) -> str:
    """Return a file's text, or '' if it cannot be read. Invalid UTF-8 is replaced."""
    try:
        return Path(path).read_text(encoding="utf-8-sig", errors="replace")
    except OSError:
        return ""

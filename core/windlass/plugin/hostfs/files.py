"""Read and write small files. The functions block."""

from pathlib import Path

from windlass.files import write_atomically

__all__ = ["read_or_empty", "write_atomically"]


def read_or_empty(path: str | Path) -> str:
    """Return a file's text, or '' if it cannot be read. Invalid UTF-8 is replaced."""
    try:
        return Path(path).read_text(encoding="utf-8-sig", errors="replace")
    except OSError:
        return ""

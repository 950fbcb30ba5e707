"""Replace a certificate together with its key, although they are two files."""

from pathlib import Path

from windlass.certificates import write_private
from windlass.files import sync_directory

PENDING = ".new"


def replace_pair(path: Path, certificate: bytes, key: bytes) -> None:
    """Replace NAME.crt and NAME.key. If this is interrupted, `finish_replacements` makes them match again."""
    write_private(path.with_suffix(f".key{PENDING}"), key)
    write_private(path.with_suffix(f".crt{PENDING}"), certificate)  # last: its presence commits the replacement
    _install(path)


def finish_replacements(pki: Path) -> None:
    """Finish the replacements that a crash has interrupted."""
    for pending in list(pki.rglob(f"*.crt{PENDING}")):
        _install(pending.with_suffix(""))


def _install(path: Path) -> None:
    for target in (path.with_suffix(".key"), path):
        pending = target.with_name(target.name + PENDING)
        if pending.exists():
            pending.replace(target)
    sync_directory(path.parent)

"""Atomic updates of a set of files, as in the kubelet: a timestamped directory and a swapped symlink `..data`.

    volume/..2026_01_02_03_04_05.k2j4h5/key     the content of this version
    volume/..data -> ..2026_01_02_03_04_05.k2j4h5
    volume/key -> ..data/key                    the visible names, one link per first path component

A reader that opens `volume/key` sees the old or the new version, never a mixture. The same holds across several files
if the reader resolves `..data` once.
"""

import os
import shutil
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from windlass import VolumeDriverError

DATA = "..data"
NEW_DATA = "..data_tmp"
MAX_PATH = 4096
MAX_PART = 255


@dataclass(frozen=True, slots=True)
class FileContent:
    """One file: its bytes, permission bits and user id. With None it belongs to the writer."""

    data: bytes
    mode: int
    owner: int | None = None


Payload = Mapping[str, FileContent]


def check_path(path: str) -> None:
    """Raise VolumeDriverError unless the path is normalized and inside the volume."""
    parts = path.split("/")
    is_invalid = (
        not path
        or path.startswith("/")
        or len(path) > MAX_PATH
        or "\0" in path
        or any(part in ("", ".", "..") or len(os.fsencode(part)) > MAX_PART for part in parts)
        or parts[0].startswith("..")
    )
    if is_invalid:
        raise VolumeDriverError(f"invalid path {path!r}: must be relative, without '..' and not start with '..'")


def write(
    directory: str, payload: Payload, *, prepare: Callable[[str], None] = lambda _: None, added_bits: int = 0
) -> bool:
    """Update a directory to a payload, and return whether anything changed. Blocks.

    `prepare` is called with the new version's directory before it becomes visible, to set its owner. `added_bits` are
    the permission bits that it adds to files. An interrupted write leaves the old version in place, and the next write
    removes its leftovers. Raises VolumeDriverError for invalid or conflicting paths, and OSError.
    """
    clean = {str(Path(path)): content for path, content in payload.items()}
    for path in payload:
        check_path(path)
    top = Path(directory)
    old = _current(top)
    if old is not None and _same(top / old, clean, added_bits):
        _link(top, clean)
        return False
    stamp = datetime.now(UTC).strftime("..%Y_%m_%d_%H_%M_%S.")
    new = Path(tempfile.mkdtemp(prefix=stamp, dir=directory))
    try:
        new.chmod(0o755)
        _fill(new, clean)
        prepare(str(new))
        _swap(top, new.name)
    except BaseException:
        shutil.rmtree(new, ignore_errors=True)
        raise
    _link(top, clean)
    _clean_up(top, new.name)
    return True


def _current(top: Path) -> str | None:
    """Return the name of the current version, or None if there is none."""
    try:
        name = str((top / DATA).readlink())
    except OSError:
        return None
    return name if "/" not in name and (top / name).is_dir() else None


def _same(version: Path, payload: Payload, added_bits: int) -> bool:
    found = {str((Path(parent) / name).relative_to(version)) for parent, _, names in os.walk(version) for name in names}
    return found == set(payload) and all(
        _same_file(version / path, content, added_bits) for path, content in payload.items()
    )


def _same_file(path: Path, content: FileContent, added_bits: int) -> bool:
    status = path.lstat()
    mode = content.mode | added_bits
    if content.owner not in (None, status.st_uid):
        return False
    return status.st_size == len(content.data) and status.st_mode & 0o777 == mode and path.read_bytes() == content.data


def _fill(version: Path, payload: Payload) -> None:
    for path, content in payload.items():
        target = version / path
        try:
            target.parent.mkdir(parents=True, exist_ok=True, mode=0o755)
            descriptor = os.open(target, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW, 0o600)
        except (FileExistsError, NotADirectoryError, IsADirectoryError) as error:
            raise VolumeDriverError(f"path {path!r} conflicts with another path in this volume") from error
        with os.fdopen(descriptor, "wb") as file:
            file.write(content.data)
            if content.owner is not None:
                os.fchown(file.fileno(), content.owner, -1)
            # The umask applied at creation, so set the requested mode on the open file.
            os.fchmod(file.fileno(), content.mode)


def _swap(top: Path, version: str) -> None:
    new_link = top / NEW_DATA
    new_link.unlink(missing_ok=True)
    new_link.symlink_to(version)
    new_link.replace(top / DATA)


def _link(top: Path, payload: Payload) -> None:
    """Link each path's first component, and remove stale links. A real directory is another volume's mount point."""
    wanted = {path.split("/")[0] for path in payload}
    for entry in top.iterdir():
        if not entry.is_symlink() and entry.is_dir():
            wanted.discard(entry.name)
        elif not entry.name.startswith("..") and entry.name not in wanted:
            entry.unlink()
    for name in wanted:
        link = top / name
        link_target = f"{DATA}/{name}"
        if not (link.is_symlink() and str(link.readlink()) == link_target):
            temporary = top / f"..link_{os.getpid()}"
            temporary.unlink(missing_ok=True)
            temporary.symlink_to(link_target)
            temporary.replace(link)


def _clean_up(top: Path, keep: str) -> None:
    """Remove older versions, including those left by an interrupted write."""
    for path in top.iterdir():
        if path.name.startswith("..") and path.name not in (keep, DATA):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink(missing_ok=True)

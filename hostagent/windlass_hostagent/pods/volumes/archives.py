"""Unpacks archives into a pod's volumes, as its annotation `windlass.dev/unpack-volumes` requests.

A claim outlives the pod, and containers write to it. So the volume has a record of what was unpacked, and a later
archive changes only the files that differ from it. If a container has changed one of them too, nothing is unpacked:
half of another copy of a database would corrupt it. No file is ever deleted.

The agent is root, and a container can replace any path with a link. The kernel keeps every path inside the volume.
"""

import errno
import hashlib
import io
import json
import os
import stat
import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath

from windlass import VolumeDriverError
from windlass.plugin.hostfs import beneath
from windlass.plugin.hostfs.privileges import Ability, can

RECORD = ".windlass-unpacked"
UNFINISHED = ".windlass-unfinished"
MAX_BYTES = 256 << 20
MODE_BITS = 0o1777
"""Without set-user-ID and set-group-ID, with which a pod could become another user."""
DIRECTORY = "directory"
GZIP = 16 + zlib.MAX_WBITS


def unpack(parts: str, volume: str) -> list[str]:
    """Unpack the tar.gz whose parts are the files of a directory, or return the paths that conflict with it.

    Blocks; safe to repeat. Raises VolumeDriverError for an invalid archive, and OSError.
    """
    record = _read_record(volume)
    changed = {}
    for member, content in _members(parts):
        entry = [DIRECTORY if member.isdir() else hashlib.sha256(content).hexdigest(), member.mode]
        if record.get(member.name) != entry:
            changed[member.name] = (member, content, entry, _digest(volume, member.name))
    conflicts = [
        name
        for name, (_, _, entry, found) in changed.items()
        if found not in (None, entry[0], *record.get(name, ())[:1])
    ]
    if conflicts or not changed:
        return conflicts
    for name, (member, content, entry, found) in changed.items():
        has_new_mode = name in record and record[name][1] != member.mode
        if found != entry[0] or has_new_mode:
            _write(volume, member, content, has_new_mode=has_new_mode)
        record[name] = entry
    own = tarfile.TarInfo(RECORD)
    own.mode = 0o600
    own.uid = os.geteuid()
    _write(volume, own, json.dumps(record).encode(), has_new_mode=True)
    return []


def _members(parts: str) -> Iterator[tuple[tarfile.TarInfo, bytes]]:
    """Yield each member with its content, or with its target if it is a link."""
    packed = b"".join(part.read_bytes() for part in sorted(Path(parts).glob("[!.]*")))
    try:
        stream = zlib.decompressobj(GZIP)
        data = stream.decompress(packed, MAX_BYTES)
        if not stream.eof:
            raise VolumeDriverError(f"the archive is incomplete, or has more than {MAX_BYTES >> 20} MiB")
        with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
            for member in archive:
                path = PurePosixPath(member.name)
                is_inside = not path.is_absolute() and {"..", RECORD, UNFINISHED}.isdisjoint(path.parts)
                if not is_inside or member.issparse() or not (member.isreg() or member.isdir() or member.issym()):
                    raise VolumeDriverError(f"{member.name!r} is not a file, directory or link inside the volume")
                if path.parts:
                    content = data[member.offset_data : member.offset_data + member.size]
                    yield member, os.fsencode(member.linkname) if member.issym() else content
    except (tarfile.TarError, zlib.error) as error:
        raise VolumeDriverError(f"the archive is not a valid tar.gz: {error}") from error


@contextmanager
def _parent(volume: str, name: str) -> Iterator[Path]:
    """Return a path to an entry whose directory cannot be swapped. The entry itself may still be a link."""
    path = PurePosixPath(name)
    with beneath.opened(volume, str(path.parent)) as descriptor:
        yield Path(f"/proc/self/fd/{descriptor}", path.name)


def _open_itself(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)


def _read_record(volume: str) -> dict[str, list[object]]:
    """Return the digest and mode of each unpacked path. Without a record, no existing file is replaced."""
    with (
        suppress(OSError, ValueError, TypeError, AttributeError),
        open(Path(volume, RECORD), "rb", opener=_open_itself) as file,
    ):
        if os.fstat(file.fileno()).st_uid == os.geteuid():
            return {name: [digest, mode] for name, (digest, mode) in json.loads(file.read(MAX_BYTES)).items()}
    return {}


def _digest(volume: str, name: str) -> str | None:
    """Return what an entry of the record has for a path, or None if it does not exist."""
    try:
        with _parent(volume, name) as path:
            status = path.lstat()
            if stat.S_ISLNK(status.st_mode):
                return hashlib.sha256(os.fsencode(path.readlink())).hexdigest()
            if not stat.S_ISREG(status.st_mode) or status.st_size > MAX_BYTES:
                return DIRECTORY if stat.S_ISDIR(status.st_mode) else "other"
            with open(path, "rb", opener=_open_itself) as file:
                return hashlib.file_digest(file, "sha256").hexdigest()
    except FileNotFoundError:
        return None
    except NotADirectoryError, beneath.OutsideError:
        return "other"


def _write(volume: str, member: tarfile.TarInfo, content: bytes, *, has_new_mode: bool) -> None:
    """Create or replace an entry atomically. It keeps an owner and a mode that a container has set."""
    beneath.make_directories(volume, str(PurePosixPath(member.name).parent))
    with _parent(volume, member.name) as path:
        owner = (member.uid, member.gid)
        mode = member.mode
        with suppress(FileNotFoundError):
            old = path.lstat()
            if member.name != RECORD and not stat.S_ISLNK(old.st_mode):
                owner = (old.st_uid, old.st_gid)
                mode = mode if has_new_mode else old.st_mode
        new = path.with_name(UNFINISHED)
        new.unlink(missing_ok=True)
        if member.issym():
            _link(new, os.fsdecode(content), member.name)
        elif member.isdir():
            path.mkdir(exist_ok=True)
            _finish(_open_itself(str(path), os.O_RDONLY | os.O_DIRECTORY), owner, mode)
            return
        else:
            with open(new, "xb", opener=_open_itself) as file:
                file.write(content)
                file.flush()
                _finish(os.dup(file.fileno()), owner, mode)
        new.replace(path)


def _link(path: Path, target: str, name: str) -> None:
    try:
        path.symlink_to(target)
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:
            raise
        raise VolumeDriverError(f"{name!r} is a symbolic link, and the volume's storage has no links") from error


def _finish(descriptor: int, owner: tuple[int, int], mode: int) -> None:
    try:
        if can(Ability.CHOWN):
            os.fchown(descriptor, *owner)
        os.fchmod(descriptor, mode & MODE_BITS)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)

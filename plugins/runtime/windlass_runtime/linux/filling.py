"""Fills an empty volume with what the image has at its mount point, as Docker does. Standard library only.

Another container may write to the volume meanwhile, so everything is created relative to a descriptor, and no symlink
is followed. Hard links become copies, and special files and extended attributes are left out.
"""

import errno
import fcntl
import os
import stat
from contextlib import suppress

from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.linux.syscalls import opened

UNFINISHED = ".windlass-filling"
"""Exists during the copy, so that an interrupted one is repeated."""
PROBE = ".windlass-filling-link"
CHUNK_BYTES = 1 << 24
_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_NEW_FILE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC


def is_unfilled(volume: int | str) -> bool:
    """Return whether a volume is an empty directory, or its filling was interrupted. Raises OSError."""
    try:
        names = set(os.listdir(volume))  # noqa: PTH208 - a descriptor
    except NotADirectoryError:
        return False
    return UNFINISHED in names or names <= {"lost+found"}


def fill(root: int, path: str, volume: int) -> None:
    """Copy the directory `path` of an image's `root` into a volume, unless that has files. Blocks. Raises OSError."""
    try:
        found = sys_.open_in_root(root, path)
    except FileNotFoundError, NotADirectoryError:
        return
    with sys_.closing(found):
        if not all(stat.S_ISDIR(os.fstat(descriptor).st_mode) for descriptor in (found, volume)):
            return
        with opened(".", _DIRECTORY, found) as source, opened(".", _DIRECTORY, volume) as target:
            fcntl.flock(target, fcntl.LOCK_EX)  # services that share the volume may start together
            if is_unfilled(target):
                _fill(source, target)


def _fill(source: int, target: int) -> None:
    with suppress(FileExistsError):
        os.close(os.open(UNFINISHED, _NEW_FILE, 0o600, dir_fd=target))
    link = "" if _has_links(target) else _first_link(source)
    if link:
        # The volume stays empty. If it is used without the image's files, a marker would later get them overwritten.
        os.unlink(UNFINISHED, dir_fd=target)
        raise OSError(f"{link!r} is a symbolic link, and the volume's storage has no links")
    _copy_directory(source, target)
    os.unlink(UNFINISHED, dir_fd=target)


def _has_links(volume: int) -> bool:
    """Return False for S3, SFTP and WebDAV."""
    try:
        os.symlink(".", PROBE, dir_fd=volume)
    except FileExistsError:
        pass  # of an interrupted attempt
    except OSError as error:
        return error.errno != errno.EOPNOTSUPP  # the copy reports any other cause
    os.unlink(PROBE, dir_fd=volume)
    return True


def _first_link(source: int) -> str:
    """Return the path of a symbolic link below a directory, or ''."""
    for path, directories, files, parent in os.fwalk(dir_fd=source):
        for name in (*directories, *files):
            if stat.S_ISLNK(os.stat(name, dir_fd=parent, follow_symlinks=False).st_mode):
                return os.path.normpath(f"{path}/{name}")
    return ""


def _copy_directory(source: int, target: int) -> None:
    for name in set(os.listdir(source)) - {UNFINISHED}:
        status = os.stat(name, dir_fd=source, follow_symlinks=False)
        if stat.S_ISDIR(status.st_mode):
            with suppress(FileExistsError):
                os.mkdir(name, 0o700, dir_fd=target)
            with opened(name, _DIRECTORY, source) as inner_source, opened(name, _DIRECTORY, target) as inner_target:
                _copy_directory(inner_source, inner_target)
            continue
        with suppress(FileNotFoundError):
            os.unlink(name, dir_fd=target)
        if stat.S_ISLNK(status.st_mode):
            os.symlink(os.readlink(name, dir_fd=source), name, dir_fd=target)
            os.chown(name, status.st_uid, status.st_gid, dir_fd=target, follow_symlinks=False)
        elif stat.S_ISREG(status.st_mode):
            _copy_file(name, source, target)
    _copy_metadata(source, target)


def _copy_file(name: str, source: int, target: int) -> None:
    with (
        opened(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC, source) as old,
        opened(name, _NEW_FILE, target) as new,
    ):
        while os.sendfile(new, old, None, CHUNK_BYTES):
            pass
        _copy_metadata(old, new)


def _copy_metadata(source: int, target: int) -> None:
    status = os.fstat(source)
    with suppress(PermissionError):  # a network file system may map root to nobody
        os.fchown(target, status.st_uid, status.st_gid)
        os.fchmod(target, stat.S_IMODE(status.st_mode))  # after the owner, whose change clears set-user-ID
        os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns))

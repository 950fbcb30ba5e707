"""Open and create paths beneath a directory without escaping it, even while other processes modify it.

The kernel resolves the path (`openat2` with RESOLVE_BENEATH) and follows a symlink only while it stays inside. Symlinks
that lead outside, absolute symlinks, `..` above the root and the magic links of /proc are rejected without a race. The
result is a file descriptor, so the checked path is the one that is used. Requires Linux 5.6. The kubelet achieves the
same by walking the path with O_NOFOLLOW.
"""

import ctypes
import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.files import descriptor_of
from windlass.libc import libc

RESOLVE_NO_MAGICLINKS = 0x02
RESOLVE_BENEATH = 0x08
SYS_OPENAT2 = 437
"""The same number on every architecture."""
RACES = 128
"""The number of attempts when the kernel reports that a directory moved during the lookup."""


class _OpenHow(ctypes.Structure):
    _fields_ = (("flags", ctypes.c_uint64), ("mode", ctypes.c_uint64), ("resolve", ctypes.c_uint64))


class OutsideError(OSError):
    """A path escapes its root directory."""


def open_beneath(root: int, path: str, flags: int, mode: int = 0) -> int:
    """Open a relative path beneath a directory's descriptor. Raises OutsideError, or OSError as `os.open` does."""
    how = _OpenHow(flags | os.O_CLOEXEC, mode, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS)
    name = os.fsencode(path or ".")
    if b"\0" in name:
        raise OSError(errno.EINVAL, f"{path!r}: a path must not contain NUL")
    number = 0
    for _ in range(RACES):
        descriptor = libc.syscall(SYS_OPENAT2, root, name, ctypes.byref(how), ctypes.sizeof(how))
        if descriptor >= 0:
            return int(descriptor)
        number = ctypes.get_errno()
        if number not in (errno.EAGAIN, errno.EINTR):
            break
    if number in (errno.EXDEV, errno.ELOOP, errno.EAGAIN):
        raise OutsideError(number, f"{path!r} resolves outside its volume")
    if number == errno.ENOSYS:
        raise OSError(number, "paths inside volumes need Linux 5.6 or newer")
    raise OSError(number, f"{path!r}: {os.strerror(number)}")


@contextmanager
def opened(root: str, path: str = "") -> Iterator[int]:
    """Open a path beneath the trusted directory `root` as an O_PATH descriptor, for the duration of the context."""
    with descriptor_of(root, os.O_PATH | os.O_CLOEXEC) as top:
        descriptor = open_beneath(top, path, os.O_PATH) if path else os.dup(top)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def make_directories(root: str, path: str) -> None:
    """Create the missing directories of a relative path, with the mode of `root`. Set-group-ID determines their group.

    Raises OutsideError if a component or symlink escapes `root`, and OSError if a component is not a directory.
    """
    with descriptor_of(root, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC) as top:
        mode = stat.S_IMODE(os.fstat(top).st_mode)
        done = ""
        for part in [part for part in path.split("/") if part not in ("", ".")]:
            if part == "..":
                raise OutsideError(errno.EXDEV, f"{path!r} must not contain '..'")
            _make_one(top, done, part, mode)
            done = f"{done}/{part}" if done else part


def _make_one(top: int, parent: str, name: str, mode: int) -> None:
    """Create a directory if it is missing, and set its mode through its descriptor."""
    whole = f"{parent}/{name}" if parent else name
    try:
        os.close(open_beneath(top, whole, os.O_PATH | os.O_DIRECTORY))
    except FileNotFoundError:
        above = open_beneath(top, parent, os.O_PATH | os.O_DIRECTORY)
        try:
            os.mkdir(name, mode, dir_fd=above)
            made = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=above)
        except FileExistsError:
            # Another process created it, or it is a dangling symlink. The next step detects which.
            os.close(open_beneath(top, whole, os.O_PATH | os.O_DIRECTORY))
            return
        finally:
            os.close(above)
        try:
            os.fchmod(made, mode | stat.S_IMODE(os.fstat(made).st_mode) & stat.S_ISGID)
        finally:
            os.close(made)

"""The system calls that the standard library lacks. They raise OSError."""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager

# These calls have the same numbers on all architectures. They need Linux 5.2.
OPEN_TREE = 428
MOVE_MOUNT = 429
OPEN_TREE_CLONE = 1
MOVE_MOUNT_F_EMPTY_PATH = 4
AT_FDCWD = -100
CLONE_NEWNS = 0x20000
MS_RDONLY = 1
MS_NOSUID = 2
MS_NODEV = 4
MS_REMOUNT = 32
MS_BIND = 1 << 12
MS_REC = 1 << 14
MS_PRIVATE = 1 << 18
MNT_FORCE = 1
MNT_DETACH = 2
UMOUNT_NOFOLLOW = 8
PR_SET_PDEATHSIG = 1
SIGKILL = 9
_libc = ctypes.CDLL(None, use_errno=True)


def _checked(result: int, what: str) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{what}: {os.strerror(number)}")
    return result


def die_with_parent() -> None:
    """Have this process killed when its parent exits, so that nothing is mounted after a cleanup."""
    _libc.prctl(PR_SET_PDEATHSIG, SIGKILL)


def mount(source: str, target: str, flags: int) -> None:
    """Bind a mount, or change one."""
    _checked(_libc.mount(os.fsencode(source), os.fsencode(target), None, ctypes.c_ulong(flags), None), "mount")


def detach(target: str, *, force: bool = False) -> None:
    """Remove a mount, even if it is in use. `force` also fails the requests that wait for its server."""
    flags = MNT_DETACH | UMOUNT_NOFOLLOW | (MNT_FORCE if force else 0)
    _checked(_libc.umount2(os.fsencode(target), flags), f"unmount {target}")


def abort_requests(target: str) -> None:
    """Fail the waiting requests of a mount that is in use. The unmount itself fails."""
    _libc.umount2(os.fsencode(target), MNT_FORCE | UMOUNT_NOFOLLOW)


def clone_mount(path: str) -> int:
    """Return a descriptor of a bind mount that is attached nowhere."""
    return _checked(_libc.syscall(OPEN_TREE, AT_FDCWD, os.fsencode(path), OPEN_TREE_CLONE | os.O_CLOEXEC), "open_tree")


def attach(clone: int, target: str) -> None:
    """Mount the result of `clone_mount`."""
    _checked(_libc.syscall(MOVE_MOUNT, clone, b"", AT_FDCWD, os.fsencode(target), MOVE_MOUNT_F_EMPTY_PATH), "mount")


@contextmanager
def mount_namespace(other: int | None = None) -> Iterator[None]:
    """Run a block in another mount namespace, by default a new and private one."""
    root = os.open("/", os.O_PATH)
    with open("/proc/self/ns/mnt", "rb") as own:
        if other is None:
            _checked(_libc.unshare(CLONE_NEWNS), "unshare")
            mount("none", "/", MS_REC | MS_PRIVATE)
        else:
            _checked(_libc.setns(other, CLONE_NEWNS), "setns")
        try:
            yield
        finally:
            _checked(_libc.setns(own.fileno(), CLONE_NEWNS), "setns")
            os.fchdir(root)  # `setns` has reset the root directory
            os.chroot(".")
            os.close(root)

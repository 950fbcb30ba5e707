"""The few system calls that Python, or some of its builds, lack. Standard library only: the shim imports this."""

import ctypes
import os
import re
import select
import struct
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

CLONE_NEWNS = 0x00020000
CLONE_NEWCGROUP = 0x02000000
CLONE_NEWUTS = 0x04000000
CLONE_NEWIPC = 0x08000000
CLONE_NEWUSER = 0x10000000
CLONE_NEWPID = 0x20000000
CLONE_NEWNET = 0x40000000
MS_RDONLY = 1
MS_NOSUID = 2
MS_NODEV = 4
MS_NOEXEC = 8
MS_REMOUNT = 32
MS_BIND = 4096
MS_REC = 16384
MS_PRIVATE = 1 << 18
MS_SLAVE = 1 << 19
MS_SHARED = 1 << 20
MNT_DETACH = 2
PR_SET_PDEATHSIG = 1
PR_SET_KEEPCAPS = 8
PR_CAPBSET_READ = 23
PR_CAPBSET_DROP = 24
PR_SET_NO_NEW_PRIVS = 38
PR_SET_DUMPABLE = 4
PR_SET_CHILD_SUBREAPER = 36
_AT_FDCWD = -100
_AT_EMPTY_PATH = 0x1000
_AT_RECURSIVE = 0x8000
_OPEN_TREE_CLONE = 1
_RESOLVE_IN_ROOT = 0x10
_MFD_CLOEXEC = 1
_MOVE_FROM_FD = 0x4
_MOVE_TO_FD = 0x40
_MOUNT_ATTR_RDONLY = 1
_MOUNT_ATTR_IDMAP = 0x100000
_MOUNT_RESTRICTIONS = {"nosuid": 2, "nodev": 4, "noexec": 8}
_SECCOMP_SET_MODE_FILTER = 1
_KEYCTL_JOIN_SESSION_KEYRING = 1
_OWN_CAPABILITIES = struct.pack("=II", 0x20080522, 0)
"""The header for capget and capset: _LINUX_CAPABILITY_VERSION_3, and pid 0 for the caller."""
_NUMBERS = {
    "x86_64": {
        "pivot_root": 155,
        "seccomp": 317,
        "capget": 125,
        "capset": 126,
        "bpf": 321,
        "keyctl": 250,
        "sigaction": 13,
    },
    "aarch64": {
        "pivot_root": 41,
        "seccomp": 277,
        "capget": 90,
        "capset": 91,
        "bpf": 280,
        "keyctl": 219,
        "sigaction": 134,
    },
}
_EVERYWHERE = {
    "pidfd_send_signal": 424,
    "open_tree": 428,
    "move_mount": 429,
    "pidfd_open": 434,
    "openat2": 437,
    "mount_setattr": 442,
}
_MACHINE = os.uname().machine
_libc = ctypes.CDLL(None, use_errno=True)
_libc.syscall.restype = ctypes.c_long


def _check(result: int, what: str) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{what}: {os.strerror(number)}")
    return int(result)


def _call(name: str, *arguments: object, what: str = "") -> int:
    number = _EVERYWHERE.get(name) or _NUMBERS[_MACHINE][name]
    return _check(_libc.syscall(ctypes.c_long(number), *arguments), what or name)


@contextmanager
def describing(failure: str) -> Iterator[None]:
    """Raise an OSError again in the user's terms: `failure`, then the cause."""
    try:
        yield
    except OSError as error:
        cause = os.strerror(error.errno).lower() if error.errno else str(error)
        raise OSError(error.errno, f"{failure}: {cause}") from error


@contextmanager
def closing(descriptor: int) -> Iterator[int]:
    """Close a descriptor after the block."""
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def opened(name: str | os.PathLike[str], flags: int, directory: int | None = None) -> AbstractContextManager[int]:
    """Open a file in a directory for a block. A new file is private."""
    return closing(os.open(name, flags, 0o600, dir_fd=directory))


def kernel_version() -> tuple[int, ...]:
    """Return the kernel's major and minor version."""
    return tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))


def pidfd_open(pid: int) -> int:
    """Return a descriptor of a process. Raises ProcessLookupError and OSError."""
    return _call("pidfd_open", pid, 0)


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Signal a process. Raises ProcessLookupError and OSError."""
    _call("pidfd_send_signal", pidfd, number, None, 0)


def exits_within(pid: int, seconds: float) -> bool:
    """Wait for a process to exit, and return whether it has. It is not reaped."""
    with closing(pidfd_open(pid)) as process:
        return bool(select.select([process], [], [], seconds)[0])


def memfd_create(name: str) -> int:
    """Return a descriptor of a new file in memory. Raises OSError."""
    return _check(_libc.memfd_create(name.encode(), _MFD_CLOEXEC), "memfd_create")


def unshare(flags: int) -> None:
    """Leave the given namespaces for new ones. Raises OSError."""
    _check(_libc.unshare(flags), "unshare")


def setns(path: str) -> None:
    """Enter the namespace that a path names. Raises OSError."""
    with opened(path, os.O_RDONLY) as descriptor:
        _check(_libc.setns(descriptor, 0), f"setns {path}")


def enter(pidfd: int, flags: int) -> None:
    """Enter several namespaces of the process behind a pidfd, or the one of a namespace's descriptor.

    Raises OSError.
    """
    _check(_libc.setns(pidfd, flags), "setns")


def mount(source: str, target: str, kind: str = "", flags: int = 0, data: str = "") -> None:
    """Mount. Raises OSError naming the target."""
    result = _libc.mount(
        source.encode(), target.encode(), kind.encode() or None, ctypes.c_ulong(flags), data.encode() or None
    )
    _check(result, f"mount {target}")


def unmount(target: str) -> None:
    """Unmount lazily. Raises OSError."""
    _check(_libc.umount2(target.encode(), MNT_DETACH), f"umount {target}")


def clone_mount(path: str, *, recursive: bool = True) -> int:
    """Return a descriptor of a detached clone of the mount at a path."""
    flags = _OPEN_TREE_CLONE | (_AT_RECURSIVE if recursive else 0) | os.O_CLOEXEC
    return _call("open_tree", _AT_FDCWD, os.fsencode(path), ctypes.c_uint(flags), what=path)


def attach_mount(mounted: int, target: int, what: str) -> None:
    """Attach a cloned mount to the file or directory of a descriptor. Raises OSError."""
    _call("move_mount", mounted, b"", target, b"", ctypes.c_uint(_MOVE_FROM_FD | _MOVE_TO_FD), what=f"mount {what}")


def set_mount(mounted: int, *, readonly: bool = False, recursive: bool = False, propagation: int = 0) -> None:
    """Make a cloned mount read-only, with its submounts if `recursive`, or set the propagation of its whole tree."""
    if readonly:
        attributes = struct.pack("=QQQQ", _MOUNT_ATTR_RDONLY, 0, 0, 0)
        flags = _AT_EMPTY_PATH | (_AT_RECURSIVE if recursive else 0)
        _call("mount_setattr", mounted, b"", flags, attributes, ctypes.c_size_t(32))
    if propagation:
        attributes = struct.pack("=QQQQ", 0, 0, propagation, 0)
        _call("mount_setattr", mounted, b"", _AT_EMPTY_PATH | _AT_RECURSIVE, attributes, ctypes.c_size_t(32))


def restrict_mount(mounted: int, option: str) -> None:
    """Set `nosuid`, `nodev` or `noexec` on a cloned mount. Raises OSError."""
    attributes = struct.pack("=QQQQ", _MOUNT_RESTRICTIONS[option], 0, 0, 0)
    _call("mount_setattr", mounted, b"", _AT_EMPTY_PATH, attributes, ctypes.c_size_t(32))


def map_mount(mounted: int, namespace: int) -> None:
    """Give a cloned mount, but not its submounts, the ID mapping of a user namespace. Raises OSError."""
    attributes = struct.pack("=QQQQ", _MOUNT_ATTR_IDMAP, 0, 0, namespace)
    _call("mount_setattr", mounted, b"", _AT_EMPTY_PATH, attributes, ctypes.c_size_t(32))


def set_file_system_ids(number: int) -> None:
    """Access and create files with this user and group ID."""
    _libc.setfsgid(number)
    _libc.setfsuid(number)


def open_in_root(root: int, path: str) -> int:
    """Open a path (O_PATH) as if `root` were the root: no symlink and no `..` leads out. Raises OSError."""
    how = struct.pack("=QQQ", os.O_PATH | os.O_CLOEXEC, 0, _RESOLVE_IN_ROOT)
    while True:
        try:
            return _call("openat2", root, os.fsencode(path), how, ctypes.c_size_t(len(how)), what=path)
        except BlockingIOError:
            continue  # EAGAIN: a rename or mount raced with the resolution of `..`


def pivot_root() -> None:
    """Make the current directory the root, and detach the old root. Raises OSError."""
    # This stacks the old root on the new one, so it needs no directory of its own (pivot_root(2)).
    _call("pivot_root", b".", b".")
    _check(_libc.umount2(b".", MNT_DETACH), "umount old root")
    os.chdir("/")


def prctl(option: int, value: int) -> int:
    """Call prctl and return its result, -1 for an error."""
    return int(_libc.prctl(option, ctypes.c_ulong(value), 0, 0, 0))


def no_new_privileges() -> None:
    """Make later execs ignore set-uid bits and file capabilities. Raises OSError."""
    _check(prctl(PR_SET_NO_NEW_PRIVS, 1), "no_new_privs")


def permitted_capabilities() -> int:
    """Return the capabilities that this process holds, as bits. Not from /proc, which a pod can mount over."""
    sets = (ctypes.c_uint32 * 6)()
    _call("capget", _OWN_CAPABILITIES, sets)
    return int(sets[1] | sets[4] << 32)


def drop_from_bounding_set(capability: int) -> None:
    """Drop a capability from the bounding set, unless it is absent or unknown to the kernel. Raises OSError."""
    if prctl(PR_CAPBSET_READ, capability) > 0:
        _check(prctl(PR_CAPBSET_DROP, capability), f"drop capability {capability}")


def set_capabilities(permitted: int, effective: int) -> None:
    """Set the permitted and effective capabilities, and clear the inheritable ones. Raises OSError."""
    low = permitted & 0xFFFFFFFF
    high = permitted >> 32
    _call("capset", _OWN_CAPABILITIES, struct.pack("=6I", effective & 0xFFFFFFFF, low, 0, effective >> 32, high, 0))


def seccomp_filter(program: bytes) -> None:
    """Load a BPF program as this process's system call filter. Raises OSError."""
    buffer = ctypes.create_string_buffer(program, len(program))
    described = struct.pack("=H6xQ", len(program) // 8, ctypes.addressof(buffer))
    _call("seccomp", _SECCOMP_SET_MODE_FILTER, 0, described)


def default_signal_action(number: int) -> None:
    """Give a signal its default action, even one that the C library reserves. Raises OSError."""
    _call("sigaction", number, bytes(32), None, ctypes.c_size_t(8))


def new_session_keyring() -> None:
    """Leave the inherited session keyring, and the keys in it, for an empty one. Raises OSError."""
    _call("keyctl", _KEYCTL_JOIN_SESSION_KEYRING, None)


def bpf(command: int, attributes: bytes) -> int:
    """Call bpf and return its result, a descriptor for a load. Raises OSError."""
    return _call("bpf", command, attributes, len(attributes))

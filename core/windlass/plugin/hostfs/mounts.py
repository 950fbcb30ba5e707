"""Create, find and remove mounts. The functions block briefly. Unmounting never follows a symlink."""

import ctypes
import os
import sys
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.libc import checked, libc
from windlass.mount_scan import is_free_of_mounts
from windlass.plugin.hostfs.privileges import Ability, can

MS_RDONLY = 1
MS_NOSUID = 2
MS_NODEV = 4
MS_NOEXEC = 8
MS_REMOUNT = 32
MS_BIND = 4096
UMOUNT_NOFOLLOW = 8


@dataclass(frozen=True, slots=True)
class MountPoint:
    """A line of `/proc/self/mountinfo`."""

    path: str
    kind: str
    source: str
    root: str = "/"
    """The directory of the file system that a bind mount shows."""


def can_mount() -> bool:
    """Return whether this process is permitted to mount."""
    return can(Ability.MOUNT)


def mount(source: str, target: str, kind: str = "", flags: int = 0, data: str = "") -> None:
    """Mount a file system. Raises OSError that names the target."""
    result = libc.mount(
        os.fsencode(source), os.fsencode(target), kind.encode() or None, ctypes.c_ulong(flags), data.encode() or None
    )
    checked(result, f"mount {target}")


def bind(source: str, target: str) -> None:
    """Bind-mount `source` at `target`, without the mounts below it."""
    mount(source, target, flags=MS_BIND)


def mount_tmpfs(target: str, *, size_bytes: int = 0, mode: int = 0o755, group: int | None = None) -> None:
    """Mount a tmpfs. Size 0 means the kernel's default, which is half of the memory. `group` owns its root."""
    size = f",size={size_bytes}" if size_bytes else ""
    owner = "" if group is None else f",gid={group}"
    mount("tmpfs", target, "tmpfs", MS_NOSUID | MS_NODEV, f"mode={mode:o}{size}{owner}")


def unmount(target: str) -> None:
    """Remove the topmost mount at a path. Raises OSError, with EBUSY if it is in use."""
    checked(libc.umount2(os.fsencode(target), UMOUNT_NOFOLLOW), f"unmount {target}")


def mount_points(text: str | None = None, *, containing: str = "") -> list[MountPoint]:
    """Return this process's mounts in order of creation, limited to the mountinfo lines that have `containing`.

    The filter saves parsing: a node has a line for every volume of every pod. `text` is not a filter: it is parsed
    in place of /proc/self/mountinfo.
    """
    whole = Path("/proc/self/mountinfo").read_text("utf-8", "surrogateescape") if text is None else text
    if containing and containing not in whole:
        return []
    found = []
    for line in whole.splitlines():
        if containing not in line:
            continue
        before, _, after = line.partition(" - ")
        kind, source = after.split(" ")[:2]
        root, path = map(_unescaped, before.split(" ")[3:5])
        found.append(MountPoint(path, kind, _unescaped(source), root))
    return found


def _real_path(path: str) -> str:
    """Resolve symlinks without a `stat` of the path itself, which blocks at the mount of a file server that is down."""
    found = Path(path)
    if found.name == ".." or _is_link(path):
        return os.path.realpath(path)
    return str(Path(os.path.realpath(found.parent), found.name))


def _is_link(path: str) -> bool:
    """Return whether a path is a symlink.

    Unlike `Path.is_symlink`, it sends no request to a file server mounted there.
    """
    try:
        Path(path).readlink()
    except OSError:
        return False
    return True


def mounts_at_or_below(path: str) -> list[MountPoint]:
    """Return the mounts at and below a path, newest first, which is the order for unmounting."""
    real = _real_path(path)
    if is_free_of_mounts(real):
        return []
    below = real.rstrip("/") + "/"
    try:
        points = mount_points(containing=_escaped(real))
    except FileNotFoundError:  # macOS has no such table, but no bind mounts either: each mount has its own device
        points = [MountPoint(directory, "", "") for directory, _, _ in os.walk(real) if os.path.ismount(directory)]
    return [m for m in reversed(points) if m.path == real or m.path.startswith(below)]


def mounted_kind(path: str) -> str:
    """Return the type of the file system that is mounted exactly at a path, '' when none is."""
    real = _real_path(path)
    points = mount_points(containing=_escaped(real))
    return next((m.kind for m in reversed(points) if m.path == real), "")


def is_shared(path: str) -> bool:
    """Return whether the mount that contains a path is shared, so that mounts below it propagate to its copies."""
    real = Path(os.path.realpath(path))
    is_in_peer_group = False
    longest = 0
    for line in Path("/proc/self/mountinfo").read_text("utf-8", "surrogateescape").splitlines():
        fields = line.partition(" - ")[0].split(" ")
        point = _unescaped(fields[4])
        if len(point) >= longest and real.is_relative_to(point):
            is_in_peer_group = any(tag.startswith("shared:") for tag in fields[6:])
            longest = len(point)
    return is_in_peer_group


def unmount_all(path: str) -> None:
    """Unmount everything at and below a path, if there is anything. Raises OSError if a mount is busy."""
    if sys.platform == "linux":
        with suppress(OSError):  # most often the path is the only mount, and the table then need not be read
            unmount(path)
    for point in mounts_at_or_below(path):
        unmount(point.path)


_ESCAPES = (("\\", "\\134"), (" ", "\\040"), ("\t", "\\011"), ("\n", "\\012"))


def _escaped(text: str) -> str:
    for char, code in _ESCAPES:
        text = text.replace(char, code)
    return text


def _unescaped(text: str) -> str:
    """Undo the kernel's octal escapes of blanks and backslashes."""
    if "\\" not in text:
        return text
    for char, code in reversed(_ESCAPES):
        text = text.replace(code, char)
    return text

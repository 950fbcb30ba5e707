"""Change the ownership of, measure and remove directory trees that containers write, without following symlinks."""

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from windlass.files import descriptor_of
from windlass.mount_scan import is_free_of_mounts
from windlass.plugin.hostfs import mounts
from windlass.procfs import has_procfs

READ_WRITE = 0o660
READ_ONLY = 0o440
ENTER = 0o110
BLOCK = 512
DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC
OUT_OF_REACH = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EACCES)


@dataclass(frozen=True, slots=True)
class TreeUsage:
    """The disk usage of a tree on its own file system."""

    bytes: int
    inodes: int


@dataclass(frozen=True, slots=True)
class _Level:
    """A directory on the current path, and its entries that are not visited yet."""

    name: str
    found: os.stat_result
    left: list[str]


def walk(path: str, *, one_device: bool = False) -> Iterator[tuple[int, str, os.stat_result]]:
    """Yield (parent descriptor, name, stat result) for every entry below a directory, children before their parent.

    A container controls the depth of its tree. Unlike `os.fwalk` and `shutil.rmtree`, this therefore uses neither a
    stack frame nor a descriptor per level. Entries that are deleted, moved or unreadable are skipped. Raises OSError.
    """
    with descriptor_of(path, DIRECTORY) as here:
        levels = [_Level(os.path.realpath(path), os.fstat(here), os.listdir(here))]  # noqa: PTH208 - a descriptor
        while levels:
            if not levels[-1].left:
                done = levels.pop()
                if levels and _climb(here, levels):
                    yield here, done.name, done.found
                continue
            name = levels[-1].left.pop()
            with _if_in_reach():
                found = os.stat(name, dir_fd=here, follow_symlinks=False)
                if one_device and found.st_dev != levels[0].found.st_dev:
                    continue
                if stat.S_ISDIR(found.st_mode) and _step(here, name, found):
                    levels.append(_Level(name, found, []))
                    levels[-1].left.extend(os.listdir(here))  # noqa: PTH208 - a descriptor
                else:
                    yield here, name, found


@contextmanager
def _if_in_reach() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in OUT_OF_REACH:
            raise


def _step(here: int, name: str, expected: os.stat_result) -> bool:
    """Move a descriptor to a directory if that is the expected one, and return whether it is."""
    with _if_in_reach(), descriptor_of(name, DIRECTORY | os.O_NOFOLLOW, dir_fd=here) as there:
        if os.path.samestat(os.fstat(there), expected):
            os.dup2(there, here, inheritable=False)
            return True
    return False


def _climb(here: int, levels: list[_Level]) -> bool:
    """Move a descriptor up to the last level. If that directory was moved, restart from the top and return False."""
    if _step(here, "..", levels[-1].found):
        return True
    for depth, level in enumerate(levels):
        if not _step(here, level.name, level.found):
            del levels[depth:]
            break
    return False


def give_to_group(path: str, gid: int, *, readonly: bool = False, only_on_mismatch: bool = False) -> None:
    """Apply `fsGroup` to a tree: make files group-readable (and writable), and directories set-group-ID.

    `only_on_mismatch` is `fsGroupChangePolicy: OnRootMismatch`: do nothing if the root is already correct.
    """
    if only_on_mismatch and not _mismatch(path, gid, readonly=readonly):
        return
    if not has_procfs():
        _give_by_name(path, gid, readonly=readonly)
        return
    for parent, name in _entries(path):
        with descriptor_of(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=parent) as descriptor:
            _give_one(descriptor, gid, readonly=readonly)


def _mismatch(path: str, gid: int, *, readonly: bool) -> bool:
    found = Path(path).stat()
    wanted = _mask(found.st_mode, readonly=readonly)
    return found.st_gid != gid or stat.S_IMODE(found.st_mode) & wanted != wanted


def _mask(mode: int, *, readonly: bool) -> int:
    mask = READ_ONLY if readonly else READ_WRITE
    return mask | ENTER | stat.S_ISGID if stat.S_ISDIR(mode) else mask


def _give_one(descriptor: int, gid: int, *, readonly: bool) -> None:
    found = os.fstat(descriptor)
    # Use /proc: an O_PATH descriptor refers to the inode, even if it has been renamed.
    through = f"/proc/self/fd/{descriptor}"
    if found.st_gid != gid:
        os.chown(through, -1, gid)  # of a symlink, this changes the link and not its target
    if not stat.S_ISLNK(found.st_mode):
        Path(through).chmod(stat.S_IMODE(found.st_mode) | _mask(found.st_mode, readonly=readonly))


def _give_by_name(path: str, gid: int, *, readonly: bool) -> None:
    """Apply `fsGroup` on a machine without /proc. No container runs there that could swap a file for a symlink."""

    def give(parent: int | None, name: str, found: os.stat_result) -> None:
        if found.st_gid != gid:
            os.chown(name, -1, gid, dir_fd=parent, follow_symlinks=False)
        if not stat.S_ISLNK(found.st_mode):
            os.chmod(name, stat.S_IMODE(found.st_mode) | _mask(found.st_mode, readonly=readonly), dir_fd=parent)

    for entry in walk(path):
        give(*entry)
    give(None, os.path.realpath(path), Path(path).stat())


def _entries(path: str) -> Iterator[tuple[int, str]]:
    """Yield (descriptor of the parent, name) of everything in a tree, the top last."""
    for parent, name, _ in walk(path):
        yield parent, name
    with descriptor_of(path, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC) as top:
        yield top, "."


def measure(path: str) -> TreeUsage:
    """Return a tree's disk usage. Other file systems mounted in it are excluded, and hard links count once."""
    seen: set[int] = set()
    top = Path(path).lstat()
    used = top.st_blocks * BLOCK
    for _, _, found in walk(path, one_device=True) if stat.S_ISDIR(top.st_mode) else ():
        if found.st_ino not in seen:
            seen.add(found.st_ino)
            used += found.st_blocks * BLOCK
    return TreeUsage(used, len(seen) + 1)


def remove(path: str) -> None:
    """Unmount everything at and below a path, then remove the tree if it exists. Raises OSError."""
    if not os.path.lexists(path):
        return
    if not has_procfs():
        remove_unless_mounted(Path(path))
        return
    if not is_free_of_mounts(path):
        mounts.unmount_all(path)
        if mounts.mounts_at_or_below(path):
            raise OSError(f"{path}: something is still mounted there, so it is not removed")
    found = Path(path)
    if found.is_dir() and not found.is_symlink():
        for parent, name, entry in walk(path):
            (os.rmdir if stat.S_ISDIR(entry.st_mode) else os.unlink)(name, dir_fd=parent)
        found.rmdir()
    else:
        found.unlink()


def remove_unless_mounted(path: Path) -> None:
    """Remove a tree without a table of mounts, and so even while one is added. Raises OSError.

    `rmdir` fails with EBUSY at a mount point, before anything in it is deleted.
    """
    try:
        path.rmdir()
    except NotADirectoryError:
        path.unlink()
    except OSError as error:
        if error.errno != errno.ENOTEMPTY:
            raise
        for entry in path.iterdir():
            remove_unless_mounted(entry)
        path.rmdir()

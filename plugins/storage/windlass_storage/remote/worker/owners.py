"""Walks and changes a volume's files without following symlinks, also where root has no privileges.

A server with `root_squash` treats root as nobody, but trusts every other user ID. What root is denied is therefore
repeated as the file's owner. That changes the identity of the whole process, so only the worker may use this module.
"""

import errno
import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

HANDLE = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
BLOCK_BYTES = 512
NOBODY = 65534


@contextmanager
def acting_as(user: int, group: int) -> Iterator[None]:
    """Change the effective IDs for a block."""
    own_user = os.geteuid()
    own_group = os.getegid()
    os.setegid(group)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(own_user)
        os.setegid(own_group)


def path_of(handle: int) -> str:
    """Return a path to an open file, which no rename can redirect."""
    return f"/proc/self/fd/{handle}"


def _permitted[T](action: Callable[[], T], handle: int) -> T:
    try:
        return action()
    except PermissionError:
        found = os.fstat(handle)
        with acting_as(found.st_uid, found.st_gid):
            return action()


def _names(directory: int) -> list[str]:
    return _permitted(lambda: os.listdir(path_of(directory)), directory)


def _walk(top: int, names: Callable[[int], list[str]] = _names) -> Iterator[tuple[int, str, int, os.stat_result]]:
    """Yield the parent's handle, and the name, handle and status of all that is below a directory, children first."""
    levels = [(top, "", names(top))]
    while levels:
        directory, own_name, left = levels[-1]
        try:
            if not left:
                levels.pop()
                if levels:
                    yield levels[-1][0], own_name, directory, os.fstat(directory)
                    os.close(directory)
                continue
            name = left.pop()
            handle = _permitted(partial(os.open, name, HANDLE, dir_fd=directory), directory)
            found = os.fstat(handle)
            if stat.S_ISDIR(found.st_mode):
                levels.append((handle, name, names(handle)))
            else:
                yield directory, name, handle, found
                os.close(handle)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ESTALE):  # a pod has deleted it meanwhile
                raise


def empty(top: int) -> None:
    """Remove the content of a directory."""

    def unlocked_names(directory: int) -> list[str]:
        if os.fstat(directory).st_mode & stat.S_IRWXU != stat.S_IRWXU:
            _permitted(lambda: os.chmod(path_of(directory), stat.S_IRWXU), directory)
        return _names(directory)

    for parent, name, handle, found in _walk(top, unlocked_names):
        os.dup2(parent, handle)  # drop the reference, or NFS would only rename the file to .nfsXXXX
        remove = os.rmdir if stat.S_ISDIR(found.st_mode) else os.unlink
        _permitted(partial(remove, name, dir_fd=parent), parent)


def measure(top: int) -> tuple[int, int]:
    """Return the bytes and inodes that a tree uses. Hard links count once."""
    linked: set[int] = set()
    used = 0
    inodes = 1
    for *_, found in _walk(top):
        if found.st_ino in linked:
            continue
        if found.st_nlink > 1:
            linked.add(found.st_ino)
        used += found.st_blocks * BLOCK_BYTES
        inodes += 1
    return used, inodes


def identities(top: int) -> set[tuple[int, int]]:
    """Return the users and groups of what is below a directory."""
    return {(found.st_uid, found.st_gid) for *_, found in _walk(top)}


def give_to_group(top: int, group: int, *, only_on_mismatch: bool) -> None:
    """Apply `fsGroup`. The top changes last, because it shows that the rest has."""
    if only_on_mismatch and _is_given(os.fstat(top), group):
        return
    for _, _, handle, found in _walk(top):
        if not stat.S_ISLNK(found.st_mode):
            with suppress(FileNotFoundError):
                _give(handle, found, group)
    _give(top, os.fstat(top), group)


def _group_mode(found: os.stat_result) -> int:
    return stat.S_IMODE(found.st_mode) | (0o2770 if stat.S_ISDIR(found.st_mode) else 0o660)


def _is_given(found: os.stat_result, group: int) -> bool:
    return found.st_gid == group and stat.S_IMODE(found.st_mode) == _group_mode(found)


def _give(handle: int, found: os.stat_result, group: int) -> None:
    if _is_given(found, group):
        return
    for user in (os.geteuid(), found.st_uid):
        # An owner may give a file only to a group that it is a member of.
        with acting_as(user, group), suppress(PermissionError):
            os.chown(path_of(handle), -1, group)
            os.chmod(path_of(handle), _group_mode(found))
            return
    # With `all_squash` or SMB, no group can be set. None is needed if the server treats all users as the owner.
    needed = os.R_OK | os.W_OK if found.st_mode & stat.S_IWUSR else os.R_OK
    with acting_as(NOBODY, group):
        if not os.access(path_of(handle), needed, effective_ids=True):
            raise PermissionError(errno.EPERM, f"the share does not let fsGroup {group} have the volume's files")

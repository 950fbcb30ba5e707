"""The files of a share that the kernel has mounted. Paths are relative to the worker's directory, the share's root."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from windlass_storage.remote.worker import kernel, owners
from windlass_storage.remote.worker.layout import ShareError

PRIVATE = 0o711
"""Other users of the share cannot list the volumes, whose names are random."""
OPEN = 0o777


@contextmanager
def opened(path: str) -> Iterator[int]:
    """Yield a handle of a directory. A symlink in its path, which could lead to the node's files, is an error."""
    handle = os.open(".", owners.HANDLE)
    try:
        for part in filter(None, path.split("/")):
            child = os.open(part, owners.HANDLE | os.O_DIRECTORY, dir_fd=handle)
            os.close(handle)
            handle = child
        yield handle
    finally:
        os.close(handle)


@contextmanager
def _entry(path: str) -> Iterator[str]:
    """Yield a path to the same entry, whose parents cannot be replaced."""
    parent, _, name = path.rpartition("/")
    with opened(parent) as handle:
        yield f"{owners.path_of(handle)}/{name}"


def _open_file(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NOFOLLOW, 0o644)


def _make_parents(path: str) -> None:
    parent = path.rpartition("/")[0]
    if parent:
        _make_parents(parent)
        with _entry(parent) as entry, suppress(FileExistsError):
            os.mkdir(entry, PRIVATE)


class PosixFiles:
    """Implements `Files`."""

    def read(self, path: str) -> str:
        """Return a file's text, or ''."""
        try:
            with _entry(path) as entry, open(entry, encoding="utf-8", opener=_open_file) as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def write(self, path: str, text: str) -> None:
        """Replace a file atomically."""
        _make_parents(path)
        with _entry(path) as entry:
            unfinished = f"{entry}.{os.urandom(4).hex()}"
            try:
                with open(unfinished, "x", encoding="utf-8", opener=_open_file) as file:
                    file.write(text)
                    file.flush()
                    os.fsync(file)
                os.rename(unfinished, entry)
            except OSError:
                with suppress(OSError):
                    os.unlink(unfinished)
                raise

    def names(self, path: str) -> list[str]:
        """List a directory."""
        try:
            with opened(path) as handle:
                return os.listdir(owners.path_of(handle))
        except FileNotFoundError:
            return []

    def make_data(self, path: str) -> None:
        """Create a volume's directory."""
        with _entry(path) as entry, suppress(FileExistsError):
            os.mkdir(entry, OPEN)

    def copy(self, source: str, target: str) -> None:
        """Copy a directory with its owners, modes, links and holes."""
        try:
            _copy(source, target)
        except ShareError as error:
            if "Permission denied" not in str(error) and "not permitted" not in str(error):
                raise
            self.remove_tree(target)
            _copy_as_owner(source, target)

    def remove_file(self, path: str) -> None:
        """Remove a file."""
        with _entry(path) as entry:
            os.unlink(entry)

    def remove_tree(self, path: str) -> None:
        """Remove a directory and its content."""
        with suppress(FileNotFoundError), opened(path) as handle:
            owners.empty(handle)
        with suppress(FileNotFoundError), _entry(path) as entry:
            os.rmdir(entry)

    def free_bytes(self) -> int:
        """Return the free space."""
        found = os.statvfs(".")
        return found.f_bavail * found.f_frsize


def _copy(source: str, target: str, **identity: Any) -> None:
    parent, _, name = target.rpartition("/")
    with opened(source) as original, opened(parent) as directory:
        paths = [f"{owners.path_of(original)}/.", f"{owners.path_of(directory)}/{name}"]
        done = subprocess.run(  # noqa: S603 - no shell
            ["/bin/cp", "-a", "--reflink=auto", "--", *paths],
            check=False,
            capture_output=True,
            pass_fds=(original, directory),
            preexec_fn=kernel.die_with_parent,
            **identity,
        )
    if done.returncode:
        raise ShareError(f"the copy failed: {done.stderr.decode(errors='replace').strip()[:500]}", "Internal")


def _copy_as_owner(source: str, target: str) -> None:
    """Copy under `root_squash`, where only a user can create that user's files. The user also gets root's files."""
    with opened(source) as original, opened(target.rpartition("/")[0]) as directory:
        squashed = os.fstat(directory).st_uid
        found = owners.identities(original)
        users = {user for user, _ in found} - {squashed} or {squashed}
        if len(users) > 1:
            raise ShareError("a volume with the files of several users can be cloned only with no_root_squash")
        top_group = os.fstat(original).st_gid
        os.chmod(owners.path_of(directory), OPEN)
        try:
            _copy(source, target, user=users.pop(), group=top_group, extra_groups=list({group for _, group in found}))
        finally:
            os.chmod(owners.path_of(directory), PRIVATE)

"""Unpacks a run's output. A pod wrote the archive, so no name in it and no link on either side is trusted. Blocks.

Every path is opened one directory at a time, without following links. `tarfile`'s own filters resolve paths before
they use them.
"""

import errno
import os
import secrets
import shutil
import tarfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from windlass_run.workdir.local_files import Target, are_equal, set_aside

IN_THE_WAY = (errno.ELOOP, errno.ENOTDIR, errno.EISDIR, errno.ENOTEMPTY, errno.ENAMETOOLONG)


@dataclass(slots=True)
class Extraction:
    """Unpacks archives below `directory`.

    `sizes` has the files by path, and `skipped` the paths that were left out, with the reason. The run did not start
    with the local files, so one that differs is first moved below `aside`, and listed in `moved`.
    """

    directory: Path
    aside: Path | None = None
    moved: list[Path] = field(default_factory=list)
    sizes: dict[str, int] = field(default_factory=dict)
    skipped: list[str] = field(default_factory=list)

    def unpack(self, stream: IO[bytes], prefix: Sequence[str] = ()) -> None:
        """Unpack an archive into a subdirectory, replacing each file atomically. Raises OSError and TarError."""
        with tarfile.open(fileobj=stream, mode="r|") as archive:
            for member in archive:
                try:
                    self._add(archive, member, prefix)
                except ValueError as error:
                    self.skipped.append(f"{member.name}: {error}")
                except OSError as error:
                    if error.errno not in IN_THE_WAY:
                        raise
                    self.skipped.append(f"{member.name}: a local file, directory or link is in its way")

    def _add(self, archive: tarfile.TarFile, member: tarfile.TarInfo, prefix: Sequence[str]) -> None:
        own = _parts(member.name)
        if not own or own == ["lost+found"]:
            return
        parts = [*prefix, *own]
        if member.isdir():
            with self._opened(parts):
                return
        with self._opened(parts[:-1]) as parent:
            if member.isreg():
                self._replace(parent, parts, lambda new: _copy(archive, member, parent, new))
            elif member.issym():
                _parts(member.linkname)  # rejects a target that may be outside the directory
                self._replace(parent, parts, lambda new: os.symlink(member.linkname, new, dir_fd=parent))
            elif member.islnk():
                source = [*prefix, *_parts(member.linkname)]
                if "/".join(source) not in self.sizes:  # it would link to a local file that the run did not write
                    raise ValueError("it is not a regular file")
                with self._opened(source[:-1]) as other:
                    places = {"src_dir_fd": other, "dst_dir_fd": parent}
                    self._replace(parent, parts, lambda new: os.link(source[-1], new, follow_symlinks=False, **places))
            else:
                raise ValueError("it is not a regular file")
        self.sizes["/".join(parts)] = member.size

    def _replace(self, parent: int, parts: Sequence[str], create: Callable[[str], None]) -> None:
        new = f".windlass-{secrets.token_hex(8)}"
        old = self.directory.joinpath(*parts)
        try:
            create(new)
            if self.aside and old.is_file() and not are_equal(old, old.with_name(new)):
                self.moved.append(set_aside(old, Target(self.aside, ("replaced", *parts))))
            os.replace(new, parts[-1], src_dir_fd=parent, dst_dir_fd=parent)
        finally:
            with suppress(FileNotFoundError):
                os.unlink(new, dir_fd=parent)

    @contextmanager
    def _opened(self, parts: Sequence[str]) -> Iterator[int]:
        """Yield the descriptor of a subdirectory, which is created if it is missing."""
        self.directory.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(self.directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            for name in parts:
                with suppress(FileExistsError):
                    os.mkdir(name, dir_fd=descriptor)
                outer = descriptor
                descriptor = os.open(name, os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=descriptor)
                os.close(outer)
            yield descriptor
        finally:
            os.close(descriptor)


def _parts(name: str) -> list[str]:
    parts = [part for part in name.split("/") if part not in ("", ".")]
    if name.startswith("/") or ".." in parts:
        raise ValueError("it may lead outside the directory")
    return parts


def _copy(archive: tarfile.TarFile, member: tarfile.TarInfo, parent: int, name: str) -> None:
    mode = member.mode & 0o777 | 0o600
    source = archive.extractfile(member)
    assert source is not None
    with os.fdopen(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode, dir_fd=parent), "wb") as file:
        shutil.copyfileobj(source, file, 1 << 20)
    with suppress(OverflowError, ValueError):  # programs find their latest checkpoint by it
        os.utime(name, (member.mtime, member.mtime), dir_fd=parent, follow_symlinks=False)

"""Writes below a local directory without following a link in it. The calls block."""

import filecmp
import itertools
import os
import secrets
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple


class Target(NamedTuple):
    """A path below `top`, which the user has chosen and which may be a link."""

    top: Path
    parts: tuple[str, ...]

    @property
    def path(self) -> Path:
        """The whole path."""
        return self.top.joinpath(*self.parts)

    def parents(self) -> list[Path]:
        """Return the directories between `top` and the path, the outermost first."""
        return [self.top.joinpath(*self.parts[:depth]) for depth in range(1, len(self.parts))]

    def is_reachable(self) -> bool:
        """Return whether no file or link is where a parent belongs."""
        return all(is_directory(parent) or not os.path.lexists(parent) for parent in self.parents())


def is_directory(path: Path) -> bool:
    """Return whether a path is a directory, and no link to one."""
    return path.is_dir() and not path.is_symlink()


def are_equal(path: Path, other: Path) -> bool:
    """Return whether two files have the same content, or two links the same target."""
    with suppress(OSError):
        if path.is_symlink() or other.is_symlink():
            return path.readlink() == other.readlink()
        filecmp.clear_cache()
        return filecmp.cmp(path, other, shallow=False)
    return False


@contextmanager
def temporary_path(directory: Path) -> Iterator[Path]:
    """Yield an unused path. What is still there afterwards is removed."""
    directory.mkdir(parents=True, exist_ok=True)
    path = directory / f".windlass-{secrets.token_hex(8)}"
    try:
        yield path
    finally:
        path.unlink(missing_ok=True)


def set_aside(file: Path, wanted: Target) -> Path:
    """Move a file to a path, or else to a numbered one, and replace nothing. Return where it is."""
    if not os.path.lexists(wanted.top):
        wanted.top.mkdir(parents=True)
        (wanted.top / ".gitignore").write_text("*\n")  # or later runs would send it
    # The run knows its name, and may have delivered a link of that name.
    names = itertools.chain([wanted.top.name], (f"{wanted.top.name}.{number}" for number in itertools.count(2)))
    top = next(path for path in map(wanted.top.with_name, names) if is_directory(path) or not os.path.lexists(path))
    target = Target(top, wanted.parts)
    for number in itertools.count(2):
        if target.is_reachable() and (not os.path.lexists(target.path) or are_equal(file, target.path)):
            break
        target = Target(top, (f"copy-{number}", *wanted.parts))
    if os.path.lexists(target.path):
        file.unlink()
    else:
        target.path.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(file, target.path)
    return target.path

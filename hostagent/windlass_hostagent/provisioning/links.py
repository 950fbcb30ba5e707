"""Turns the directory of a provisioned volume into a link to a Docker volume's. The functions block and raise OSError.

The link is the only record, and it keeps the PersistentVolume's path valid. It is prepared under another name before
the directory is moved, so that `recover` can finish after a crash. No step deletes the only copy of a file.
"""

import errno
import os
import subprocess
from pathlib import Path

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import sync_directory

COPY_SECONDS = 24 * 3600


def target_of(directory: Path) -> Path | None:
    """Return where a volume's directory points, or None if it is no link to a Docker volume."""
    if directory.is_symlink() and directory.readlink().name == "_data":
        return directory.readlink()
    return None


def links_to(folder: Path, target: Path) -> list[Path]:
    """Return the volumes in a folder that point at a target."""
    return [path for path in folder.glob("pvc-*") if target_of(path) == target]


def has_files(directory: Path) -> bool:
    """Return whether a directory exists and is not empty."""
    return directory.is_dir() and any(directory.iterdir())


def point(directory: Path, target: Path) -> None:
    """Replace an empty directory or a link by a link to the target."""
    _prepare_link(directory, target)
    if not directory.is_symlink():
        directory.rmdir()
    _commit_link(directory)


def stage(directory: Path, target: Path) -> Path:
    """Return a directory with a volume's files that can be renamed to the target. On another mount, that is a copy."""
    staged = target.with_name(f".{directory.name}")
    trees.remove(str(staged))
    if _can_rename(directory, staged):
        return directory
    try:
        _run("cp", "-a", "--reflink=auto", "--sparse=always", "--", str(directory), str(staged))
        _run("sync", "--file-system", "--", str(staged))
    except OSError:
        trees.remove(str(staged))
        raise
    return staged


def move_in(directory: Path, staged: Path, target: Path) -> None:
    """Replace an empty or missing target by the result of `stage`, and leave a link."""
    _prepare_link(directory, target)
    rename(staged, target)
    if staged != directory:
        directory.rename(_copied(directory))
    recover(directory)


def rename(source: Path, target: Path) -> None:
    """Move a directory durably. It fails if the target has files."""
    source.rename(target)
    sync_directory(target.parent)


def recover(directory: Path) -> None:
    """Finish a step that was interrupted after the directory had left its place."""
    if _prepared(directory).is_symlink() and not os.path.lexists(directory):
        _commit_link(directory)
    if directory.is_symlink():
        trees.remove(str(_copied(directory)))


def _can_rename(directory: Path, staged: Path) -> bool:
    """Try it with a link, because two mounts of one file system have the same device number."""
    _prepare_link(directory, staged)
    try:
        _prepared(directory).rename(staged)
    except OSError as error:
        _prepared(directory).unlink()
        if error.errno != errno.EXDEV:
            raise
        return False
    staged.unlink()
    return True


def _prepare_link(directory: Path, target: Path) -> None:
    _prepared(directory).unlink(missing_ok=True)
    _prepared(directory).symlink_to(target)
    sync_directory(directory.parent)


def _commit_link(directory: Path) -> None:
    rename(_prepared(directory), directory)


def _prepared(directory: Path) -> Path:
    return directory.with_name(f".{directory.name}.link")


def _copied(directory: Path) -> Path:
    return directory.with_name(f".{directory.name}.copied")


def _run(*command: str) -> None:
    try:
        done = subprocess.run(command, capture_output=True, check=False, timeout=COPY_SECONDS)  # noqa: S603 - no shell
    except subprocess.TimeoutExpired as error:
        raise OSError(str(error)) from error
    if done.returncode:
        raise OSError(os.fsdecode(done.stderr).partition("\n")[0] or f"{command[0]} exited with {done.returncode}")

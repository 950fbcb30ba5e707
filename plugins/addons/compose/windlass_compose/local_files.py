"""Reads the files that a project's secrets, configs and bind mounts name. The API server has no such reader."""

import stat
from collections.abc import Iterator, Mapping
from pathlib import Path

from windlass_compose.translation.inputs import LocalFile, LocalTree

MAX_FILES = 1000


class LocalFiles:
    """The `LocalReader` of the machine on which the command runs. `environment` is that of the interpolation."""

    def __init__(self, directory: Path, environment: Mapping[str, str]) -> None:
        self.directory = str(directory)
        self._environment = environment

    def variable(self, name: str) -> str | None:
        """Return a variable's value, or None if it is not set."""
        return self._environment.get(name)

    def read(self, path: str, max_bytes: int) -> LocalTree | None:
        """Return a file, or the files below a directory. Return None if the path does not exist. Raises OSError."""
        root = Path(path)
        if not root.exists():
            return None
        is_directory = root.is_dir()
        files: list[LocalFile] = []
        size = 0
        for found in _files_below(root) if is_directory else [root]:
            status = found.stat()
            if not stat.S_ISREG(status.st_mode):
                raise OSError(f"{found} is not a regular file")
            with found.open("rb") as stream:
                content = stream.read(max_bytes - size + 1)
            size += len(content)
            if size > max_bytes or len(files) == MAX_FILES:
                return LocalTree(is_directory, is_too_large=True)
            name = found.relative_to(root).as_posix() if is_directory else ""
            files.append(LocalFile(name, content, is_executable=bool(status.st_mode & stat.S_IXUSR)))
        return LocalTree(is_directory, files)


def _files_below(directory: Path) -> Iterator[Path]:
    """Yield files in a stable order. In a container, a link out of the mount would not lead to this machine's file."""
    root = directory.resolve()
    for path in sorted(directory.iterdir()):
        if path.name == ".git":
            continue
        if path.is_dir() and not path.is_symlink():
            yield from _files_below(path)
        elif path.is_file() and path.resolve().is_relative_to(root):
            yield path

"""Reads the files that a project's secrets, configs and bind mounts name. The API server has no such reader."""

import os
import stat
from collections.abc import Iterator, Mapping
from pathlib import Path

from windlass.documents import decrypted, is_encrypted
from windlass_compose.translation.inputs import Contents, LocalFile, LocalTree

ENTRY_BYTES = 1024
"""What a file costs in an archive besides its content."""
MAX_ENCRYPTED_BYTES = 32 << 20
"""Larger paths are data, and are not searched for ciphertext."""
PLACEHOLDERS = (".gitkeep", ".gitignore", ".keep")


class LocalFiles:
    """The `LocalReader` of the machine on which the command runs. `environment` is that of the interpolation."""

    def __init__(self, directory: Path, environment: Mapping[str, str]) -> None:
        self.directory = str(directory)
        self._environment = environment
        self._is_encrypted: dict[str, bool] = {}

    def variable(self, name: str) -> str | None:
        """Return a variable's value, or None if it is not set."""
        return self._environment.get(name)

    def contents(self, path: str) -> Contents:
        """Return what is at a path. What the user may not read, such as a database's directory, counts as files."""
        try:
            with os.scandir(path) as entries:
                return Contents.EMPTY if all(entry.name in PLACEHOLDERS for entry in entries) else Contents.FILES
        except FileNotFoundError:
            return Contents.MISSING
        except NotADirectoryError:
            return Contents.FILE
        except OSError:
            return Contents.FILES

    def resolve(self, path: str) -> str:
        """Return a path without symbolic links."""
        return os.path.realpath(path)

    def read(self, path: str, max_bytes: int) -> LocalTree | None:
        """Return a file, or a directory and all below it. Return None if the path does not exist. Raises OSError."""
        if not Path(path).exists():
            return None
        root = Path(path).resolve()
        is_directory = root.is_dir()
        files: list[LocalFile] = []
        for found in _walk(root):
            status = found.lstat()
            content = b""
            if stat.S_ISREG(status.st_mode):
                with found.open("rb") as stream:
                    content = stream.read(max_bytes + 1)
            elif stat.S_ISLNK(status.st_mode):
                content = os.fsencode(found.readlink())
            elif not is_directory:
                raise OSError(f"{found} is not a regular file")
            elif not stat.S_ISDIR(status.st_mode):
                continue  # a socket or a pipe has no content
            max_bytes -= len(content) + ENTRY_BYTES
            if max_bytes < 0:
                return LocalTree(is_directory, is_too_large=True)
            name = "/".join(found.relative_to(root).parts)
            files.append(LocalFile(name, content, status.st_mode, (status.st_uid, status.st_gid)))
        return LocalTree(is_directory, files)

    def is_encrypted(self, path: str) -> bool:
        """Return whether sops has encrypted a file, or one below a directory. What cannot be read counts as plain."""
        if path not in self._is_encrypted:
            try:
                tree = self.read(path, MAX_ENCRYPTED_BYTES)
            except OSError:
                tree = None
            self._is_encrypted[path] = tree is not None and any(is_encrypted(file.content) for file in tree.files)
        return self._is_encrypted[path]

    def decrypt(self, path: str) -> bytes:
        """Return the plaintext of a file. Raises OSError and ConfigError."""
        return decrypted(path, Path(path).read_bytes())


def _walk(path: Path) -> Iterator[Path]:
    """Yield a path and all below it, in a stable order. A link is not followed, as in a mount."""
    yield path
    if path.is_dir() and not path.is_symlink():
        for child in sorted(path.iterdir()):
            if child.name != ".git":
                yield from _walk(child)

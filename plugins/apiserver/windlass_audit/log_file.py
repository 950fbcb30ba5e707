"""An append-only file with rotation by size, which several processes can share."""

import fcntl
import os
from pathlib import Path

from windlass import ConfigError
from windlass.files import shift_backups


class LogFile:
    """Appends whole lines. Rotated files are `NAME.1` (the newest) to `NAME.{backups}`.

    Each write locks the file and checks that it is still the one at `path`. So another worker, or logrotate, may rename
    it at any time.
    """

    def __init__(self, path: Path, max_bytes: int, backups: int) -> None:
        self._path = path
        self._max_bytes = max_bytes
        self._backups = backups
        try:
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._descriptor: int | None = self._open()
        except OSError as error:
            raise ConfigError(f"cannot open the audit log {path}: {error.strerror}; choose another `path`") from error

    def append(self, line: bytes) -> None:
        """Write one line. Raises OSError, and then leaves no partial line."""
        while self._descriptor is None or not self._try_append(self._descriptor, line):
            self.close()
            self._descriptor = self._open()

    def close(self) -> None:
        """Close the file. A stream that ends later opens it again."""
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None

    def _open(self) -> int:
        return os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)

    def _try_append(self, descriptor: int, line: bytes) -> bool:
        """Return False if the file must be opened again first."""
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        try:
            opened = os.fstat(descriptor)
            if not self._is_at_path(opened):
                return False
            if opened.st_size and opened.st_size + len(line) > self._max_bytes:
                self._path.replace(shift_backups(self._path, self._backups))
                return False
            if os.write(descriptor, line) < len(line):
                os.ftruncate(descriptor, opened.st_size)
                raise OSError(f"no space left for {self._path}")
            return True
        finally:
            fcntl.flock(descriptor, fcntl.LOCK_UN)

    def _is_at_path(self, opened: os.stat_result) -> bool:
        try:
            return os.path.samestat(opened, self._path.stat())
        except FileNotFoundError:
            return False

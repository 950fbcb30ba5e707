"""The cache of an `rclone mount`, with which Windlass 0.5 mounted a volume. Blocks, and raises OSError.

An upgrade restarts no pod, so such a process serves its volume until that is next mounted. Its changed files then move
to the spool.
"""

import json
import os
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from stat import S_IWUSR
from typing import Any

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import read_or_empty
from windlass_storage.remote.filesystem.spool import Record, Spool
from windlass_storage.remote.rclone.daemon import Daemon

UNKNOWN_VERSION = (-1, 0)
"""A base that equals no version on the server."""


class FormerCache:
    """`data` is the path of the volume's data on its share."""

    def __init__(self, daemon: Daemon, data: str) -> None:
        self._daemon = daemon
        self._data = data
        self._directory = daemon.directory / "cache"

    def exists(self) -> bool:
        """Return whether the volume was last mounted in that way."""
        return self._directory.exists()

    def records(self) -> list[Record]:
        """Describe the changed files."""
        changed = list(self._changed_files())
        if not changed:
            return []
        being_written = self._being_written()
        failure, failed_at = self._last_failure()
        found = []
        for content, path, _ in changed:
            try:
                written_at = content.stat().st_mtime
                # rclone saves its record at an open file's first change, and not at the further ones.
                recorded_at = self._record_of(content).stat().st_mtime
            except FileNotFoundError:  # rclone has just renamed or deleted it
                continue
            changed_at = time.monotonic() - (time.time() - recorded_at)
            is_waiting = os.path.realpath(content) not in being_written
            error = failure if written_at <= failed_at else ""  # the log still has failures that are long over
            found.append(Record(path, is_waiting=is_waiting, error=error, changed_at=changed_at))
        return found

    def move_to(self, spool: Spool, *, is_exclusive: bool) -> None:
        """Hand over the changed files of a process that has exited, and remove the cache."""
        if not self.exists():
            return
        Path(spool.directory).mkdir(exist_ok=True)
        for content, path, details in list(self._changed_files()):
            if not content.exists():
                continue
            # rclone's fingerprint may lack the time, so it cannot prove that no other node has written the file.
            base = UNKNOWN_VERSION if details.get("Fingerprint") else None
            record = Record(path, base, is_waiting=True, is_durable=True, overwrites=is_exclusive)
            present = sum(part["Size"] for part in details.get("Rs") or ())
            moved = spool.new_content()
            os.link(content, moved)
            spool.save(moved, record)
            if present < content.stat().st_size:  # the rest was not downloaded yet
                spool.set_aside(moved, record)
            content.unlink()
        trees.remove(str(self._directory))

    def _last_failure(self) -> tuple[str, float]:
        """Return the log's last line about a failed upload or '', and the latest time at which it was written."""
        path = self._daemon.directory / "log"
        for line in reversed(read_or_empty(path).splitlines()):
            if "failed to upload" in line:
                with suppress(FileNotFoundError):  # the volume has just been mounted again
                    return line, path.stat().st_mtime
        return "", 0.0

    def _record_of(self, content: Path) -> Path:
        return self._directory / "vfsMeta" / content.relative_to(self._directory / "vfs")

    def _changed_files(self) -> Iterator[tuple[Path, str, dict[str, Any]]]:
        """Yield each one's content, its path in the volume, and rclone's record."""
        top = self._directory / "vfsMeta"
        for parent, _, names in os.walk(top):
            for name in names:
                relative = Path(parent, name).relative_to(top)
                try:
                    details = json.loads((top / relative).read_bytes())
                except FileNotFoundError, ValueError:  # rclone is rewriting it, or a power failure has emptied it
                    details = {"Dirty": True}
                if details["Dirty"]:
                    yield self._directory / "vfs" / relative, str(relative).partition(f"/{self._data}/")[2], details

    def _being_written(self) -> set[str]:
        """Return the contents that the process has open for a program."""
        if not self._daemon.is_running():
            return set()
        found = set()
        for link in Path(f"/proc/{self._daemon.pid()}/fd").glob("*"):
            with suppress(OSError):
                if link.lstat().st_mode & S_IWUSR:
                    found.add(str(link.readlink()))
        return found

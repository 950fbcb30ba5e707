"""Estimates containers' disk traffic from their processes, where cgroup v1 does not count it.

The kernel adds a process's counts to those of the parent that waits for it. The counts of other processes, such as
those of `exec`, disappear when they exit. A counter must not fall, so only the growth between two scrapes is added.
"""

import threading
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from windlass.plugin.hostfs.cgroup_files import number_of, read_text


class Bytes(NamedTuple):
    """Bytes that were read from and written to storage."""

    read: int = 0
    written: int = 0


class ProcessIo:
    """Remembers each container's last sum. Blocks."""

    def __init__(self, proc: Path) -> None:
        self._proc = proc
        self._last: dict[str, Bytes] = {}
        self._totals: dict[str, Bytes] = {}
        self._lock = threading.Lock()

    def read(self, container_id: str, cgroup: str) -> Bytes:
        """Return a container's total. `cgroup` is the directory of one of its groups."""
        with self._lock:
            texts = [read_text(f"{self._proc}/{pid}/io") for pid in read_text(f"{cgroup}/cgroup.procs").split()]
            read = sum(number_of(text, "read_bytes:") for text in texts)
            written = sum(number_of(text, "write_bytes:") for text in texts)
            last = self._last.get(container_id, Bytes())
            total = self._totals.get(container_id, Bytes())
            total = Bytes(total.read + max(0, read - last.read), total.written + max(0, written - last.written))
            self._last[container_id] = Bytes(read, written)
            self._totals[container_id] = total
            return total

    def keep_only(self, container_ids: Collection[str]) -> None:
        """Forget the other containers."""
        with self._lock:
            for container_id in self._last.keys() - container_ids:
                del self._last[container_id]
                del self._totals[container_id]

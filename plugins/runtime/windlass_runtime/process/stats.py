"""Measures containers from their cgroups, or from /proc if they have none. Blocks briefly."""

import contextlib
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass.plugin.interfaces.runtime import ContainerStats, ContainerStatus
from windlass_runtime.process.crilog import rotated
from windlass_runtime.usage import Usage, group_usage, tree_bytes

DISK_SECONDS = 15.0
"""How long a measurement of disk usage is reused: it walks every written file."""


def session_usage(leader: int, proc: Path = Path("/proc")) -> Usage:
    """Return the usage of a session's running processes, for containers without cgroups."""
    tick = 1_000_000_000 // os.sysconf("SC_CLK_TCK")
    page = os.sysconf("SC_PAGE_SIZE")
    cpu = rss = pids = 0
    for entry in proc.iterdir():
        if not entry.name.isdigit():
            continue
        with contextlib.suppress(OSError, IndexError, ValueError):
            fields = (entry / "stat").read_text().rpartition(")")[2].split()
            if int(fields[3]) == leader:
                cpu += (int(fields[11]) + int(fields[12])) * tick
                rss += int(fields[21]) * page
                pids += 1
    return Usage(cpu, rss, rss, rss, pids)


@dataclass(slots=True)
class StatsReader:
    """Measures containers, and caches their disk usage."""

    _disk: dict[str, tuple[float, int]] = field(default_factory=dict)

    def read(self, found: ContainerStatus, config: Mapping[str, Any], directory: Path, now: float) -> ContainerStats:
        """Measure one running container."""
        usage = group_usage(config["cgroup"]) if config["cgroups"] else session_usage(found.pid)
        log = Path(config["log_path"])
        parts = [log, *(rotated(log, number) for number in range(1, config["log_max_files"]))]
        return ContainerStats(
            container_id=found.id,
            name=found.name,
            labels=found.labels,
            timestamp=now,
            cpu_usage_nanoseconds=usage.cpu_nanoseconds,
            memory_usage_bytes=usage.memory_bytes,
            memory_working_set_bytes=usage.working_set_bytes,
            memory_rss_bytes=usage.rss_bytes,
            rootfs_bytes=self._written(found, config, directory, now),
            log_bytes=sum(part.lstat().st_size for part in parts if os.path.lexists(part)),
            pids=usage.pids,
        )

    def _written(self, found: ContainerStatus, config: Mapping[str, Any], directory: Path, now: float) -> int:
        """Return the size of the container's writable layer; -1 if it is unknown, or the container writes to the host."""
        if not config["namespaces"]:
            return -1
        if config["lower"] == "/":  # its layer is a tmpfs in its own mount namespace, reachable through its root
            with contextlib.suppress(OSError):
                held = os.statvfs(f"/proc/{found.pid}/root/")
                return (held.f_blocks - held.f_bfree) * held.f_frsize
            return -1
        when, size = self._disk.get(found.id, (0.0, 0))
        if now - when >= DISK_SECONDS:
            size = tree_bytes(directory / "scratch" / "upper")
            self._disk[found.id] = (now, size)
        return size

    def forget(self, container_id: str) -> None:
        """Drop the cached disk usage of a removed container."""
        self._disk.pop(container_id, None)

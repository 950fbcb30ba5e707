"""Measures containers from their cgroups, or from /proc if they have none. Blocks briefly."""

import contextlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass import Clock
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStats, ContainerStatus
from windlass_hostlib.disk_use import DiskUse
from windlass_runtime.process.records import Records
from windlass_runtime.usage import Usage, group_usage, tree_bytes, tree_use

DISK_SECONDS = 15.0
"""How long a measurement of disk usage is reused: it walks every written file."""
DISK_SECONDS_PER_CONTAINER = 0.5
MAX_DISK_SECONDS = 60.0
"""A node with many containers measures each less often, down to the kubelet's rate."""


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


def _log_bytes(path: str, max_files: int) -> int:
    """Return the size of a log and of its rotated files, whose numbers have no gaps."""
    total = 0
    with contextlib.suppress(FileNotFoundError):
        total += os.lstat(path).st_size
    with contextlib.suppress(FileNotFoundError):
        for number in range(1, max_files):
            total += os.lstat(f"{path}.{number}").st_size
    return total


class StatsReader:
    """Measures containers, and caches their disk usage."""

    def __init__(self, records: Records, clock: Clock) -> None:
        self._records = records
        self._clock = clock
        self._disk: dict[str, tuple[float, int]] = {}
        self._disk_seconds = DISK_SECONDS

    def read_all(self) -> list[ContainerStats]:
        """Measure every running container."""
        running = [found for found in self._records.containers() if found.state is ContainerState.RUNNING]
        self._disk_seconds = min(max(DISK_SECONDS, len(running) * DISK_SECONDS_PER_CONTAINER), MAX_DISK_SECONDS)
        measured = []
        for found in running:
            config = self._records.summary(found.id)
            if config is not None:
                measured.append(self._read(found, config))
        return measured

    def _read(self, found: ContainerStatus, config: Mapping[str, Any]) -> ContainerStats:
        now = self._clock.now().timestamp()
        usage = group_usage(config["cgroup"]) if config["cgroups"] else session_usage(found.pid)
        return ContainerStats(
            container_id=found.id,
            name=found.name,
            labels=found.labels,
            timestamp=now,
            cpu_usage_nanoseconds=usage.cpu_nanoseconds,
            memory_usage_bytes=usage.memory_bytes,
            memory_working_set_bytes=usage.working_set_bytes,
            memory_rss_bytes=usage.rss_bytes,
            rootfs_bytes=self._written(found, config, now),
            log_bytes=_log_bytes(config["log_path"], config["log_max_files"]),
            pids=usage.pids,
        )

    def _written(self, found: ContainerStatus, config: Mapping[str, Any], now: float) -> int:
        """Return the size of the writable layer; -1 if it is unknown, or the container writes to the host."""
        if not config["namespaces"]:
            return -1
        if config["lower"] == "/":  # its layer is a tmpfs in its own mount namespace, reachable through its root
            with contextlib.suppress(OSError):
                held = os.statvfs(f"/proc/{found.pid}/root/")
                return (held.f_blocks - held.f_bfree) * held.f_frsize
            return -1
        when, size = self._disk.get(found.id, (0.0, 0))
        if now - when >= self._disk_seconds:
            size = tree_bytes(self._records.container_dir(found.id) / "scratch" / "upper")
            self._disk[found.id] = (now, size)
        return size

    def disk_use(self, container_id: str) -> list[DiskUse]:
        """Measure a container's layer and log now. The layer of the image `host` is in memory, and not found."""
        config = self._records.summary(container_id)
        if config is None:
            return []
        layer = tree_use(str(self._records.container_dir(container_id) / "scratch" / "upper"))
        return [layer, DiskUse(config["log_path"], _log_bytes(config["log_path"], config["log_max_files"]))]

    def forget(self, container_id: str) -> None:
        """Drop the cached disk usage of a removed container."""
        self._disk.pop(container_id, None)

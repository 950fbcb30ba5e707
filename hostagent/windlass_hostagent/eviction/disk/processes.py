"""What only a container's processes show of its disk use. The functions block."""

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC, container_groups, number_of, read_text
from windlass.plugin.hostfs.trees import BLOCK
from windlass_hostlib.disk_use import DiskUse


def _processes(container_id: str, first_pid: int) -> list[str]:
    groups = container_groups(first_pid, container_id)
    folder = f"{CGROUPS}/memory{groups['memory']}" if "memory" in groups else f"{CGROUPS}{groups.get('', '')}"
    if container_id not in folder:  # it has no cgroup of its own
        return [str(first_pid)]
    return read_text(f"{folder}/cgroup.procs").split()


def bytes_written(container_id: str, first_pid: int) -> int:
    """Return how much a container's processes, and the children that they have waited for, wrote to storage."""
    return sum(number_of(read_text(f"{PROC}/{pid}/io"), "write_bytes:") for pid in _processes(container_id, first_pid))


def deleted_files(container_id: str, first_pid: int) -> list[DiskUse]:
    """Return the files that take space only because a container has them open, such as temporary ones."""
    found = {}
    for link in _descriptors(_processes(container_id, first_pid)):
        with suppress(OSError):  # it was closed meanwhile
            if not link.readlink().name.endswith(" (deleted)"):  # first, because `stat` may wait for a file server
                continue
            status = link.stat()
            if stat.S_ISREG(status.st_mode) and status.st_nlink == 0:
                found[status.st_dev, status.st_ino] = DiskUse(str(link), status.st_blocks * BLOCK, 1)
    return list(found.values())


def _descriptors(pids: list[str]) -> Iterator[Path]:
    for pid in pids:
        with suppress(OSError):  # it has exited
            yield from [Path(entry.path) for entry in os.scandir(f"{PROC}/{pid}/fd")]

"""Reads a container's resource usage from its cgroups, version 1 or 2. A runtime's stats API costs far more."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from stat import S_ISDIR

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC, container_groups, number_of, read_number, read_text
from windlass_hostlib.disk_use import DiskUse
from windlass_runtime.linux import cgroups


@dataclass(frozen=True, slots=True)
class Usage:
    """CPU in nanoseconds since the container's start; memory in bytes."""

    cpu_nanoseconds: int = 0
    memory_bytes: int = 0
    working_set_bytes: int = 0
    rss_bytes: int = 0
    pids: int = 0


def _v1(groups: Mapping[str, str], root: Path) -> Usage:
    memory_group = f"{root}/memory{groups['memory']}"
    memory = read_number(f"{memory_group}/memory.usage_in_bytes")
    stat = read_text(f"{memory_group}/memory.stat")
    return Usage(
        cpu_nanoseconds=read_number(f"{root}/cpuacct{groups.get('cpuacct', '/')}/cpuacct.usage"),
        memory_bytes=memory,
        working_set_bytes=max(0, memory - number_of(stat, "total_inactive_file")),
        rss_bytes=number_of(stat, "total_rss"),
        pids=read_number(f"{root}/pids{groups.get('pids', '/')}/pids.current"),
    )


def _v2(path: str, root: Path) -> Usage:
    group = f"{root}{path}"
    memory = read_number(f"{group}/memory.current")
    stat = read_text(f"{group}/memory.stat")
    return Usage(
        cpu_nanoseconds=number_of(read_text(f"{group}/cpu.stat"), "usage_usec") * 1000,
        memory_bytes=memory,
        working_set_bytes=max(0, memory - number_of(stat, "inactive_file")),
        rss_bytes=number_of(stat, "anon"),
        pids=read_number(f"{group}/pids.current"),
    )


def read_usage(pid: int, *, container_id: str = "", root: Path = CGROUPS, proc: Path = PROC) -> Usage | None:
    """Measure the cgroups of a container's process; None when it has exited. Blocking, about five small files."""
    return read_groups(container_groups(pid, container_id, proc), root)


def read_groups(groups: Mapping[str, str], root: Path = CGROUPS) -> Usage | None:
    """Measure the cgroups from `container_groups`. Return zeros for a removed one, and None if there are none."""
    if "memory" in groups:
        return _v1(groups, root)
    return _v2(groups[""], root) if "" in groups else None


def group_usage(group: str, root: Path = CGROUPS) -> Usage:
    """Return a cgroup's usage; zeros if it was removed."""
    controllers = ("",) if cgroups.is_unified(root) else ("memory", "cpuacct", "pids")
    return read_groups(dict.fromkeys(controllers, f"/{group}"), root) or Usage()


def tree_bytes(folder: Path) -> int:
    """Return the disk usage of the files below a directory. A hard-linked file counts once. Blocks."""
    total = 0
    seen: set[tuple[int, int]] = set()
    with suppress(OSError):  # it may be removed with its container meanwhile
        for _, _, info in trees.walk(str(folder)):
            if S_ISDIR(info.st_mode) or (info.st_nlink > 1 and (info.st_dev, info.st_ino) in seen):
                continue
            seen.add((info.st_dev, info.st_ino))
            total += info.st_blocks * 512
    return total


def tree_use(folder: str) -> DiskUse:
    """Return the bytes and inodes of a directory with all that is below it. Blocks."""
    try:
        used = trees.measure(folder)
    except OSError:  # it may be removed with its container meanwhile
        return DiskUse(folder, 0)
    return DiskUse(folder, used.bytes, used.inodes)


def log_bytes(path: str) -> int:
    """Return the size of a log file and its rotated predecessors, or -1 if none is visible."""
    if not path:
        return -1
    current = Path(path)
    sizes = []
    for part in current.parent.glob(f"{current.name}*"):
        with suppress(OSError):  # rotated away meanwhile
            sizes.append(part.stat().st_size)
    return sum(sizes) if sizes else -1

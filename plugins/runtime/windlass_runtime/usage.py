"""Reads a container's resource usage from its cgroups, version 1 or 2. A runtime's stats API costs far more."""

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from stat import S_ISDIR

from windlass.plugin.hostfs import trees
from windlass_runtime.linux import cgroups

CGROUPS = Path("/sys/fs/cgroup")
PROC = Path("/proc")
MAX_FILE_BYTES = 16_384


@dataclass(frozen=True, slots=True)
class Usage:
    """CPU in nanoseconds since the container's start; memory in bytes."""

    cpu_nanoseconds: int = 0
    memory_bytes: int = 0
    working_set_bytes: int = 0
    rss_bytes: int = 0
    pids: int = 0


def parse_cgroups(text: str) -> dict[str, str]:
    """Parse /proc/PID/cgroup into controller -> path; version 2's is under the empty name. Pure."""
    found: dict[str, str] = {}
    for line in text.splitlines():
        _, controllers, path = line.split(":", 2)
        for controller in controllers.split(","):
            found[controller] = path
    return found


def number_of(text: str, name: str) -> int:
    """Return one number of a flat keyed file such as memory.stat, 0 when it is not there. Pure."""
    _, _, rest = f"\n{text}".partition(f"\n{name} ")
    value = rest.partition("\n")[0]
    return int(value) if value.isdigit() else 0


def _read(path: str) -> str:
    """Read a small kernel file; '' if it is missing. This costs half as much as `Path.read_text`."""
    try:
        file = os.open(path, os.O_RDONLY)
    except OSError:
        return ""
    try:
        return os.read(file, MAX_FILE_BYTES).decode()
    except OSError:
        return ""
    finally:
        os.close(file)


def _number(path: str) -> int:
    text = _read(path).strip()
    return int(text) if text.isdigit() else 0


def _v1(groups: Mapping[str, str], root: Path) -> Usage:
    memory_group = f"{root}/memory{groups['memory']}"
    memory, stat = _number(f"{memory_group}/memory.usage_in_bytes"), _read(f"{memory_group}/memory.stat")
    return Usage(
        cpu_nanoseconds=_number(f"{root}/cpuacct{groups.get('cpuacct', '/')}/cpuacct.usage"),
        memory_bytes=memory,
        working_set_bytes=max(0, memory - number_of(stat, "total_inactive_file")),
        rss_bytes=number_of(stat, "total_rss"),
        pids=_number(f"{root}/pids{groups.get('pids', '/')}/pids.current"),
    )


def _v2(path: str, root: Path) -> Usage:
    group = f"{root}{path}"
    memory, stat = _number(f"{group}/memory.current"), _read(f"{group}/memory.stat")
    return Usage(
        cpu_nanoseconds=number_of(_read(f"{group}/cpu.stat"), "usage_usec") * 1000,
        memory_bytes=memory,
        working_set_bytes=max(0, memory - number_of(stat, "inactive_file")),
        rss_bytes=number_of(stat, "anon"),
        pids=_number(f"{group}/pids.current"),
    )


def container_group(path: str, container_id: str) -> str:
    """Return a cgroup path up to the group named after a container. An init system moves pid 1 into a child of it."""
    above, found, below = path.partition(container_id) if container_id else (path, "", "")
    return above + found + below.partition("/")[0]


def read_usage(pid: int, *, container_id: str = "", root: Path = CGROUPS, proc: Path = PROC) -> Usage | None:
    """Measure the cgroups of a container's process; None when it has exited. Blocking, about five small files."""
    groups = parse_cgroups(_read(f"{proc}/{pid}/cgroup"))
    return read_groups({name: container_group(path, container_id) for name, path in groups.items()}, root)


def read_groups(groups: Mapping[str, str], root: Path = CGROUPS) -> Usage | None:
    """Measure the cgroups from `parse_cgroups`. Return zeros for a removed one, and None if there are none."""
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


def log_bytes(path: str) -> int:
    """Return the size of a log file and its rotated predecessors, or -1 if none is visible."""
    if not path:
        return -1
    current, sizes = Path(path), []
    for part in current.parent.glob(f"{current.name}*"):
        with suppress(OSError):  # rotated away meanwhile
            sizes.append(part.stat().st_size)
    return sum(sizes) if sizes else -1

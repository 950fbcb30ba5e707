"""How much memory this process can take before the kernel kills it or a neighbour."""

import os
import sys
from pathlib import Path

from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC, container_groups, number_of, read_number, read_text


def spare_memory_bytes(proc: Path = PROC, cgroups: Path = CGROUPS) -> int:
    """Return the least that the machine and each cgroup above this process have left, or 0 if that is unknown."""
    _, _, available = read_text(f"{proc}/meminfo").partition("MemAvailable:")
    spare = int(available.split()[0]) << 10 if available else 0
    groups = container_groups(os.getpid(), "", proc)
    if "memory" in groups:
        root, limit_file, used_key = cgroups / "memory", "memory.limit_in_bytes", "total_rss"
    else:
        root, limit_file, used_key = cgroups, "memory.max", "anon"
    group = Path(groups.get("memory", groups.get("", "")).lstrip("/"))
    for level in (group, *group.parents):
        limit = read_number(f"{root / level}/{limit_file}", sys.maxsize)
        used = number_of(read_text(f"{root / level}/memory.stat"), used_key)  # the page cache can be dropped
        spare = min(spare, limit - used)
    return spare

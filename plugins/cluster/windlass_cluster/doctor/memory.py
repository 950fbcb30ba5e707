"""Suggests `--single-process` on a small machine."""

import os
from pathlib import Path

from windlass.plugin.hostfs.cgroup_files import CGROUPS
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.cluster import Cluster

SMALL_BYTES = 1 << 30
CONTAINER_LIMITS = ("memory.max", "memory/memory.limit_in_bytes")
"""In a container, the root of the cgroups is the container's own, in version 2 and in version 1."""


def machine_memory_bytes(cgroups: Path = CGROUPS) -> int:
    """Return the memory of this machine, or the limit of the container that stands for one."""
    limits = [read_or_empty(cgroups / name).strip() for name in CONTAINER_LIMITS]
    physical = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return min([physical, *(int(limit) for limit in limits if limit.isdecimal())])


def check_memory(cluster: Cluster | None) -> Finding | None:
    """Return the suggestion if the machine is small and its cluster, if any, could follow it."""
    if cluster is not None and (cluster.single_process or cluster.joined or cluster.has_member):
        return None
    total = machine_memory_bytes()
    if total > SMALL_BYTES:
        return None
    command = "up" if cluster is None else "restart"
    fix = f"`windlass {command} --single-process` leaves about 90 MB more for pods"
    return Finding(Level.WARNING, "memory", f"this machine has only {total >> 20} MiB of memory", fix)

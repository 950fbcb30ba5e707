"""A pod's cgroup: the parent of its containers' groups, with limits for all of them together."""

import contextlib
import threading
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs.cgroup_files import number_of, read_number, read_text
from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_hostlib.slice_names import slice_names
from windlass_hostlib.workers import PodUsage
from windlass_runtime.linux import cgroups
from windlass_runtime.usage import group_usage

log = get_logger(__name__)


def docker_parent(parent: str, *, systemd: bool) -> str:
    """Return a path as Docker's `CgroupParent`, which depends on who manages its cgroups. Pure."""
    if not parent:
        return ""
    return slice_names(parent)[-1] if systemd else parent


def group_of(parent: str) -> str:
    """Return the directory, below each hierarchy, of a `CgroupParent`. Pure."""
    if not parent.endswith(".slice"):
        return parent.strip("/")
    parts = parent.removesuffix(".slice").split("-")
    return "/".join("-".join(parts[: end + 1]) + ".slice" for end in range(len(parts)))


class PodCgroups:
    """Creates pods' cgroups, and keeps the CPU weights of the cgroups above them.

    Every method blocks and raises OSError.

    Those parents are removed with their last pod, so their weights are set again whenever a pod's cgroup is created.
    """

    def __init__(self, root: Path = cgroups.ROOT) -> None:
        self._root = root
        self._weights: Mapping[str, int] = {}
        self._managed_elsewhere: set[str] = set()
        self._writing = threading.Lock()

    def create(self, parent: str, resources: ContainerResources) -> None:
        """Create a pod's cgroup with its limits, or change those of an existing one."""
        cgroups.create(group_of(parent), asdict(resources), None, self._root)
        self._write_weights()

    def set_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the weights, which are given in millicores by `CgroupParent`."""
        self._weights = cpu_millis
        self._write_weights()

    def _write_weights(self) -> None:
        with self._writing:
            for parent, millis in self._weights.items():
                if (
                    not cgroups.set_weight(group_of(parent), millis, self._root)
                    and parent not in self._managed_elsewhere
                ):
                    self._managed_elsewhere.add(parent)
                    log.warning("cgroup_has_another_manager", cgroup=parent, hint="choose another with --cgroup-root")


def check_memory_limit(parent: str, limit_bytes: int, root: Path = cgroups.ROOT) -> None:
    """Raise OSError if a pod uses more than a limit.

    Version 2 would accept it, and kill the pod's processes. Blocking.
    """
    used = group_usage(group_of(parent), root).working_set_bytes
    if 0 < limit_bytes < used:
        raise OSError(f"the pod uses {used} bytes of memory, which is more than the new limit of {limit_bytes}")


def usage(parent: str, root: Path = cgroups.ROOT) -> PodUsage | None:
    """Read a pod's counters; None if it has no cgroup."""
    cpu, memory = (cgroups.folder(group_of(parent), controller, root) for controller in ("cpuacct", "memory"))
    try:
        inode = cpu.stat().st_ino  # the kernel does not reuse it before a reboot
    except OSError:
        return None
    if cgroups.is_unified(root):
        cpu_seconds = number_of(read_text(f"{cpu}/cpu.stat"), "usage_usec") / 1e6
        peak = read_number(f"{memory}/memory.peak")  # since Linux 5.19
    else:
        cpu_seconds = read_number(f"{cpu}/cpuacct.usage") / 1e9
        peak = read_number(f"{memory}/memory.max_usage_in_bytes")
    boot = read_text("/proc/sys/kernel/random/boot_id")[:8]
    return PodUsage(f"{boot}-{inode}", cpu_seconds, peak or None) if group_of(parent) else None


def remove(parent: str, root: Path = cgroups.ROOT) -> None:
    """Remove a pod's cgroup from every hierarchy; one that is in use stays. Blocking; safe to repeat."""
    group = group_of(parent)
    for hierarchy in cgroups.hierarchies(root) if group else ():
        with contextlib.suppress(OSError):
            (hierarchy / group).rmdir()

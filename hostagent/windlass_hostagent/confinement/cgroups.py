"""Reads and writes a pod's cgroup, version 1 or 2. Blocks. The group may vanish at any time, so nothing raises."""

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.files import descriptor_of
from windlass.plugin.hostfs.cgroup_files import number_of, read_number, read_text
from windlass_hostagent.stats.sample import MemorySample, parse_meminfo
from windlass_hostlib.slice_names import slice_names

UNLIMITED = 1 << 62
"""Version 1 shows a larger number for no limit, and version 2 `max`."""


@dataclass(frozen=True, slots=True)
class PodCgroup:
    """A pod's cgroup. `path` is relative to each hierarchy below `root`."""

    root: Path
    path: str
    is_unified: bool

    @classmethod
    def find(cls, root: Path, parent: str) -> PodCgroup | None:
        """Return the cgroup that a runtime has created for a `cgroup_parent`, by its files or through systemd."""
        is_unified = (root / "cgroup.controllers").exists()
        for path in (parent.strip("/"), "/".join(slice_names(parent))) if parent else ():
            found = cls(root, path, is_unified)
            if any(found._directory(controller).is_dir() for controller in ("memory", "pids")):
                return found
        return None

    def _directory(self, controller: str) -> Path:
        return self.root / self.path if self.is_unified else self.root / controller / self.path

    def _enclosing(self, controller: str) -> tuple[Path, ...]:
        """Return the groups above, up to the hierarchy's root, which in a container has the container's limits."""
        return tuple(self._directory(controller).parents[: len(Path(self.path).parts)])

    @property
    def _memory_file(self) -> str:
        return "memory.max" if self.is_unified else "memory.limit_in_bytes"

    def _memory_limit(self, directory: Path) -> int:
        return min(read_number(f"{directory}/{self._memory_file}", UNLIMITED), UNLIMITED)

    def _memory_used(self, directory: Path) -> int:
        """Count no kernel memory: much of it is cache, and version 1 does not show how much."""
        stat = read_text(f"{directory}/memory.stat")
        names = ("anon", "shmem") if self.is_unified else ("total_rss", "total_shmem")
        return sum(number_of(stat, name) for name in names)

    def memory_used(self) -> int:
        """Return the bytes of the pod that the kernel cannot reclaim."""
        return self._memory_used(self._directory("memory"))

    def memory_limit(self) -> int:
        """Return the current limit in bytes, or `UNLIMITED`."""
        return self._memory_limit(self._directory("memory"))

    def set_memory_limit(self, limit: int) -> None:
        """Set the limit in bytes, or remove it with `UNLIMITED`."""
        none = "max" if self.is_unified else "-1"
        _write(self._directory("memory") / self._memory_file, none if limit >= UNLIMITED else str(limit))

    def node_memory(self, proc: Path) -> MemorySample:
        """Measure the memory of the machine, or of a limited cgroup around the pod if that has less."""
        machine = parse_meminfo(read_text(f"{proc}/meminfo"))
        total = machine.get("MemTotal", 0) * 1024
        available = machine.get("MemAvailable", 0) * 1024
        for directory in self._enclosing("memory"):
            limit = self._memory_limit(directory)
            if limit < UNLIMITED:
                total = min(total, limit)
                available = min(available, max(limit - self._memory_used(directory), 0))
        return MemorySample(total, available)

    def node_processes(self, proc: Path) -> int:
        """Return how many processes and threads the machine, or a limited cgroup around the pod, can have."""
        files = [f"{proc}/sys/kernel/{name}" for name in ("pid_max", "threads-max")]
        files += [f"{directory}/pids.max" for directory in self._enclosing("pids")]
        return min(read_number(file, UNLIMITED) for file in files)

    def processes(self) -> int:
        """Return the number of the pod's processes and threads."""
        return read_number(f"{self._directory('pids')}/pids.current")

    def process_limit(self) -> int:
        """Return the current limit, or `UNLIMITED`."""
        return read_number(f"{self._directory('pids')}/pids.max", UNLIMITED)

    def set_process_limit(self, limit: int) -> None:
        """Set the limit. The kernel kills nothing if the pod has more."""
        _write(self._directory("pids") / "pids.max", str(limit))

    def process_limit_hits(self, limit: int) -> int:
        """Return a number that grows when the pod fails to start a process, and is 0 if that has never happened."""
        directory = self._directory("pids")
        peak = read_number(f"{directory}/pids.peak", UNLIMITED)  # since Linux 6.1
        if peak < limit:
            return 0
        # Most kernels count a failure in the container's group, which is removed when the container exits.
        failures = sum(number_of(read_text(f"{place}/pids.events"), "max") for place, _, _ in os.walk(directory))
        return failures + (peak < UNLIMITED)


def _write(file: Path, value: str) -> None:
    # It fails if the controller is missing, or the pod has just outgrown the value.
    with suppress(OSError), descriptor_of(file, os.O_WRONLY | os.O_TRUNC) as descriptor:
        os.write(descriptor, value.encode())

"""The stats of a simulated node on a machine without /proc, such as a Mac."""

import time
from collections.abc import Sequence
from pathlib import Path

from windlass.plugin.interfaces.runtime import ContainerStats
from windlass_hostagent.stats.sample import MemorySample, NodeSample, read_filesystem

MAX_PIDS = 1 << 22
"""The highest `pid_max` of Linux."""


def sample_simulated_machine(
    memory_bytes: int, data_dir: Path, _image_filesystem: str, containers: Sequence[ContainerStats]
) -> NodeSample:
    """Return a sample with the containers' memory and processes, and the CPU time of the test. Raises OSError."""
    used_bytes = sum(max(0, container.memory_working_set_bytes) for container in containers)
    filesystem = read_filesystem(data_dir)
    return NodeSample(
        time=time.time(),
        cpu_nanoseconds=time.process_time_ns(),
        memory=MemorySample(memory_bytes, max(0, memory_bytes - used_bytes)),
        nodefs=filesystem,
        imagefs=filesystem,
        max_pids=MAX_PIDS,
        pids=sum(max(0, container.pids) for container in containers),
        containers=containers,
    )

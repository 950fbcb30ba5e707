"""The CPU time and the memory of a cluster that has a network namespace of its own, without those of its workloads."""

import os
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from servers import memory_kib


class Process(NamedTuple):
    network: str
    pid_namespace: str
    words: list[str]

    @property
    def name(self):
        """The program, or the module and command of a Python process."""
        names = [Path(word).name for word in self.words if not word.startswith("-")]
        return " ".join(names[1:3]).rstrip(" 0123456789") if names[0].startswith("python") else names[0]


def cluster_processes(script, count):
    """Return the processes of this network namespace and of its containers by id.

    It leaves out this process, and the `count` containers that run the script.
    """
    found = {}
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            words = (path / "cmdline").read_text(errors="replace").split("\0")
            found[int(path.name)] = Process(str((path / "ns/net").readlink()), str((path / "ns/pid").readlink()), words)
    own = found.pop(os.getpid())
    workloads = [process for process in found.values() if script in process.words]
    networks = {own.network, *(process.network for process in workloads)}
    inside = {process.pid_namespace for process in workloads}
    assert len(inside) == count, f"found {len(inside)} workloads instead of {count}"
    return {
        pid: process
        for pid, process in found.items()
        if process.network in networks and process.pid_namespace not in inside and process.words[0]
    }


def cpu_seconds_with_children(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def machine_cpu_seconds():
    """Return the CPU time of the whole machine. Only that includes kernel threads and processes that have exited."""
    user, nice, system, _idle, _iowait, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def read_each(read, pids):
    values = {}
    for pid in pids:
        with suppress(OSError):  # it has exited
            values[pid] = read(pid)
    return values


def idle_usage(processes, seconds, *, verbose):
    """Wait. Return the CPU time of the processes meanwhile in percent of a core, and then their PSS in MB."""
    before = read_each(cpu_seconds_with_children, processes)
    time.sleep(seconds)
    cpu = Counter()
    memory = Counter()
    for pid, used in read_each(cpu_seconds_with_children, before).items():
        cpu[processes[pid].name] += 100 * (used - before[pid]) / seconds
    for pid, kib in read_each(lambda pid: memory_kib(pid, "Pss"), processes).items():
        memory[processes[pid].name] += kib / 1024
    for name, megabytes in memory.most_common() if verbose else ():
        print(f"  {name:<60}{cpu[name]:6.2f} %{megabytes:8.1f} MB", file=sys.stderr)
    return cpu.total(), memory.total()

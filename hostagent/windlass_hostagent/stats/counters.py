"""The kernel's counters that only `/metrics/cadvisor` needs. They are read during a scrape, and never in between.

They are found through a container's process, so every runtime has them that reports a `pid` and names a container's
cgroup after its ID.

With cgroup v1, recent kernels count disk I/O only on devices that have an I/O limit. The bytes are then
estimated, and attributed to the device of the root file system.
"""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC, container_groups, number_of, read_number, read_text
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.stats.process_io import ProcessIo
from windlass_hostagent.stats.sample import NANOSECONDS_PER_TICK

BLOCK_DEVICES = Path("/sys/dev/block")
IGNORED_INTERFACES = ("veth", "wlv", "docker")
"""The node's ends of other containers' links, which a pod on the host network sees."""
MAX_INTERFACES = 256
"""A pod with the capability NET_ADMIN can create any number, and each has eight series."""
UNKNOWN = -1


class Cpu(NamedTuple):
    """CPU time in nanoseconds, and periods of the CPU limit. Without a limit, the last three are unknown."""

    user: int
    system: int
    periods: int = UNKNOWN
    throttled_periods: int = UNKNOWN
    throttled: int = UNKNOWN


class Memory(NamedTuple):
    """Memory in bytes, and the number of processes that were killed for lack of it."""

    cache: int
    mapped_file: int
    swap: int
    peak: int
    oom_kills: int


class Disk(NamedTuple):
    """The completed I/O of one block device."""

    reads: int
    writes: int
    read_bytes: int
    written_bytes: int


class Traffic(NamedTuple):
    """One direction of a network interface."""

    bytes: int
    packets: int
    errors: int
    dropped: int


class Interface(NamedTuple):
    """Both directions of a network interface."""

    received: Traffic
    transmitted: Traffic


@dataclass(frozen=True, slots=True)
class Counters:
    """One container's counters. A negative value is unknown. `interfaces` are those of its sandbox."""

    sandbox_id: str
    cpu: Cpu
    memory: Memory
    disks: Mapping[str, Disk]
    interfaces: Mapping[str, Interface]


class CounterReader:
    """Reads counters below the given mount points. Blocks."""

    def __init__(self, cgroups: Path = CGROUPS, proc: Path = PROC, block_devices: Path = BLOCK_DEVICES) -> None:
        self._cgroups = cgroups
        self._proc = proc
        self._block_devices = block_devices
        self._process_io = ProcessIo(proc)

    def read(self, containers: Iterable[ContainerStatus]) -> dict[str, Counters]:
        """Return the counters by container ID. A container that has exited, or has no cgroup of its own, is omitted."""
        found = {}
        networks: dict[str, Mapping[str, Interface]] = {}
        uncounted = self._uncounted_root_device()
        for container in containers:
            directories = self._directories(container)
            if "memory" in directories:
                cpu, memory, disks = _read_v1(directories)
                if uncounted and not disks:
                    estimate = self._process_io.read(container.id, directories["memory"])
                    disks = {uncounted: Disk(UNKNOWN, UNKNOWN, estimate.read, estimate.written)}
            elif "" in directories:
                cpu, memory, disks = _read_v2(directories[""])
            else:
                continue
            interfaces = networks.get(container.sandbox_id) or self._interfaces(container.pid)
            networks[container.sandbox_id] = interfaces
            named_disks = {self._device_name(numbers): disk for numbers, disk in disks.items()}
            found[container.id] = Counters(container.sandbox_id, cpu, memory, named_disks, interfaces)
        self._process_io.keep_only(found)
        return found

    def _uncounted_root_device(self) -> str:
        """Return `MAJOR:MINOR` of the root file system if cgroup v1 counts no device of its driver, or else ''."""
        text = read_text(f"{self._cgroups}/blkio/blkio.throttle.io_serviced_recursive")
        device = Path("/").stat().st_dev
        major = f"{os.major(device)}:"
        is_counted = any(numbers.startswith(major) for numbers in parse_blkio(text, ""))
        return f"{major}{os.minor(device)}" if text and not is_counted else ""

    def node_oom_kills(self) -> int:
        """Return how many processes of this machine the kernel has killed for lack of memory, or `UNKNOWN`."""
        return number_of(read_text(f"{self._proc}/vmstat"), "oom_kill", UNKNOWN)

    def oom_kills(self, container: ContainerStatus) -> int:
        """Return how many processes of a container the kernel has killed for lack of memory.

        Return 0 if that is unknown.
        """
        directories = self._directories(container)
        if "memory" in directories:
            return number_of(read_text(f"{directories['memory']}/memory.oom_control"), "oom_kill")
        return number_of(read_text(f"{directories['']}/memory.events"), "oom_kill") if "" in directories else 0

    def _directories(self, container: ContainerStatus) -> dict[str, str]:
        """Return the container's own groups by controller. Any other group also counts other processes."""
        groups = container_groups(container.pid, container.id, self._proc)
        return {name: f"{self._cgroups / name}{path}" for name, path in groups.items() if container.id in path}

    def _interfaces(self, pid: int) -> dict[str, Interface]:
        with suppress(OSError):  # the process has exited
            return parse_interfaces((self._proc / f"{pid}/net/dev").read_text(errors="replace"))
        return {}

    def _device_name(self, numbers: str) -> str:
        """Return the path of a device, or its `MAJOR:MINOR` if it has been removed."""
        with suppress(OSError):
            return f"/dev/{(self._block_devices / numbers).readlink().name}"
        return numbers


def _read_v1(directories: Mapping[str, str]) -> tuple[Cpu, Memory, dict[str, Disk]]:
    def read(file: str) -> str:
        directory = directories.get(file.partition(".")[0])
        return read_text(f"{directory}/{file}") if directory else ""

    ticks = read("cpuacct.stat")
    times = [number_of(ticks, name, UNKNOWN) * NANOSECONDS_PER_TICK for name in ("user", "system")]
    if read("cpu.cfs_quota_us")[:1].isdigit():
        periods = read("cpu.stat")
        times += [number_of(periods, name, UNKNOWN) for name in ("nr_periods", "nr_throttled", "throttled_time")]
    stat = read("memory.stat")
    memory = Memory(
        cache=number_of(stat, "total_cache", UNKNOWN),
        mapped_file=number_of(stat, "total_mapped_file", UNKNOWN),
        swap=number_of(stat, "total_swap"),
        peak=read_number(f"{directories['memory']}/memory.max_usage_in_bytes", UNKNOWN),
        oom_kills=number_of(read("memory.oom_control"), "oom_kill", UNKNOWN),
    )
    disks = parse_blkio(read("blkio.throttle.io_serviced_recursive"), read("blkio.throttle.io_service_bytes_recursive"))
    return Cpu(*times), memory, disks


def _read_v2(directory: str) -> tuple[Cpu, Memory, dict[str, Disk]]:
    usage = read_text(f"{directory}/cpu.stat")
    times = [number_of(usage, name, UNKNOWN) * 1000 for name in ("user_usec", "system_usec")]
    if read_text(f"{directory}/cpu.max")[:1].isdigit():
        times += [number_of(usage, name, UNKNOWN) for name in ("nr_periods", "nr_throttled")]
        times.append(number_of(usage, "throttled_usec", UNKNOWN) * 1000)
    stat = read_text(f"{directory}/memory.stat")
    memory = Memory(
        cache=number_of(stat, "file", UNKNOWN),
        mapped_file=number_of(stat, "file_mapped", UNKNOWN),
        swap=read_number(f"{directory}/memory.swap.current"),
        peak=read_number(f"{directory}/memory.peak", UNKNOWN),
        oom_kills=number_of(read_text(f"{directory}/memory.events"), "oom_kill", UNKNOWN),
    )
    return Cpu(*times), memory, parse_io_stat(read_text(f"{directory}/io.stat"))


def parse_blkio(operations: str, sizes: str) -> dict[str, Disk]:
    """Parse version 1's lines `MAJOR:MINOR Read NUMBER`. Like version 2, omit the devices that were not used. Pure."""
    found = {}
    for device in dict.fromkeys(line.partition(" ")[0] for line in operations.splitlines()):
        names = f"{device} Read", f"{device} Write"
        disk = Disk(*(number_of(text, name) for text in (operations, sizes) for name in names))
        if any(disk):
            found[device] = disk
    return found


def parse_io_stat(text: str) -> dict[str, Disk]:
    """Parse version 2's lines `MAJOR:MINOR rbytes=NUMBER ...`. Pure."""
    found = {}
    for line in text.splitlines():
        # Some kernels put unused devices, without values, in front of the next one.
        devices = [word for word in line.split() if "=" not in word]
        keyed = line.replace(" ", "\n").replace("=", " ")
        disk = Disk(*(number_of(keyed, name) for name in ("rios", "wios", "rbytes", "wbytes")))
        if any(disk):
            found[devices[-1]] = disk
    return found


def parse_interfaces(text: str) -> dict[str, Interface]:
    """Parse /proc/PID/net/dev, without the loopback interface. Pure."""
    found = {}
    for line in text.split("\n")[2:]:
        padded_name, _, columns = line.rpartition(":")
        name = padded_name.strip(" ")
        if name not in ("", "lo") and not name.startswith(IGNORED_INTERFACES):
            numbers = [int(column) for column in columns.split()]
            found[name] = Interface(Traffic(*numbers[:4]), Traffic(*numbers[8:12]))
        if len(found) == MAX_INTERFACES:
            break
    return found

"""Manages cgroups of version 1 and 2 through their files.

A group is named by its path in each hierarchy. Standard library only.
"""

import contextlib
import errno
import os
import signal
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from windlass_runtime.linux import device_filter

ROOT = Path("/sys/fs/cgroup")
PARENT = "windlass"
PERIOD_MICROS = 100_000
MIN_SHARES = 2
MAX_SHARES = 262_144
V1_CONTROLLERS = ("cpu", "cpuacct", "memory", "pids", "devices", "blkio", "freezer")
ADDED_LATER = ("blkio", "freezer")
"""The version 1 hierarchies in which a container that runs across an upgrade may have no group."""
TRACKING = "pids"
"""The version 1 hierarchy by which processes are found and killed."""
V2_CONTROLLERS = ("cpu", "io", "memory", "pids")
KILL_ROUNDS = 200
KILL_PAUSE_SECONDS = 0.01
REMOVE_ROUNDS = 20
CREATE_ATTEMPTS = 3
OWNED = "trusted.windlass"
"""The extended attribute that marks a group as created by Windlass. No other parent group is ever removed."""
WEIGHTED = "trusted.windlass.weight"
"""The extended attribute that marks a group which Windlass did not create, but whose CPU weight it has set."""
DEVICES = (
    "c *:* m",
    "b *:* m",
    "c 1:3 rwm",
    "c 1:5 rwm",
    "c 1:7 rwm",
    "c 1:8 rwm",
    "c 1:9 rwm",
    "c 5:0 rwm",
    "c 5:1 rwm",
    "c 5:2 rwm",
    "c 136:* rwm",
)
"""The devices of every container: null, zero, full, random, urandom, tty, console, ptmx and pts, and mknod of any."""


def is_unified(root: Path = ROOT) -> bool:
    """Return whether this machine has only cgroup version 2."""
    return os.access(f"{root}/cgroup.controllers", os.F_OK)


def group_of(parent: str, name: str) -> str:
    """Return a group's path. Raises ValueError for a parent that contains `.` or `..`. Pure."""
    parts = [part for part in (parent or PARENT).split("/") if part]
    if any(part in (".", "..") for part in parts):
        raise ValueError(f"cgroup parent {parent!r} must not contain '.' or '..' components")
    return "/".join([*parts, name])


def cpu_shares(millis: int) -> int:
    """Convert a CPU request to version 1's `cpu.shares` as the kubelet does; no request gives the minimum. Pure."""
    return min(max(MIN_SHARES, millis * 1024 // 1000), MAX_SHARES)


def cpu_weight(millis: int) -> int:
    """Convert a CPU request to version 2's `cpu.weight`, from 1 to 10,000, as the kubelet does. Pure."""
    return 1 + (cpu_shares(millis) - MIN_SHARES) * 9999 // (MAX_SHARES - MIN_SHARES)


def limits_v1(resources: Mapping[str, int]) -> dict[str, dict[str, str]]:
    """Return controller -> file -> value. Pure."""
    values: dict[str, dict[str, str]] = {controller: {} for controller in V1_CONTROLLERS}
    if resources.get("cpu_request_millis"):
        values["cpu"]["cpu.shares"] = str(cpu_shares(resources["cpu_request_millis"]))
    if resources.get("cpu_limit_millis"):
        values["cpu"]["cpu.cfs_period_us"] = str(PERIOD_MICROS)
        values["cpu"]["cpu.cfs_quota_us"] = str(max(1000, resources["cpu_limit_millis"] * PERIOD_MICROS // 1000))
    if resources.get("memory_limit_bytes"):
        values["memory"]["memory.limit_in_bytes"] = str(resources["memory_limit_bytes"])
        values["memory"]["memory.memsw.limit_in_bytes"] = str(resources["memory_limit_bytes"])
    if resources.get("pids_limit"):
        values["pids"]["pids.max"] = str(resources["pids_limit"])
    return values


def limits_v2(resources: Mapping[str, int]) -> dict[str, str]:
    """Return file -> value. Pure."""
    values: dict[str, str] = {}
    if resources.get("cpu_request_millis"):
        values["cpu.weight"] = str(cpu_weight(resources["cpu_request_millis"]))
    if resources.get("cpu_limit_millis"):
        quota = max(1000, resources["cpu_limit_millis"] * PERIOD_MICROS // 1000)
        values["cpu.max"] = f"{quota} {PERIOD_MICROS}"
    if resources.get("memory_limit_bytes"):
        values["memory.max"] = str(resources["memory_limit_bytes"])
        values["memory.swap.max"] = "0"
    if resources.get("pids_limit"):
        values["pids.max"] = str(resources["pids_limit"])
    return values


OPTIONAL = ("memory.swap.max", "memory.memsw.limit_in_bytes")
"""Files that only exist where the kernel accounts swap."""
WEIGHTS = ("cpu.weight", "cpu.shares")
"""Files that set no limit. Every pod has a weight, so it is skipped where the controller is missing."""


def folders(group: str, root: Path = ROOT) -> list[Path]:
    """Return a group's directories, one per hierarchy."""
    if is_unified(root):
        return [root / group]
    return [root / controller / group for controller in V1_CONTROLLERS if (root / controller).is_dir()]


def hierarchies(root: Path = ROOT) -> list[Path]:
    """Return all hierarchies, also those that Windlass sets nothing in. runc gives a container a group in each."""
    return [root] if is_unified(root) else [path for path in root.iterdir() if path.is_dir()]


def folder(group: str, controller: str, root: Path = ROOT) -> Path:
    """Return a group's directory in the hierarchy of a controller."""
    return root / group if is_unified(root) else root / controller / group


def create(group: str, resources: Mapping[str, int], devices: Sequence[str] | None, root: Path = ROOT) -> None:
    """Create the groups if they are missing, and set the limits. `devices` None sets no rules for devices.

    Raises OSError if a limit cannot be enforced. A missing controller that no limit needs is not an error.
    """
    create_groups = _create_v2 if is_unified(root) else _create_v1
    for remaining in reversed(range(CREATE_ATTEMPTS)):
        try:
            create_groups(group, resources, devices, root)
        except OSError:
            if not remaining:  # otherwise `prune` may have removed a parent in between
                raise
        else:
            return


def _create_v1(group: str, resources: Mapping[str, int], devices: Sequence[str] | None, root: Path) -> None:
    for controller, values in limits_v1(resources).items():
        if not (root / controller).is_dir():
            _require(values, available=(), hint=f"mount it at {root / controller}")
            continue
        directory = _make_tree(root / controller / group)
        try:
            _write_values(directory, values)
        except OSError:
            _clear_conflicting_limits(directory, values)
            _write_values(directory, values)
        if controller == "devices" and devices is not None:
            _confine_devices(directory, devices)


def _clear_conflicting_limits(directory: Path, values: Mapping[str, str]) -> None:
    """Remove what makes version 1 reject a new limit of an existing group.

    The memory limit cannot exceed that of memory plus swap. The CPU quota cannot be less than a child's, even if that
    is a container that has exited.
    """
    with contextlib.suppress(OSError):
        _write_values(directory, {file: value for file, value in values.items() if file in OPTIONAL})
    for quota in directory.glob("*/cpu.cfs_quota_us"):
        if not any(members(quota.parent)):
            with contextlib.suppress(OSError):
                quota.write_text("-1")


def _create_v2(group: str, resources: Mapping[str, int], devices: Sequence[str] | None, root: Path) -> None:
    values = limits_v2(resources)
    offered = _read_words(root / "cgroup.controllers")
    available = [name for name in V2_CONTROLLERS if name in offered]
    hint = f"enable it on the kernel command line, or delegate it to {root}"
    if (root / "cgroup.type").exists() and _read_words(root / "cgroup.procs"):
        # The root of a container is no real root. Enabling a controller there would make its children unusable.
        available = []
        hint = f"move the processes of {root} into a child group"
    directory = root
    for part in group.split("/"):
        available = _enable(directory, available)
        directory = _make_tree(directory / part)
    _require(values, available, hint)
    _write_values(directory, {file: value for file, value in values.items() if file.partition(".")[0] in available})
    if resources.get("oom_group") and "memory" in available:
        _write_values(directory, {"memory.oom.group": "1"})
    if devices is not None:
        device_filter.confine(directory, [*DEVICES, *devices])


def set_weight(group: str, millis: int, root: Path = ROOT) -> bool:
    """Set the CPU weight of a group, if it exists and has the controller. Raises OSError.

    Return False, and change nothing, if another program created the group and gave it a weight.
    """
    directory = folder(group, "cpu", root)
    file, wanted, default = (
        (directory / "cpu.weight", cpu_weight(millis), 100)
        if is_unified(root)
        else (directory / "cpu.shares", cpu_shares(millis), 1024)
    )
    try:
        current = int(file.read_text())
        if current == wanted:
            return True
        if not {OWNED, WEIGHTED}.intersection(os.listxattr(directory)):
            if current != default:
                return False
            with contextlib.suppress(OSError):
                os.setxattr(directory, WEIGHTED, b"1")
        file.write_text(str(wanted))
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENODEV):  # ENODEV: it was removed while the file was open
            raise
    return True


def _read_words(file: Path) -> list[str]:
    try:
        return file.read_text().split()
    except FileNotFoundError:
        return []


def _make_tree(directory: Path) -> Path:
    """Create a group and its missing parents, and mark them as ours."""
    if not directory.parent.is_dir():
        _make_tree(directory.parent)
    with contextlib.suppress(FileExistsError):
        directory.mkdir()
        with contextlib.suppress(OSError):
            os.setxattr(directory, OWNED, b"1")
    return directory


def _write(file: str, *values: str) -> None:
    """Write each value with one call. In a newly forked shim, `Path.write_text` costs more than the kernel's work."""
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    try:
        for value in values:
            os.write(descriptor, value.encode())
    finally:
        os.close(descriptor)


def _enable(directory: Path, controllers: Sequence[str]) -> list[str]:
    """Enable controllers for the children of a group, and return those that the kernel accepted."""
    control = directory / "cgroup.subtree_control"
    enabled = _read_words(control)
    missing = [name for name in controllers if name not in enabled]
    try:
        if missing:
            control.write_text(" ".join(f"+{name}" for name in missing))
    except OSError:
        # One write is all or nothing, and `cpu` is rejected while a real-time process runs outside the root group.
        for name in missing:
            with contextlib.suppress(OSError):
                control.write_text(f"+{name}")
        return [name for name in controllers if name in _read_words(control)]
    return list(controllers)


def _require(values: Mapping[str, str], available: Sequence[str], hint: str) -> None:
    for file in values:
        controller = file.partition(".")[0]
        if file not in WEIGHTS and controller not in available:
            raise OSError(
                f"cannot enforce the {controller} limit: this node has no cgroup controller {controller}; "
                f"{hint}, or remove the limit"
            )


def _write_values(group: Path, values: Mapping[str, str]) -> None:
    for file, value in values.items():
        if file in OPTIONAL and not (group / file).exists():
            continue
        try:
            _write(f"{group}/{file}", value)
        except OSError as error:
            cause = error.strerror if (group / file).exists() else "the kernel does not support it"
            raise OSError(f"cannot set {file} to {value}: {cause}") from error


def _confine_devices(group: Path, devices: Sequence[str]) -> None:
    _write(f"{group}/devices.deny", "a")
    _write(f"{group}/devices.allow", *DEVICES, *devices)


def device_rules(devices: Sequence[Mapping[str, str]]) -> list[str]:
    """Return the cgroup rules for the requested devices. Raises OSError for a missing path."""
    rules = []
    for device in devices:
        found = Path(device["host_path"]).stat()
        kind = "b" if (found.st_mode & 0o170000) == 0o060000 else "c"
        numbers = f"{os.major(found.st_rdev)}:{os.minor(found.st_rdev)}"
        rules.append(f"{kind} {numbers} {device['permissions'] or 'rwm'}")
    return rules


def join(group: str, root: Path = ROOT) -> None:
    """Move this process, which must have one thread, into the groups. Raises OSError."""
    for directory in folders(group, root):
        _enter(directory, root)


def join_child(group: str, own: Path, root: Path = ROOT) -> None:
    """Like `join`, but in the hierarchy TRACKING into a new group `own` below.

    What the process starts stays there, so that all of it can be found and killed.
    """
    own.mkdir(exist_ok=True)
    for directory in folders(group, root):
        if directory.relative_to(root).parts[0] in ADDED_LATER and not directory.is_dir():
            continue
        _enter(own if directory == own.parent else directory, root)


def _enter(directory: Path, root: Path) -> None:
    # The kernel waits 10 ms or more for RCU before it moves a process, but not for a thread that moves itself.
    _write(f"{directory}/{'cgroup.procs' if is_unified(root) else 'tasks'}", "0")


def members(directory: Path) -> Iterator[int]:
    """Yield the processes of a group and the groups below."""
    for place, _, _ in os.walk(directory):
        with contextlib.suppress(OSError):
            yield from (int(line) for line in (Path(place) / "cgroup.procs").read_text().split())


def kill(directory: Path) -> None:
    """Kill all processes of a group and its descendants, and wait for them. Forks are disabled first.

    Raises OSError if some survive, which only a process in uninterruptible sleep does.
    """
    if not directory.is_dir():
        return
    with contextlib.suppress(OSError):
        (directory / "pids.max").write_text("0")
    if (directory / "cgroup.kill").exists():
        (directory / "cgroup.kill").write_text("1")
    for _ in range(KILL_ROUNDS):
        left = [pid for pid in members(directory) if pid > 0]
        if not left:
            return
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(KILL_PAUSE_SECONDS)
    raise OSError(f"processes in cgroup {directory.name} are still running after SIGKILL")


def leave(own: Path) -> None:
    """Remove a group of `join_child`. Its remaining processes, such as daemons, move to the parent."""
    with contextlib.suppress(OSError):
        for pid in members(own):
            with contextlib.suppress(OSError):
                (own.parent / "cgroup.procs").write_text(str(pid))
        own.rmdir()


def oom_kills(group: str, root: Path = ROOT) -> int:
    """Return the number of OOM kills in the group."""
    directory = folder(group, "memory", root)
    for file in ("memory.events", "memory.oom_control"):
        with contextlib.suppress(OSError):
            for line in (directory / file).read_text().splitlines():
                if line.startswith("oom_kill "):
                    return int(line.split()[1])
    return 0


def oom_watch(group: str, root: Path = ROOT) -> int:
    """Return a descriptor that becomes readable at an OOM kill in a version 1 group. Raises OSError."""
    directory = folder(group, "memory", root)
    with (directory / "memory.oom_control").open() as control:
        descriptor = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        (directory / "cgroup.event_control").write_text(f"{descriptor} {control.fileno()}")
    return descriptor


def remove(group: str, root: Path = ROOT) -> None:
    """Kill the remaining processes, and remove the groups with their descendants. A group that stays busy is kept."""
    for directory in folders(group, root):
        for _ in range(REMOVE_ROUNDS):
            if _remove_tree(directory):
                break
            with contextlib.suppress(OSError):
                kill(directory)
            time.sleep(KILL_PAUSE_SECONDS)
    if group.rpartition("/")[0] == PARENT:
        prune(group, root)


def create_parents(group: str, root: Path = ROOT) -> None:
    """Create a group's parents in all hierarchies. If runc created them, `prune` would have to leave them."""
    for hierarchy in hierarchies(root):
        with contextlib.suppress(OSError):
            _make_tree((hierarchy / group).parent)


def prune(group: str, root: Path = ROOT) -> None:
    """Remove the parents of a removed group, as far as they are empty and were created by Windlass."""
    for hierarchy in hierarchies(root):
        with contextlib.suppress(OSError):
            for parent in (hierarchy / group).parents[: group.count("/")]:
                os.getxattr(parent, OWNED)
                parent.rmdir()


def _remove_tree(directory: Path) -> bool:
    """Remove a tree and return whether that succeeded. The kernel may keep a group briefly after its last process."""
    with contextlib.suppress(OSError):  # most groups have none below them, and dozens of files to list
        directory.rmdir()
        return True
    for place, _, _ in os.walk(directory, topdown=False):
        with contextlib.suppress(OSError):
            Path(place).rmdir()
    return not directory.exists()

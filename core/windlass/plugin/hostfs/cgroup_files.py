"""Reads the kernel's files about cgroups, version 1 or 2.

A process or a group may vanish at any time, so nothing raises.
"""

import os
from collections.abc import Mapping
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
PROC = Path("/proc")
_MAX_FILE_BYTES = 16_384


def read_text(path: str) -> str:
    """Read a small kernel file; '' if it is missing. This costs half as much as `Path.read_text`."""
    try:
        file = os.open(path, os.O_RDONLY)
    except OSError:
        return ""
    try:
        return os.read(file, _MAX_FILE_BYTES).decode()
    except OSError:
        return ""
    finally:
        os.close(file)


def read_number(path: str, default: int = 0) -> int:
    """Read a file with one number; `default` if it is missing, negative or `max`."""
    text = read_text(path).strip()
    return int(text) if text.isdigit() else default


def number_of(text: str, name: str, default: int = 0) -> int:
    """Return one number of a flat keyed file such as memory.stat; `default` if it is not there."""
    _, _, rest = f"\n{text}".partition(f"\n{name} ")
    value = rest.partition("\n")[0]
    return int(value) if value.isdigit() else default


def container_groups(pid: int, container_id: str, proc: Path = PROC) -> dict[str, str]:
    """Return a process's groups by controller; version 2's is under the empty name.

    A path ends at the group that is named after the container, because an init system moves pid 1 into a child of it.
    """
    found: dict[str, str] = {}
    for line in read_text(f"{proc}/{pid}/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        above, name, below = path.partition(container_id) if container_id else (path, "", "")
        found |= dict.fromkeys(controllers.split(","), above + name + below.partition("/")[0])
    return found


def freezer_path(groups: Mapping[str, str], container_id: str, root: Path = CGROUPS) -> str:
    """Return the file that would freeze a container, given its `container_groups`. Pure."""
    if container_id in groups.get("freezer", ""):  # beside version 2, the kernel may list an unused freezer
        return f"{root}/freezer{groups['freezer']}/freezer.state"
    return f"{root}{groups.get('', '')}/cgroup.freeze"

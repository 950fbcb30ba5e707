"""What this process is permitted to do on its host.

The user ID does not show it: root in a container lacks most capabilities. Nor do the capabilities alone, because a
seccomp filter, a user namespace or a read-only mount can make them useless. So the kernel is queried, with calls that
change nothing.
"""

import ctypes
import errno
import os
import socket
import sys
from collections.abc import Callable
from enum import Flag, auto
from pathlib import Path

from windlass.libc import libc

_CAPABILITY_NUMBERS = {
    "CAP_CHOWN": 0,
    "CAP_DAC_OVERRIDE": 1,
    "CAP_FOWNER": 3,
    "CAP_SETGID": 6,
    "CAP_SETUID": 7,
    "CAP_NET_ADMIN": 12,
    "CAP_SYS_CHROOT": 18,
    "CAP_SYS_PTRACE": 19,
    "CAP_SYS_ADMIN": 21,
}
_CAPABILITY_VERSION_3 = 0x20080522
_CLONE_NEWNS = 0x20000
_CLONE_NEWNET = 0x40000000
_INVALID_CLONE_FLAG = 1
_CGROUP_ROOT = Path("/sys/fs/cgroup")
_FORWARDING = Path("/proc/sys/net/ipv4/ip_forward")
_ADVERTISEMENTS = Path("/proc/sys/net/ipv6/conf/default/accept_ra")
_UID_MAP = Path("/proc/self/uid_map")


class Ability(Flag):
    """An action that needs privileges. Combine several with `|`.

    - `MOUNT`: mount file systems.
    - `NAMESPACES`: create and enter namespaces.
    - `NETWORK`: change links, routes and firewall rules.
    - `TRACE`: open the namespaces and files of any process.
    - `CGROUPS`: create cgroups.
    - `SYSCTLS`: change the network's sysctls.
    - `FORWARDING`: set the sysctls of a router, unless they already have those values.
    - `CHOWN`: give files to other users, and still change them.
    - `SWITCH_USER`: run as another user.
    - `CHROOT`: change the root directory.

    `CONTAINERS` is what isolating a container takes, `POD_NETWORK` what connecting a pod takes, and `NODE` all that a
    node uses.
    """

    MOUNT = auto()
    NAMESPACES = auto()
    NETWORK = auto()
    TRACE = auto()
    CGROUPS = auto()
    SYSCTLS = auto()
    FORWARDING = auto()
    CHOWN = auto()
    SWITCH_USER = auto()
    CHROOT = auto()

    CONTAINERS = MOUNT | NAMESPACES | NETWORK | TRACE | CGROUPS | CHOWN | SWITCH_USER
    POD_NETWORK = NAMESPACES | NETWORK | FORWARDING
    NODE = CONTAINERS | POD_NETWORK | SYSCTLS


def can(abilities: Ability) -> bool:
    """Return whether this process has all of the abilities."""
    return not _missing(abilities)


def lacking(abilities: Ability) -> str:
    """Return what this process lacks for the abilities, or ''.

    It is `root`, or a list such as `CAP_NET_ADMIN and ...`.
    """
    missing = _missing(abilities)
    if not missing:
        return ""
    if sys.platform != "linux":
        return "Linux"
    if os.geteuid() != 0:
        return "root"
    *others, last = missing
    return f"{', '.join(others)} and {last}" if others else last


def remedy() -> str:
    """Return how the user can give Windlass the abilities that it lacks, as an instruction in lower case."""
    if sys.platform != "linux":
        return "run Windlass on Linux"
    if os.geteuid() != 0:
        return "run Windlass as root (with sudo)"
    return "run Windlass on the host, or in a privileged container (`docker run --privileged`)"


def _missing(abilities: Ability) -> list[str]:
    held = _effective_capabilities()
    missing = []
    for ability in abilities:
        capabilities, probe = _REQUIREMENTS[ability]
        absent = [name for name in capabilities if name not in held]
        missing += absent or [probe()]
    return [name for name in dict.fromkeys(missing) if name]


def _effective_capabilities() -> set[str]:
    if sys.platform != "linux":
        return set()
    header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION_3, 0)
    sets = (ctypes.c_uint32 * 6)()  # the first word has the effective capabilities 0 to 31
    libc.capget(header, sets)  # a call that is denied leaves them empty
    return {name for name, number in _CAPABILITY_NUMBERS.items() if sets[0] & (1 << number)}


def _is_denied(result: int) -> bool:
    return result < 0 and ctypes.get_errno() in (errno.EPERM, errno.EACCES, errno.ENOSYS)


def _probe_mount() -> str:
    # The kernel checks the permission before it rejects a mount without a type.
    result = libc.mount(None, b"/", None, ctypes.c_ulong(0), None)
    return "permission to call mount(2)" if _is_denied(result) else ""


def _probe_namespaces() -> str:
    # A seccomp filter sees the call before the kernel rejects the flag.
    result = libc.unshare(_CLONE_NEWNS | _CLONE_NEWNET | _INVALID_CLONE_FLAG)
    return "permission to call unshare(2)" if _is_denied(result) else ""


def _probe_network() -> str:
    # Marking a socket takes privileges in the user namespace that owns the network, which may be an outer one.
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, 0)
    except OSError as error:
        if error.errno in (errno.EPERM, errno.EACCES, errno.ENOPROTOOPT):
            return "permission to configure this network namespace"
    return ""


def _probe_cgroups() -> str:
    # With version 1, systemd mounts the directory itself read-only.
    directories = [_CGROUP_ROOT / name for name in ("", "pids", "memory", "cpu")]
    hierarchies = [directory for directory in directories if os.access(directory / "cgroup.procs", os.F_OK)]
    return "" if any(map(_is_writable, hierarchies)) else f"a writable {_CGROUP_ROOT}"


def _probe_sysctls() -> str:
    return "" if _is_writable(_FORWARDING) else "a writable /proc/sys"


def _probe_forwarding() -> str:
    # A container's /proc/sys is read-only, but `docker run --sysctl` can set the values.
    if _read(_FORWARDING) == "1" and _read(_ADVERTISEMENTS) in ("", "0"):
        return ""
    return _probe_sysctls()


def _read(path: Path) -> str:
    try:
        return path.read_text().strip()
    except OSError:
        return ""


def _is_writable(path: Path) -> bool:
    return os.access(path, os.W_OK, effective_ids=True)


def _probe_other_users() -> str:
    ranges = _read(_UID_MAP).splitlines()
    if not ranges:  # no /proc, or a kernel without user namespaces
        return ""
    mapped = sum(int(line.split()[2]) for line in ranges)
    return "" if mapped > 1 else "a user namespace with more than one user ID"


def _no_probe() -> str:
    return ""


_REQUIREMENTS: dict[Ability, tuple[tuple[str, ...], Callable[[], str]]] = {
    Ability.MOUNT: (("CAP_SYS_ADMIN",), _probe_mount),
    Ability.NAMESPACES: (("CAP_SYS_ADMIN",), _probe_namespaces),
    Ability.NETWORK: (("CAP_NET_ADMIN",), _probe_network),
    Ability.TRACE: (("CAP_SYS_PTRACE",), _no_probe),
    Ability.CGROUPS: ((), _probe_cgroups),
    Ability.SYSCTLS: ((), _probe_sysctls),
    Ability.FORWARDING: ((), _probe_forwarding),
    Ability.CHOWN: (("CAP_CHOWN", "CAP_FOWNER", "CAP_DAC_OVERRIDE"), _probe_other_users),
    Ability.SWITCH_USER: (("CAP_SETUID", "CAP_SETGID"), _probe_other_users),
    Ability.CHROOT: (("CAP_SYS_CHROOT",), _no_probe),
}
"""The capabilities of each ability, and a function that returns what else is missing."""

"""Capabilities of a container's processes. Standard library only: the shim imports this."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from windlass_runtime.linux import syscalls as sys_

DEFAULT = frozenset(
    {
        "CHOWN",
        "DAC_OVERRIDE",
        "FOWNER",
        "FSETID",
        "KILL",
        "SETGID",
        "SETUID",
        "SETPCAP",
        "NET_BIND_SERVICE",
        "NET_RAW",
        "SYS_CHROOT",
        "MKNOD",
        "AUDIT_WRITE",
        "SETFCAP",
    }
)
SET_UP = DEFAULT | {"SYS_ADMIN"}
"""Enough to enter the working directory, load a seccomp filter and change the user."""
NAMES = (
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "KILL",
    "SETGID",
    "SETUID",
    "SETPCAP",
    "LINUX_IMMUTABLE",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_ADMIN",
    "NET_RAW",
    "IPC_LOCK",
    "IPC_OWNER",
    "SYS_MODULE",
    "SYS_RAWIO",
    "SYS_CHROOT",
    "SYS_PTRACE",
    "SYS_PACCT",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_NICE",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "MKNOD",
    "LEASE",
    "AUDIT_WRITE",
    "AUDIT_CONTROL",
    "SETFCAP",
    "MAC_OVERRIDE",
    "MAC_ADMIN",
    "SYSLOG",
    "WAKE_ALARM",
    "BLOCK_SUSPEND",
    "AUDIT_READ",
    "PERFMON",
    "BPF",
    "CHECKPOINT_RESTORE",
)


def _plain(name: str) -> str:
    return name.upper().removeprefix("CAP_")


def allowed(add: Sequence[str], drop: Sequence[str], *, privileged: bool = False) -> frozenset[str]:
    """Return a container's capabilities. An unknown name is ignored, as in runc. Pure."""
    if privileged:
        return frozenset(NAMES)
    added = {_plain(name) for name in add}
    dropped = {_plain(name) for name in drop}
    # In containerd's order: add ALL, drop ALL, add by name, drop by name.
    start = set(NAMES if "ALL" in added else DEFAULT)
    if "ALL" in dropped:
        start.clear()
    return frozenset({*start, *added} - dropped).intersection(NAMES)


def withheld() -> frozenset[str]:
    """Return the capabilities of this kernel that are outside this process's bounding set."""
    last = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
    bounding = int(Path("/proc/self/status").read_text().partition("CapBnd:")[2].split()[0], 16)
    return frozenset(name for number, name in enumerate(NAMES[: last + 1]) if not bounding & 1 << number)


def available() -> frozenset[str]:
    """Return the capabilities that this process can pass on."""
    held = sys_.permitted_capabilities()
    return frozenset(name for number, name in enumerate(NAMES) if held & 1 << number) - withheld()


def is_held(name: str) -> bool:
    """Return whether this process has a capability."""
    return bool(sys_.permitted_capabilities() & 1 << NAMES.index(name))


def confine(kept: Sequence[str]) -> None:
    """Drop all other capabilities from the bounding set, which limits the program after its exec. Raises OSError.

    Until the exec, only `kept` and `SET_UP` are effective. With all capabilities, a path that the pod chooses could
    lead to the node's files through /proc/PID/root of one of our processes.
    """
    held = sys_.permitted_capabilities()
    sys_.set_capabilities(held, held & _bits({*kept, *SET_UP}))
    for number, name in enumerate(NAMES):
        if name not in kept:
            sys_.drop_from_bounding_set(number)


def keep_only(kept: Sequence[str]) -> None:
    """Drop all other capabilities, after the setup. Raises OSError."""
    held = sys_.permitted_capabilities() & _bits(kept)
    sys_.set_capabilities(held, held)


def _bits(names: Iterable[str]) -> int:
    return sum(1 << NAMES.index(name) for name in names)

"""Compiles seccomp filters: the default profile, and profile files in the JSON format of Docker and OCI.

The default denies the same calls as Docker's (see docs.docker.com/engine/security/seccomp), but is written as a deny
list. Calls that are newer than the table fail with ENOSYS, so that programs fall back to older ones.
"""

import functools
import json
import platform
from collections.abc import Mapping, Sequence
from importlib import resources
from pathlib import Path
from typing import Any

from windlass import RuntimeDriverError
from windlass_runtime.linux.bpf import Condition, compile_filter

Cases = list[tuple[Sequence[Condition], int]]
DEFAULT_PROFILE = "runtime/default"
UNCONFINED = "unconfined"
LOCALHOST = "localhost/"
MAX_PROFILE = 1 << 20
ALLOW = 0x7FFF0000
ERRNO = 0x00050000
EPERM = 1
ENOSYS = 38
ACTIONS = {
    "SCMP_ACT_ALLOW": ALLOW,
    "SCMP_ACT_LOG": 0x7FFC0000,
    "SCMP_ACT_TRAP": 0x00030000,
    "SCMP_ACT_KILL": 0,
    "SCMP_ACT_KILL_THREAD": 0,
    "SCMP_ACT_KILL_PROCESS": 0x80000000,
}
OPERATORS = {f"SCMP_CMP_{name}": name.lower() for name in ("EQ", "NE", "LT", "LE", "GT", "GE", "MASKED_EQ")}
ARCHITECTURES = {
    "x86_64": (0xC000003E, "amd64", "SCMP_ARCH_X86_64"),
    "aarch64": (0xC00000B7, "arm64", "SCMP_ARCH_AARCH64"),
}
NEW_NAMESPACES = 0x7E020000
"""All CLONE_NEW* flags of clone, unshare and setns."""
AF_ALG = 38
AF_VSOCK = 40
AF_MCTP = 45
"""The last socket family that is allowed."""
PERSONALITIES = (0, 8, 0x20000, 0x20008, 0xFFFFFFFF)
DENIED: Mapping[str, tuple[str, ...]] = {
    "": (
        "add_key",
        "keyctl",
        "request_key",
        "kexec_load",
        "kexec_file_load",
        "migrate_pages",
        "move_pages",
        "nfsservctl",
        "swapon",
        "swapoff",
        "sysfs",
        "_sysctl",
        "uselib",
        "userfaultfd",
        "ustat",
        "vm86",
        "pivot_root",
        "create_module",
        "get_kernel_syms",
        "query_module",
        "afs_syscall",
        "getpmsg",
        "putpmsg",
        "security",
        "tuxcall",
        "vserver",
    ),
    "DAC_READ_SEARCH": ("open_by_handle_at",),
    "SYS_ADMIN": (
        "fanotify_init",
        "fsconfig",
        "fsmount",
        "fsopen",
        "fspick",
        "lookup_dcookie",
        "mount",
        "mount_setattr",
        "move_mount",
        "open_tree",
        "quotactl",
        "quotactl_fd",
        "setdomainname",
        "sethostname",
        "setns",
        "umount2",
        "unshare",
    ),
    "SYS_BOOT": ("reboot",),
    "SYS_CHROOT": ("chroot",),
    "SYS_MODULE": ("delete_module", "init_module", "finit_module"),
    "SYS_NICE": ("get_mempolicy", "mbind", "set_mempolicy", "set_mempolicy_home_node"),
    "SYS_PACCT": ("acct",),
    "SYS_PTRACE": ("kcmp", "pidfd_getfd", "process_madvise"),
    "SYS_RAWIO": ("iopl", "ioperm"),
    "SYS_TIME": ("settimeofday", "clock_settime"),
    "SYS_TTY_CONFIG": ("vhangup",),
    "BPF|SYS_ADMIN": ("bpf",),
    "PERFMON|SYS_ADMIN": ("perf_event_open",),
    "SYSLOG|SYS_ADMIN": ("syslog",),
    "!": ("io_uring_setup", "io_uring_enter", "io_uring_register"),
}
"""The calls that are denied without one of these capabilities. "" and "!" are always denied, the latter with ENOSYS."""


@functools.cache
def numbers() -> Mapping[str, int]:
    """Return this machine's system calls by name. Raises RuntimeDriverError for an unknown architecture."""
    table = json.loads((resources.files(__package__) / "syscalls.json").read_text())
    if platform.machine() not in table:
        message = f"seccomp profiles are not supported on {platform.machine()}"
        raise RuntimeDriverError(message, reason="CreateContainerError")
    return dict(table[platform.machine()])


@functools.lru_cache(maxsize=64)
def default_program(capabilities: frozenset[str]) -> bytes:
    """Compile the default profile for a container's capabilities."""
    plain, conditional = _default_rules(capabilities)
    architecture = ARCHITECTURES[platform.machine()][0]
    return compile_filter(architecture, ERRNO | ENOSYS, plain, conditional)


def _default_rules(capabilities: frozenset[str]) -> tuple[dict[int, int], dict[int, Cases]]:
    """Return the action for each call, and the cases of the calls whose arguments decide."""
    table = numbers()
    plain = dict.fromkeys(table.values(), ALLOW)
    conditional: dict[int, Cases] = {}
    for needed, names in DENIED.items():
        if not capabilities.intersection(needed.split("|")):
            action = ERRNO | (ENOSYS if needed == "!" else EPERM)
            plain.update({table[name]: action for name in names if name in table})
    if "SYS_ADMIN" not in capabilities:
        without = [Condition(0, "masked_eq", NEW_NAMESPACES, 0)]
        flags = [1 << bit for bit in range(32) if NEW_NAMESPACES & 1 << bit]
        denied: Cases = [([Condition(0, "masked_eq", flag, flag)], ERRNO | EPERM) for flag in flags]
        conditional[table["clone"]] = [(without, ALLOW), *denied]
        plain[table["clone3"]] = ERRNO | ENOSYS  # a filter cannot read its flags, which are behind a pointer
    conditional[table["socket"]] = _socket_cases()
    allowed = [([Condition(0, "eq", value)], ALLOW) for value in PERSONALITIES]
    conditional[table["personality"]] = [*allowed, ((), ERRNO | EPERM)]
    return plain, conditional


def _socket_cases() -> Cases:
    """Allow all families but the kernel's cryptography and the hypervisor's channel.

    No allowed range is open at the top: a filter compares 64 bits, but the kernel ignores the upper 32. Each case has
    one condition, because runc treats several conditions on one argument as alternatives.
    """
    cases: Cases = [([Condition(0, "lt", AF_ALG)], ALLOW)]
    for family in range(AF_ALG, AF_MCTP + 1):
        action = ERRNO | EPERM if family in (AF_ALG, AF_VSOCK) else ALLOW
        cases.append(([Condition(0, "eq", family)], action))
    cases.append(([Condition(0, "gt", AF_MCTP)], ERRNO | EPERM))
    return cases


def _action(name: str, errno: int) -> int:
    if name == "SCMP_ACT_ERRNO":
        return ERRNO | (errno & 0xFFFF)
    if name not in ACTIONS:
        raise ValueError(f"action {name!r} is not supported")
    return ACTIONS[name]


def _applies(rule: Mapping[str, Any], capabilities: frozenset[str]) -> bool:
    """Return whether a rule applies, according to Docker's `includes` and `excludes`."""
    architecture = ARCHITECTURES[platform.machine()][1]
    caps = {f"CAP_{name}" for name in capabilities}
    includes = rule.get("includes") or {}
    excludes = rule.get("excludes") or {}
    if includes.get("caps") and not caps.issuperset(includes["caps"]):
        return False
    if includes.get("arches") and architecture not in includes["arches"]:
        return False
    return not (caps.intersection(excludes.get("caps") or ()) or architecture in (excludes.get("arches") or ()))


def compile_profile(profile: Mapping[str, Any], capabilities: frozenset[str]) -> bytes:
    """Compile a profile. Raises ValueError, KeyError, TypeError for one that is malformed. Unknown names are skipped.

    They are calls of other architectures or newer kernels, which every runtime skips.
    """
    architecture, _, own_name = ARCHITECTURES[platform.machine()]
    default = _action(profile["defaultAction"], int(profile.get("defaultErrnoRet") or EPERM))
    listed = profile.get("architectures") or [own_name]
    if own_name not in listed:
        raise ValueError(f"the profile is for {', '.join(listed)} only")
    table = numbers()
    plain: dict[int, int] = {}
    conditional: dict[int, list[tuple[list[Condition], int]]] = {}
    for rule in profile.get("syscalls") or ():
        if not _applies(rule, capabilities):
            continue
        action = _action(rule["action"], int(rule.get("errnoRet") or EPERM))
        conditions = [_condition(argument) for argument in rule.get("args") or ()]
        for number in [table[name] for name in rule.get("names") or [rule["name"]] if name in table]:
            if conditions:
                conditional.setdefault(number, []).append((conditions, action))
            else:
                plain[number] = action
    merged = {n: [*rules, *([((), plain[n])] if n in plain else [])] for n, rules in conditional.items()}
    return compile_filter(architecture, default, plain, dict(merged))


def _condition(argument: Mapping[str, Any]) -> Condition:
    operator = OPERATORS.get(argument["op"])
    index = int(argument["index"])
    if operator is None or not 0 <= index < 6:
        raise ValueError(f"argument {argument!r} is not supported")
    return Condition(index, operator, int(argument["value"]) & (2**64 - 1), int(argument.get("valueTwo") or 0))


def program_for(profile: str, capabilities: frozenset[str]) -> bytes:
    """Return the filter for a container's profile; empty if it is unconfined. Raises RuntimeDriverError."""
    if profile in ("", UNCONFINED):
        return b""
    if profile in (DEFAULT_PROFILE, "docker/default"):
        return default_program(capabilities)
    if not profile.startswith(LOCALHOST):
        raise RuntimeDriverError(f"invalid seccomp profile {profile!r}", reason="CreateContainerError")
    path = Path(profile.removeprefix(LOCALHOST))
    try:
        with path.open("rb") as file:
            text = file.read(MAX_PROFILE + 1)
        return compile_profile(json.loads(text[:MAX_PROFILE]), capabilities)
    except (OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
        message = f"cannot load seccomp profile {str(path)!r}: {error}"
        raise RuntimeDriverError(message, reason="CreateContainerError") from error


def oci_profile(profile: str, capabilities: frozenset[str]) -> dict[str, Any] | None:
    """Return a profile that `program_for` has accepted as an OCI runtime reads it; None if it is unconfined."""
    if profile in ("", UNCONFINED):
        return None
    if not profile.startswith(LOCALHOST):
        return _default_oci_profile(capabilities)
    loaded = json.loads(Path(profile.removeprefix(LOCALHOST)).read_bytes())
    # An OCI runtime would ignore Docker's conditions, and so allow what they deny.
    rules = [rule for rule in loaded.get("syscalls") or () if _applies(rule, capabilities)]
    return {**loaded, "syscalls": [{**rule, "names": rule.get("names") or [rule["name"]]} for rule in rules]}


def _default_oci_profile(capabilities: frozenset[str]) -> dict[str, Any]:
    """Return the rules of `default_program`.

    The format has no rule for "all other arguments", so a personality that is not allowed fails with ENOSYS.
    """
    plain, conditional = _default_rules(capabilities)
    names = {number: name for name, number in numbers().items()}
    rules = []
    for wanted in (ALLOW, ERRNO | EPERM):
        calls = [names[number] for number, action in plain.items() if action == wanted and number not in conditional]
        rules.append({"names": calls, **_oci_action(wanted)})
    for number, cases in conditional.items():
        for conditions, action in cases:
            if conditions:
                arguments = [_oci_argument(condition) for condition in conditions]
                rules.append({"names": [names[number]], **_oci_action(action), "args": arguments})
    return {"defaultAction": "SCMP_ACT_ERRNO", "defaultErrnoRet": ENOSYS, "syscalls": rules}


def _oci_action(action: int) -> dict[str, Any]:
    if action == ALLOW:
        return {"action": "SCMP_ACT_ALLOW"}
    return {"action": "SCMP_ACT_ERRNO", "errnoRet": action & ~ERRNO}


def _oci_argument(condition: Condition) -> dict[str, Any]:
    operator = f"SCMP_CMP_{condition.operator.upper()}"
    return {"index": condition.index, "op": operator, "value": condition.value, "valueTwo": condition.second}

"""Checks a pod's sysctls. Each must be safe, or be namespaced and allowed by the node. Pure."""

from collections.abc import Sequence

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of

NAMESPACED_SYSCTLS = "windlass.dev/namespaced-sysctls"
"""Lifts only the node's list. The sysctls are still in the pod's spec, where Pod Security checks them."""
SAFE = frozenset(
    {
        "kernel.shm_rmid_forced",
        "net.ipv4.ip_local_port_range",
        "net.ipv4.tcp_syncookies",
        "net.ipv4.ping_group_range",
        "net.ipv4.ip_unprivileged_port_start",
        "net.ipv4.ip_local_reserved_ports",
        "net.ipv4.tcp_keepalive_time",
        "net.ipv4.tcp_fin_timeout",
        "net.ipv4.tcp_keepalive_intvl",
        "net.ipv4.tcp_keepalive_probes",
        "net.ipv4.tcp_rmem",
        "net.ipv4.tcp_wmem",
    }
)
IPC = ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.")


def normal(name: str) -> str:
    """Return a sysctl's name with dots, whichever separator it was written with."""
    slash = name.find("/")
    dot = name.find(".")
    if slash < 0 or 0 <= dot < slash:
        return name
    return name.translate(str.maketrans("./", "/."))


def sysctls_of(pod: ObjView) -> dict[str, str]:
    """Return the pod's sysctls by normalized name."""
    context = pod["spec"].get("securityContext") or {}
    return {normal(str(entry["name"])): str(entry["value"]) for entry in context.get("sysctls") or ()}


def forbidden(pod: ObjView, allowed_unsafe: Sequence[str] = (), *, may_opt_in: bool = True) -> str:
    """Return why the pod's sysctls are rejected, or ''. A pattern may end with `*`."""
    spec = pod["spec"]
    if may_opt_in and annotations_of(pod).get(NAMESPACED_SYSCTLS) == "true":
        allowed_unsafe = ["*"]
    for name in sysctls_of(pod):
        ipc = name.startswith(IPC)
        net = name.startswith("net.")
        if net and spec.get("hostNetwork"):
            return f'forbidden sysctl: "{name}" not allowed with host net enabled'
        if ipc and spec.get("hostIPC"):
            return f'forbidden sysctl: "{name}" not allowed with host ipc enabled'
        if name not in SAFE and not any(_matches(name, pattern) for pattern in allowed_unsafe if ipc or net):
            return f'forbidden sysctl: "{name}" not allowlisted'
    return ""


def _matches(name: str, pattern: str) -> bool:
    return name.startswith(pattern[:-1]) if pattern.endswith("*") else name == pattern

"""The settings that pods start with, whichever shell started the agent. Standard library only."""

import contextlib
import fcntl
import os
import resource
import signal
import socket
import struct
from pathlib import Path

from windlass_runtime.linux import syscalls as sys_

UMASK = 0o022
UNLIMITED = resource.RLIM_INFINITY
LIMITS = {
    resource.RLIMIT_AS: (UNLIMITED, UNLIMITED),
    resource.RLIMIT_CORE: (0, UNLIMITED),
    resource.RLIMIT_CPU: (UNLIMITED, UNLIMITED),
    resource.RLIMIT_DATA: (UNLIMITED, UNLIMITED),
    resource.RLIMIT_FSIZE: (UNLIMITED, UNLIMITED),
    resource.RLIMIT_MEMLOCK: (8 << 20, 8 << 20),
    resource.RLIMIT_NOFILE: (1 << 20, 1 << 20),
    resource.RLIMIT_NPROC: (UNLIMITED, UNLIMITED),
    resource.RLIMIT_STACK: (8 << 20, UNLIMITED),
}
"""Soft and hard limits. CPU, memory and processes are limited by cgroups instead."""
LAST_GROUP = 2**31 - 1
IGNORED_SIGNALS = (signal.SIGCHLD, signal.SIGINT, signal.SIGPIPE, signal.SIGXFSZ)
"""The launcher ignores these: SIGCHLD so that the kernel reaps its children, and the last two as Python does."""
SIOCSIFFLAGS = 0x8914
IFF_UP = 1


def apply() -> None:
    """Set the umask, priority, signals and resource limits that this process and its children will have."""
    os.umask(UMASK)
    for number in set(range(1, signal.NSIG)) - {signal.SIGKILL, signal.SIGSTOP, *IGNORED_SIGNALS}:
        sys_.default_signal_action(number)
    for number in IGNORED_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, 0)
    for kind, (soft, hard) in LIMITS.items():
        try:
            resource.setrlimit(kind, (soft, hard))
        except ValueError:  # raising a hard limit takes CAP_SYS_RESOURCE
            allowed = resource.getrlimit(kind)[1]
            with contextlib.suppress(ValueError):
                resource.setrlimit(kind, (allowed if soft == UNLIMITED else min(soft, allowed), allowed))


def set_ulimit(name: str, soft: int, hard: int) -> None:
    """Set a resource limit, such as `nofile`. Raises OSError."""
    try:
        resource.setrlimit(getattr(resource, f"RLIMIT_{name.upper()}"), (soft, hard))
    except ValueError as error:
        raise OSError(f"cannot set the limit {name} to {soft}:{hard}: {error}") from error


def enable_loopback() -> None:
    """Bring up the loopback interface of this thread's network namespace. Raises OSError."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def apply_to_network(last_group: int = LAST_GROUP) -> None:
    """Prepare a new network namespace, which this process is in. Raises OSError.

    Every user may listen on any port and send pings, as with Docker and containerd 2.
    """
    enable_loopback()
    with contextlib.suppress(OSError):  # an agent that is itself in a user namespace does not have all groups
        set_sysctl("net.ipv4.ip_unprivileged_port_start", "0")
        set_sysctl("net.ipv4.ping_group_range", f"0 {last_group}")


def set_sysctl(name: str, value: str) -> None:
    """Set a sysctl. A slash in its name stands for a dot in the path, as in `net.ipv4.conf.eth0/7.rp_filter`."""
    with sys_.describing(f"cannot set sysctl {name} to {value!r}"):
        Path("/proc/sys", name.translate(str.maketrans("./", "/."))).write_text(value)

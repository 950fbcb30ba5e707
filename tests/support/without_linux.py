"""Remove from this interpreter what macOS lacks. Import it first, in a process of its own."""

import errno
import fcntl
import importlib
import os
import re
import resource
import select
import signal
import socket
import sys
import sysconfig
import time

LINUX_PATHS = ("/proc", "/sys/", "/dev/shm")
LINUX_ONLY = {
    os: r"""pidfd_open | P_PIDFD | waitid | memfd_create | eventfd\w* | pipe2 | splice | copy_file_range | unshare | setns | CLONE_\w+
        | sched_[gs]et\w+ | fdatasync | posix_f(allocate|advise) | getrandom | \w+xattr | [gs]etres[ug]id
        | O_(PATH|TMPFILE|DIRECT|NOATIME|LARGEFILE)""",
    socket: r"""TCP_(KEEPIDLE|USER_TIMEOUT|QUICKACK|CORK|INFO|DEFER_ACCEPT) | SO_(PEERCRED|PASSCRED|MARK|PRIORITY|DOMAIN|PROTOCOL)
        | SO_BINDTODEVICE | AF_(NETLINK|PACKET) | NETLINK_\w+ | SOCK_(CLOEXEC|NONBLOCK) | IP_TRANSPARENT | MSG_MORE""",
    select: r"epoll | EPOLL\w+ | POLLRDHUP",
    signal: r"pidfd_send_signal | sigwaitinfo | sigtimedwait | SIG(RTMIN|RTMAX|PWR|STKFLT|CLD|POLL)",
    fcntl: r"F_[GS]ETPIPE_SZ | F_\w*SEAL\w* | F_OFD_\w+",
    resource: r"prlimit | RLIMIT_(MSGQUEUE|NICE|RTPRIO|RTTIME|SIGPENDING) | RUSAGE_THREAD",
    errno: r"ENONET | EBADFD | EREMOTEIO | ENOKEY | EUCLEAN | ENOMEDIUM",
    time: r"CLOCK_(BOOTTIME|TAI)",
}


def _reject_linux(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(LINUX_PATHS):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), arguments[0])
    if event == "ctypes.dlopen" and ".so" in str(arguments[0]):
        raise OSError(f"dlopen({arguments[0]}): no such file")
    if event == "ctypes.dlsym" and re.fullmatch(
        r"prctl|setns|unshare|umount2|malloc_trim|mallopt|inotify_\w+", arguments[1]
    ):
        raise AttributeError(f"dlsym({arguments[1]}): symbol not found")


def _reject_limit(*_):
    raise ValueError("current limit exceeds maximum limit")


def simulate():
    sysconfig.get_config_vars()  # its data file is named after the real platform
    importlib.import_module("ctypes")  # on macOS it calls into the system
    resource.setrlimit, access = _reject_limit, os.access
    os.access = lambda path, mode, **options: not str(path).startswith(LINUX_PATHS) and access(path, mode, **options)
    for module, pattern in LINUX_ONLY.items():
        for name in [name for name in vars(module) if re.fullmatch(pattern, name, re.VERBOSE)]:
            delattr(module, name)
    sys.modules.pop("selectors", None)  # it has chosen epoll
    sys.modules["_scproxy"] = type(sys)("_scproxy")
    vars(sys.modules["_scproxy"]).update(_get_proxy_settings=dict, _get_proxies=dict)
    sys.platform = "darwin"
    sys.addaudithook(_reject_linux)

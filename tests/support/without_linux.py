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
import tomllib
from pathlib import Path

LINUX_PATHS = ("/proc", "/sys/", "/dev/shm")
MODULES = {"dbus-fast": "dbus_fast", "proto-plus": "proto", "protobuf": "google.protobuf"}
"""The libraries whose module has another name."""
OPEN_FILES = 256
MAX_OPEN_FILES = 10_240
MAX_SOCKET_PATH_BYTES = 103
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
        r"syscall|syncfs|prctl|setns|unshare|umount2|malloc_trim|mallopt|inotify_\w+", arguments[1]
    ):
        raise AttributeError(f"dlsym({arguments[1]}): symbol not found")
    if event in ("socket.bind", "socket.connect"):
        _check_address(arguments[1])


def _check_address(address):
    if isinstance(address, tuple):
        if address[0].startswith("127.") and address[0] != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
    elif os.fsencode(address).startswith(b"\0"):
        raise FileNotFoundError(errno.ENOENT, "there are no abstract sockets")
    elif len(os.fsencode(address)) > MAX_SOCKET_PATH_BYTES:
        raise OSError("AF_UNIX path too long")


def _limit_resources():
    set_limit = resource.setrlimit

    def set_checked(kind, limits):
        if kind != resource.RLIMIT_NOFILE or limits[0] > MAX_OPEN_FILES:
            raise ValueError("current limit exceeds maximum limit")
        set_limit(kind, limits)

    set_limit(resource.RLIMIT_NOFILE, (OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    resource.setrlimit = set_checked


def _hide_paths():
    """Cover the calls that raise no audit event."""
    access = os.access
    stat = os.stat

    def stat_checked(path, **options):
        _reject_linux("open", [path])
        return stat(path, **options)

    os.access = lambda path, mode, **options: not str(path).startswith(LINUX_PATHS) and access(path, mode, **options)
    os.stat = stat_checked
    for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        supported.add(stat_checked)


def _hide_node_libraries():
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())
    for line in project["tool"]["windlass"]["dependencies"]:
        if line.endswith("sys_platform == 'linux'"):
            name = re.match(r"[\w-]+", line)[0]
            sys.modules[MODULES.get(name, name)] = None


def variables_for(directory, platform="darwin"):
    """Return the variables with which a Python process and its children call `simulate`. It writes into `directory`."""
    source = f"import runpy; runpy.run_path({__file__!r})['simulate']({platform!r})"
    (directory / "sitecustomize.py").write_text(source)
    return {"PYTHONPATH": str(directory)}


def simulate(platform="darwin"):
    sysconfig.get_config_vars()  # its data file is named after the real platform
    importlib.import_module("ctypes")  # on macOS it calls into the system
    _limit_resources()
    _hide_paths()
    _hide_node_libraries()
    for module, pattern in LINUX_ONLY.items():
        for name in [name for name in vars(module) if re.fullmatch(pattern, name, re.VERBOSE)]:
            delattr(module, name)
    os.process_cpu_count = os.cpu_count  # it has chosen sched_getaffinity
    sys.modules.pop("selectors", None)  # it has chosen epoll
    sys.modules["_scproxy"] = type(sys)("_scproxy")
    vars(sys.modules["_scproxy"]).update(_get_proxy_settings=dict, _get_proxies=dict)
    sys.platform = platform
    sys.addaudithook(_reject_linux)

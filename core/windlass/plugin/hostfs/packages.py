"""Hints that name this machine's package manager and its package names. Nothing is installed here.

Callers use Debian's names. A package that is not in the table is taken to have the same name everywhere.
"""

import platform
import shutil
import sys

_COMMANDS = {
    "apt": "apt install",
    "dnf": "dnf install",
    "zypper": "zypper install",
    "pacman": "pacman -S",
    "apk": "apk add",
    "brew": "brew install",
}
_MANAGERS = {
    "debian": "apt",
    "ubuntu": "apt",
    "fedora": "dnf",
    "rhel": "dnf",
    "suse": "zypper",
    "sles": "zypper",
    "arch": "pacman",
    "alpine": "apk",
}
"""By the `ID` or `ID_LIKE` of os-release."""
_NAMES = {
    "busybox-static": {"dnf": "busybox", "pacman": "busybox", "brew": ""},
    "containerd": {"zypper": "containerd containerd-ctr", "apk": "containerd containerd-ctr", "brew": ""},
    "containernetworking-plugins": {"zypper": "cni-plugins", "pacman": "cni-plugins", "apk": "cni-plugins", "brew": ""},
    "dbus": {"zypper": "dbus-1"},
    "docker.io": {"dnf": "moby-engine", "zypper": "docker", "pacman": "docker", "apk": "docker", "brew": "docker"},
    "e2fsprogs": {"apk": "e2fsprogs e2fsprogs-extra"},
    "iproute2": {"dnf": "iproute", "brew": ""},
    "libnginx-mod-http-lua": {
        "dnf": "",
        "zypper": "",
        "pacman": "",
        "apk": "nginx-mod-http-lua",
        "brew": "",
    },
    "mount": {"dnf": "util-linux", "zypper": "util-linux", "pacman": "util-linux", "apk": "util-linux", "brew": ""},
    "nfs-common": {"dnf": "nfs-utils", "zypper": "nfs-client", "pacman": "nfs-utils", "apk": "nfs-utils", "brew": ""},
    "nginx-core": {"zypper": "nginx", "pacman": "nginx", "apk": "nginx", "brew": "nginx"},
    "nvidia-container-toolkit-base": {"pacman": "nvidia-container-toolkit", "apk": "", "brew": ""},
    "openssh-client": {"dnf": "openssh-clients", "zypper": "openssh-clients", "pacman": "openssh", "brew": "openssh"},
    "wireguard-go": {"dnf": "", "zypper": "", "pacman": ""},
}
"""The names that differ from Debian's. An empty one means that no package is known."""


def package_manager() -> str:
    """Return `apt`, `dnf`, `zypper`, `pacman`, `apk` or `brew`, or '' if this machine has none of them."""
    if sys.platform == "darwin":
        return "brew"
    try:
        release = platform.freedesktop_os_release()
    except OSError, UnicodeError:
        release = {}
    # The distribution comes first, because Debian has a package of dnf, and Fedora one of apt.
    for name in (release.get("ID", ""), *release.get("ID_LIKE", "").split()):
        if name in _MANAGERS:
            return _MANAGERS[name]
    return next((manager for manager in _COMMANDS if shutil.which(manager)), "")


def install_command(*packages: str, manager: str = "") -> str:
    """Return the command that installs packages, or '' if none is known. Pass Debian's names.

    `manager` is a result of `package_manager`, by default that of this machine.
    """
    manager = manager or package_manager()
    names = [_NAMES.get(package, {}).get(manager, package) for package in packages]
    if not manager or not all(names):
        return ""
    return " ".join([_COMMANDS[manager], *dict.fromkeys(names)])


def install_hint(*packages: str) -> str:
    """Return advice for an error message, such as "run `dnf install iproute`" for Debian's package `iproute2`."""
    command = install_command(*packages)
    if command:
        return f"run `{command}`"
    return f"install the equivalent of Debian's {' and '.join(packages)}"

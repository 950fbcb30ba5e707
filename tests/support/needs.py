"""What a test can need from the machine, and the only ways to skip a test.

A test that the machine cannot run is *unavailable*: it is skipped, and with CI=true it fails. A case that no machine's
set-up could make meaningful is *not applicable*, and is skipped in CI too. Prefer not to collect such a case.

Each `lacks` function returns what is missing, or '' if nothing is.
"""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

import pytest

from tests.support.browser import find_chromium
from tests.support.repository import ROOT
from windlass.plugin.hostfs.privileges import Ability, lacking
from windlass.testing.dockerd import busybox_path

PRIVILEGED_MARKERS = (
    "root", "docker", "containerd", "cni", "wireguard", "apt", "debootstrap", "sshd", "systemd", "firewalls",
)  # fmt: skip
"""Their tests need all the privileges of a node."""
IS_CI = os.environ.get("CI") == "true"
NOT_APPLICABLE = "does not apply"


def unavailable(reason: str) -> NoReturn:
    """End a test that this machine cannot run."""
    if IS_CI:
        pytest.fail(f"{reason}. With CI=true nothing is skipped; CI=false allows it", pytrace=False)
    pytest.skip(reason, allow_module_level=True)


def unavailable_if(condition: bool, reason: str) -> pytest.MarkDecorator:
    """Mark a test that needs something for which there is no marker."""
    return pytest.mark.unavailable(condition, reason)


def not_applicable(reason: str) -> NoReturn:
    """End a test that has nothing to check, by design."""
    pytest.skip(f"{NOT_APPLICABLE}: {reason}")


def not_applicable_if(condition: bool, reason: str) -> pytest.MarkDecorator:
    """Mark a test that has nothing to check, by design."""
    return pytest.mark.skipif(condition, reason=f"{NOT_APPLICABLE}: {reason}")


def lacks(abilities: Ability) -> str:
    missing = lacking(abilities)
    return f"needs {missing}" if missing else ""


def needs(abilities: Ability) -> pytest.MarkDecorator:
    """Mark a test that needs fewer privileges than the marker `root` stands for."""
    reason = lacks(abilities)
    return unavailable_if(bool(reason), reason)


def lacks_root() -> str:
    return lacks(Ability.NODE)


def lacks_private_network() -> str:
    return lacks(Ability.POD_NETWORK | Ability.SYSCTLS) or _lacks_ip()


def _lacks_ip() -> str:
    return "" if shutil.which("ip") else "needs Debian package iproute2"


def _lacks_docker() -> str:
    return "" if shutil.which("dockerd") else "needs dockerd (Debian package docker.io)"


def _lacks_zookeeper() -> str:
    if not shutil.which("java"):
        return "needs a Java runtime"
    return "" if Path("/usr/share/java/zookeeper.jar").exists() else "needs Debian package zookeeper"


def _lacks_kubectl() -> str:
    return "" if shutil.which("kubectl") else "needs kubectl"


def _lacks_busybox() -> str:
    return "" if busybox_path() else "needs Debian package busybox-static"


def _lacks_dbus() -> str:
    return "" if shutil.which("dbus-daemon") else "needs dbus-daemon (Debian package dbus)"


def _lacks_firewalls() -> str:
    if not (ROOT / "build/firewalls").is_dir():
        return "needs ufw and firewalld in build/firewalls: run `.ci/setup firewalls`"
    return _lacks_dbus()


def _lacks_nginx() -> str:
    return "" if shutil.which("nginx") or Path("/usr/sbin/nginx").exists() else "needs Debian package nginx"


def _lacks_nginx_lua() -> str:
    found = Path("/usr/lib/nginx/modules/ngx_http_lua_module.so").exists()
    return "" if found else "needs Debian package libnginx-mod-http-lua"


def _lacks_bind() -> str:
    return "" if shutil.which("named") or shutil.which("/usr/sbin/named") else "needs Debian package bind9"


def _lacks_pebble() -> str:
    return "" if shutil.which("pebble") else "needs Debian package pebble"


def _lacks_wireguard() -> str:
    found = shutil.which("wireguard-go") or Path("/sys/module/wireguard").exists()
    return "" if found else "needs the kernel module wireguard, or Debian package wireguard-go"


def _lacks_cni() -> str:
    found = Path("/usr/lib/cni/bridge").exists()
    return "" if found else "needs Debian package containernetworking-plugins"


def _lacks_chromium() -> str:
    return "" if find_chromium() else "needs Debian package chromium, or Google Chrome; Ubuntu's snap does not work"


def _lacks_containerd() -> str:
    return "" if shutil.which("containerd") else "needs Debian package containerd"


def _lacks_crun() -> str:
    return "" if shutil.which("crun") else "needs Debian package crun"


def _lacks_registry() -> str:
    return "" if shutil.which("docker-registry") else "needs Debian package docker-registry"


def _lacks_apt() -> str:
    return "" if shutil.which("apt-get") else "needs Debian or Ubuntu"


def _lacks_debootstrap() -> str:
    return "" if shutil.which("debootstrap") else "needs Debian package debootstrap"


NEEDS: dict[str, Callable[[], str]] = {
    "root": _lacks_ip,
    "docker": _lacks_docker,
    "zookeeper": _lacks_zookeeper,
    "kubectl": _lacks_kubectl,
    "busybox": _lacks_busybox,
    "dbus": _lacks_dbus,
    "firewalls": _lacks_firewalls,
    "apt": _lacks_apt,
    "debootstrap": _lacks_debootstrap,
    "nginx": _lacks_nginx,
    "nginx_lua": _lacks_nginx_lua,
    "pebble": _lacks_pebble,
    "bind": _lacks_bind,
    "cni": _lacks_cni,
    "wireguard": _lacks_wireguard,
    "chromium": _lacks_chromium,
    "containerd": _lacks_containerd,
    "crun": _lacks_crun,
    "registry": _lacks_registry,
    "skopeo": lambda: "" if shutil.which("skopeo") else "needs Debian package skopeo",
    "rclone": lambda: (
        ""
        if shutil.which("rclone") and shutil.which("fusermount3") and Path("/dev/fuse").exists()
        else "needs /dev/fuse, and Debian packages rclone and fuse3"
    ),
    "restic": lambda: "" if shutil.which("restic") else "needs Debian package restic",
    "promtool": lambda: "" if shutil.which("promtool") else "needs Debian package promtool or prometheus",
    "openssl": lambda: "" if shutil.which("openssl") else "needs Debian package openssl",
    "sqlite3": lambda: "" if shutil.which("sqlite3") else "needs Debian package sqlite3",
    "sshd": lambda: (
        "" if shutil.which("ssh") and Path("/usr/sbin/sshd").exists() else "needs Debian package openssh-server"
    ),
    "systemd": lambda: "" if Path("/lib/systemd/systemd").exists() else "needs Debian package systemd",
    "git": lambda: "" if shutil.which("git") else "needs Debian package git",
    "compiler": lambda: "" if shutil.which("cc") else "needs Debian package gcc",
}
"""What a package brings to a machine, by marker."""


def lacks_for(marker: str) -> str:
    """Name missing privileges first, because installing the marker's package would not help."""
    privileges = lacks_root() if marker in PRIVILEGED_MARKERS else ""
    return privileges or NEEDS[marker]()


def _lacks_loop() -> str:
    return lacks_root() or ("" if Path("/dev/loop-control").exists() else "the kernel has no loop devices here")


def _lacks_nfs() -> str:
    if not (shutil.which("exportfs") and shutil.which("rpc.nfsd") and shutil.which("mount.nfs")):
        return "needs Debian packages nfs-kernel-server and nfs-common"
    known = Path("/proc/filesystems").read_text().split()
    return lacks_root() or ("" if {"nfs", "nfsd"} <= set(known) else "the kernel has no NFS client and server")


KERNEL: dict[str, Callable[[], str]] = {
    "loop": _lacks_loop,
    "nfs": _lacks_nfs,
}
"""What no package brings to a machine, by marker."""

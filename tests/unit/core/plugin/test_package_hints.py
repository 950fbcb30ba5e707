"""Hints name the machine's own package manager."""

import platform
import sys

import pytest

from windlass.plugin.hostfs.packages import install_command, install_hint


@pytest.fixture
def release(monkeypatch, tmp_path):
    """The os-release of a Linux machine whose only programs are in `tmp_path`."""
    fields = {}
    monkeypatch.setattr(sys, "platform", "linux")
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: fields)
    monkeypatch.setenv("PATH", str(tmp_path))
    return fields


@pytest.mark.parametrize(
    ("name", "like", "command"),
    [
        ("debian", "", "apt install iproute2 nfs-common restic"),
        ("linuxmint", "ubuntu debian", "apt install iproute2 nfs-common restic"),
        ("fedora", "", "dnf install iproute nfs-utils restic"),
        ("rocky", "rhel centos fedora", "dnf install iproute nfs-utils restic"),
        ("opensuse-tumbleweed", "opensuse suse", "zypper install iproute2 nfs-client restic"),
        ("manjaro", "arch", "pacman -S iproute2 nfs-utils restic"),
        ("alpine", "", "apk add iproute2 nfs-utils restic"),
    ],
)
def test_the_distribution_decides_even_if_apt_is_installed(release, tmp_path, name, like, command):
    release.update(ID=name, ID_LIKE=like)
    (tmp_path / "apt").touch(0o755)
    assert install_hint("iproute2", "nfs-common", "restic") == f"run `{command}`"


def test_a_mac_uses_brew(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert install_command("openssh-client") == "brew install openssh"


@pytest.mark.usefixtures("release")
def test_without_os_release_the_path_decides(monkeypatch, tmp_path):
    monkeypatch.setattr(platform, "freedesktop_os_release", (tmp_path / "os-release").read_text)
    assert install_hint("iproute2") == "install the equivalent of Debian's iproute2"
    (tmp_path / "dnf").touch(0o755)
    assert install_command("iproute2") == "dnf install iproute"


def test_no_command_is_suggested_for_a_package_that_the_distribution_lacks(release):
    release["ID"] = "fedora"
    assert install_command("nginx", "libnginx-mod-http-lua") == ""

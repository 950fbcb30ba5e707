"""The reported abilities are those that the kernel grants, whatever the user ID."""

import subprocess
import sys

import pytest

from tests.support.needs import unavailable_if
from tests.support.privileges import simulate_root, simulate_user
from windlass.plugin.hostfs import privileges
from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy


def test_root_is_told_the_capability_and_not_to_become_root(monkeypatch):
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    assert lacking(Ability.MOUNT) == "CAP_SYS_ADMIN"
    assert "--privileged" in remedy()
    assert "root" not in remedy()


def test_an_ordinary_user_is_told_to_use_sudo(monkeypatch):
    simulate_user(monkeypatch)
    assert lacking(Ability.MOUNT) == "root"
    assert "sudo" in remedy()


def test_another_operating_system_gets_no_linux_call(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(privileges, "libc", None)
    assert lacking(Ability.NODE) == "Linux"
    assert remedy() == "run Windlass on Linux"


@pytest.mark.parametrize(
    ("forwarding", "advertisements", "expected"),
    [("1", "0", True), ("1", "", True), ("0", "0", False), ("1", "1", False)],
)
def test_read_only_sysctls_suffice_if_they_are_already_set(monkeypatch, tmp_path, forwarding, advertisements, expected):
    monkeypatch.setattr(privileges, "_is_writable", lambda _path: False)
    for name, value in (("_FORWARDING", forwarding), ("_ADVERTISEMENTS", advertisements)):
        monkeypatch.setattr(privileges, name, tmp_path / name)
        if value:
            (tmp_path / name).write_text(f"{value}\n")
    assert can(Ability.FORWARDING) is expected


@unavailable_if(sys.platform != "linux", "needs Linux")
def test_a_machine_that_can_run_the_privileged_tests_does_not_skip_them():
    """Without a marker, because the markers depend on the result."""
    script = "mount -t tmpfs none /tmp && echo 1 >/proc/sys/net/ipv4/ip_forward"
    tried = subprocess.run(["unshare", "--mount", "--net", "sh", "-c", script], capture_output=True, check=False)
    assert can(Ability.MOUNT | Ability.NAMESPACES | Ability.SYSCTLS) or tried.returncode != 0

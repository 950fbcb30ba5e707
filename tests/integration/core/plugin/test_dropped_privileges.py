"""Each way in which a container restricts root is detected."""

import socket
import subprocess
import sys

import pytest

from tests.support.privileges import AS_CONTAINER_ROOT

pytestmark = pytest.mark.root

DENY_CALLS = """
import json, platform, struct
from importlib import resources
from windlass_runtime.linux import syscalls
numbers = json.loads((resources.files("windlass_runtime.linux") / "syscalls.json").read_text())[platform.machine()]
LOAD, JUMP_IF_EQUAL, RETURN, EPERM, ALLOW = 0x20, 0x15, 6, 0x50001, 0x7FFF0000
program = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, numbers[{call!r}]), (RETURN, 0, 0, EPERM), (RETURN, 0, 0, ALLOW)]
syscalls.seccomp_filter(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
"""


def lacking(*prefix, abilities="NODE", setup=""):
    program = f"{setup}\nfrom windlass.plugin.hostfs.privileges import *\nprint(lacking(Ability.{abilities}))"
    return subprocess.check_output([*prefix, sys.executable, "-c", program], text=True).strip()


def after_mounting(script):
    return ("unshare", "--mount", "sh", "-ec", f'{script}; exec "$@"', "sh")


def test_dockers_default_capabilities():
    assert lacking(*AS_CONTAINER_ROOT) == "CAP_SYS_ADMIN, CAP_NET_ADMIN and CAP_SYS_PTRACE"
    assert lacking(*AS_CONTAINER_ROOT, abilities="CHROOT") == ""


@pytest.mark.parametrize("call", ["mount", "unshare"])
def test_a_seccomp_filter(call):
    assert lacking(setup=DENY_CALLS.format(call=call)) == f"permission to call {call}(2)"


def test_read_only_mounts():
    script = "mount -o bind,ro /proc/sys /proc/sys; findmnt -lnRo TARGET /sys | xargs -n1 mount -o remount,bind,ro"
    assert lacking(*after_mounting(script)) == "a writable /sys/fs/cgroup and a writable /proc/sys"


def test_a_user_namespace_that_owns_nothing():
    missing = lacking("unshare", "--map-root-user")
    assert "mount(2)" in missing
    assert "this network namespace" in missing
    assert "more than one user ID" in missing


def test_capabilities_are_found_without_proc():
    assert lacking(*after_mounting("mount -t tmpfs none /proc"), abilities="CONTAINERS") == ""


def test_a_docker_daemon_outside_a_privileged_container_is_avoided(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the path of a socket has at most 107 bytes
    program = (
        "from windlass_runtime.docker import prerequisites; print(prerequisites._why_no_pod_network('unix://sock'))"
    )
    command = [sys.executable, "-c", program]
    with socket.create_server("sock", family=socket.AF_UNIX):
        assert subprocess.check_output(command) == b"\n"
        assert b"outside this container" in subprocess.check_output(["unshare", "--pid", "--fork", *command])

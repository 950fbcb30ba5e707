"""When a container's process is signalled without Docker."""

import signal
import subprocess

import pytest

from windlass_runtime.docker.signals import is_alive, send_directly

ANY_CGROUP = "/"
"""As a container id, it matches the cgroups of every process."""


@pytest.fixture
def process():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as started:
        yield started


def attrs(process, container_id=ANY_CGROUP, runtime="runc", **state):
    return {"Id": container_id, "State": {"Pid": process.pid, **state}, "HostConfig": {"Runtime": runtime}}


def test_a_process_of_runc_gets_the_signal(process):
    assert send_directly(attrs(process), "SIGTERM")
    assert process.wait() == -signal.SIGTERM
    assert not send_directly(attrs(process), "SIGTERM")


@pytest.mark.parametrize(
    ("options", "name"),
    [
        ({"container_id": "another-container"}, "SIGKILL"),
        ({"runtime": "runsc"}, "SIGKILL"),
        ({"Paused": True}, "SIGKILL"),
        ({}, "SIGRTMIN+3"),
    ],
)
def test_everything_else_is_left_to_the_daemon(process, options, name):
    assert not send_directly(attrs(process, **options), name)
    process.stdin.close()
    assert process.wait() == 0


def test_only_the_containers_own_process_counts_as_alive(process):
    assert is_alive(attrs(process))
    assert not is_alive(attrs(process, container_id="another-container"))
    assert not is_alive(attrs(process, runtime="runsc"))
    process.communicate()
    assert not is_alive(attrs(process))

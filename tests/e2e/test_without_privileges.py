"""The commands of `make up` and `make down`, as root in a plain container or as an ordinary user."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.privileges import AS_CONTAINER_ROOT
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.ports import free_port


@pytest.fixture
def windlass(tmp_path):
    prefix = AS_CONTAINER_ROOT if can(Ability.NAMESPACES) else ()

    def run(*arguments):
        command = [*prefix, Path(sys.executable).with_name("windlass"), *arguments, "--data-dir", tmp_path / "data"]
        environment = {**os.environ, "DOCKER_HOST": f"unix://{tmp_path}/none"}
        done = subprocess.run(command, input="", capture_output=True, text=True, env=environment, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    yield run
    run("down", "--purge", "--yes", "--grace=0")
    assert not (tmp_path / "data").exists()


def test_real_processes_respond_and_the_lacks_are_named(windlass):
    started = windlass("up", "--allow-unisolated", "--port", str(free_port()))
    assert "pods are plain processes" in started
    assert "pods have no network of their own" in started
    assert len(set(re.findall(r"Hello from Windlass, this is (hello-\S+)", windlass("hello")))) == 3
    findings = windlass("doctor")
    assert re.search(r"warning +privileges", findings)
    assert ("as root" in started + findings) == (os.geteuid() != 0)

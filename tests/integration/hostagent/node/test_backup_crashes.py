"""The agent is killed in a backup: the application runs on, no copy stays, and `status` names the failure."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.support.processes import has_exited
from windlass.cli.local.datadir import DataDir

pytestmark = [
    pytest.mark.long,
    pytest.mark.root,
    pytest.mark.kubectl,
    pytest.mark.docker,
    pytest.mark.restic,
    pytest.mark.xdist_group(str(Path(__file__).with_name("test_agent_crashes.py"))),
]
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
BACKUPS = "/apis/backup.windlass.dev/v1/namespaces/default/volumebackups"
SLOW_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) [ ! -e {flag} ] || {{ echo $$ >{flag}; set -- --limit-upload=1 "$@"; }} ;; esac
exec {restic} "$@"
"""
WRITER = "head -c 4000000 /dev/urandom >/data/noise; while echo >>/data/beats; do sleep 0.1; done"


def windlass(machine, *arguments, check=True):
    command = (sys.executable, "-m", "windlass.cli", *map(str, arguments))
    return machine.run(*command, check=check, WINDLASS_DATA_DIR=str(machine.data_dir))


@pytest.fixture(scope="module")
def slow_upload(tmp_path_factory):
    """While this file exists, a restarted agent's upload takes an hour, and the file gets its PID."""
    folder = tmp_path_factory.mktemp("bin")
    (folder / "restic").write_text(SLOW_RESTIC.format(flag=folder / "slow", restic=shutil.which("restic")))
    (folder / "restic").chmod(0o755)
    return folder / "slow"


@pytest.fixture(scope="module")
def start_agent(machine, slow_upload):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(slow_upload.parent), prepend=os.pathsep)
        with machine.agent_starter() as start:
            yield start


@pytest.fixture(scope="module")
def beats(machine, tmp_path_factory):
    """The file that the application keeps appending to."""
    repository, password = tmp_path_factory.mktemp("repository"), tmp_path_factory.mktemp("secret") / "password"
    password.write_text("secret")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Mi"}}}
    machine.request("POST", CLAIMS, {"metadata": {"name": "data"}, "spec": spec})
    container = {
        "name": "main",
        "image": "busybox:local",
        "command": ["sh", "-c", WRITER],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    machine.create("writer", container, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    windlass(machine, "volumes", "repository", "add", "main", repository, "--password-file", password)
    yield machine.wait(lambda: next(machine.data_dir.glob("**/pvc-*/beats"), None))
    machine.kubectl("delete", "pod/writer", "pvc/data", "backuprepository/main", "--timeout=60s")
    machine.wait_footprint(machine.without_pods)


def start_backup(machine, name):
    machine.request("POST", BACKUPS, {"metadata": {"name": name}, "spec": {"claimName": "data"}})


def check_recovery(machine, start_agent, beats, name):
    size = beats.stat().st_size
    machine.wait(lambda: beats.stat().st_size > size + 1)
    state_dir = DataDir(machine.data_dir).agent("node1") / "node_workers"
    assert list(state_dir.glob("**/noise")) or list(state_dir.glob("**/.store-*"))
    start_agent("")
    machine.wait(lambda: machine.request("GET", f"{BACKUPS}/{name}")["status"]["phase"] == "Failed")
    assert not list(state_dir.glob("**/noise")) + list(state_dir.glob("**/.store-*"))
    assert "the host agent stopped" in windlass(machine, "status", check=False)
    assert machine.main("writer")["restartCount"] == 0


def test_killed_in_the_pause(machine, start_agent, beats):
    machine.kill_agent()
    start_agent("agent.during_pause=crash")
    start_backup(machine, "paused")
    machine.wait(lambda: not machine.agent_runs())
    check_recovery(machine, start_agent, beats, "paused")


def test_killed_in_the_upload(machine, start_agent, beats, slow_upload):
    machine.kill_agent()
    start_agent("")
    slow_upload.touch()
    start_backup(machine, "uploading")
    restic = int(machine.wait(slow_upload.read_text))
    machine.kill_agent()
    slow_upload.unlink()
    machine.wait(lambda: has_exited(restic))
    check_recovery(machine, start_agent, beats, "uploading")
    windlass(machine, "volumes", "backup", "data")
    assert "the host agent stopped" not in windlass(machine, "status", check=False)

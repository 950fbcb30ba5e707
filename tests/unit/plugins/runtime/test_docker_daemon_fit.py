"""`up`, `join` and `doctor` name a Docker daemon or a data directory with which no pod would start."""

import json
import os
import platform
import socketserver
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.threaded_servers import QuietHandler, in_thread
from windlass import PrerequisitesContext
from windlass.plugin.interfaces.prerequisites import Level
from windlass_runtime.docker import daemon_fit, prerequisites
from windlass_runtime.machine_faults import check_executable

SNAP = {"OperatingSystem": "Ubuntu Core 22", "DockerRootDir": "/var/snap/docker/common/var-lib-docker"}
HIDDEN = Path("/var/lib/windlass-test")


def context_of(data_dir=HIDDEN, **values):
    paths = {"state_dir": data_dir, "run_dir": data_dir, "data_dir": data_dir}
    return PrerequisitesContext(node_name="n1", config={}, cdi_directories=(), **paths, **values)


@pytest.fixture
def daemon(tmp_path, monkeypatch):
    """Serve `GET /info` at DOCKER_HOST, with this object's `status` and `info`."""
    state = SimpleNamespace(status=200, info={"KernelVersion": platform.release()})

    class Handler(QuietHandler):
        def do_GET(self):
            self.reply(state.status, json.dumps(state.info).encode())

    monkeypatch.chdir(tmp_path)  # a socket's path must be short
    monkeypatch.setenv("DOCKER_HOST", "unix://socket")
    monkeypatch.setattr(prerequisites, "can", lambda _: True)
    monkeypatch.setattr(prerequisites, "lacking", lambda _: "")
    monkeypatch.setattr(prerequisites, "files_with_hooks", lambda _: [])
    with in_thread(socketserver.UnixStreamServer("socket", Handler)):
        yield state


@pytest.mark.parametrize("thorough", [False, True])
@pytest.mark.parametrize(
    ("info", "level", "word"),
    [
        (SNAP, Level.FAILED, f"snap, which cannot see the data directory {HIDDEN}"),
        ({"OperatingSystem": "Docker Desktop"}, Level.FAILED, "Docker Desktop"),
        ({"SecurityOptions": ["name=rootless"]}, Level.FAILED, "rootless"),
        ({"KernelVersion": "1.2.3"}, Level.FAILED, "another machine"),
        ({"BuildahVersion": "1.33.7"}, Level.WARNING, "Podman"),
    ],
)
def test_an_unfit_daemon_is_named_and_avoided(daemon, info, level, word, thorough):
    daemon.info |= info
    built = prerequisites.build(context_of(thorough=thorough))
    finding = next(iter(built.check()))
    assert finding.level is level
    assert word in finding.detail
    assert "--runtime process" in finding.fix
    assert built.auto_priority() == prerequisites.PRIORITY_WHEN_LIMITED


@pytest.mark.parametrize(("info", "levels"), [({}, []), (SNAP, [Level.NOTE])])
def test_a_daemon_that_sees_the_data_directory_is_chosen(daemon, info, levels):
    daemon.info |= info
    built = prerequisites.build(context_of(Path("/var/snap/docker/common/windlass")))
    assert [finding.level for finding in built.check()] == levels
    assert built.auto_priority() == prerequisites.AUTO_PRIORITY


@pytest.mark.parametrize(("status", "info"), [(500, {}), (200, "text")])
def test_only_doctor_fails_for_a_daemon_without_information(daemon, status, info):
    daemon.status = status
    daemon.info = info
    assert not list(prerequisites.build(context_of()).check())
    (finding,) = prerequisites.build(context_of(thorough=True)).check()
    assert (finding.level, finding.fix) == (Level.FAILED, "check the daemon with `docker info`")


@pytest.mark.parametrize(("thorough", "level"), [(False, Level.WARNING), (True, Level.FAILED)])
def test_a_node_that_has_started_before_still_starts(tmp_path, thorough, level):
    (tmp_path / "agent/n1").mkdir(parents=True)
    (finding,) = daemon_fit.check_fit({"OperatingSystem": "Docker Desktop"}, 0, context_of(tmp_path, thorough=thorough))
    assert finding.level is level


@pytest.mark.parametrize(
    ("program", "has_own_root", "levels"),
    [("dockerd", True, [Level.FAILED]), ("dockerd", False, []), ("socat", True, [])],
)
def test_the_mount_namespace_of_dockerd_is_compared(tmp_path, monkeypatch, program, has_own_root, levels):
    process = tmp_path / "7"
    process.mkdir()
    (process / "comm").write_text(f"{program}\n")
    (process / "root").symlink_to(process if has_own_root else "/")
    monkeypatch.setattr(daemon_fit, "PROCESSES", tmp_path)
    findings = daemon_fit.check_fit({}, 7, context_of(tmp_path / "not/yet"))
    assert [finding.level for finding in findings] == levels


@pytest.mark.parametrize(("flags", "levels"), [(os.ST_NOEXEC, [Level.FAILED]), (os.ST_NOSUID, [])])
def test_a_noexec_data_directory_is_rejected(tmp_path, monkeypatch, flags, levels):
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=flags))
    findings = check_executable(context_of(tmp_path / "not/yet"), "process")
    assert [finding.level for finding in findings] == levels

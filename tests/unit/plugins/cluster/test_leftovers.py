"""`down` goes on while it makes progress, and keeps a cluster's records while it has containers."""

import importlib
import os
import subprocess
import sys
from unittest.mock import AsyncMock

import pytest

from tests.support.command_line import run_windlass
from windlass import RuntimeDriverError
from windlass.aio.liveness import FILE_NAME
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.runtime import SandboxConfig
from windlass.testing.clock import FakeClock
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import progress
from windlass_hostagent.cleanup import ATTEMPTS, clean_up
from windlass_hostlib import leftovers
from windlass_runtime.hollow.driver import build

CONFIG = NodeNetworkConfig("n", "192.0.2.1", [], [], [], "")
UID = "11111111-2222-3333-4444-555555555555"


async def runtime_with(count):
    runtime = build({"clock": FakeClock(), "node_name": "n"})
    for number in range(count):
        await runtime.run_pod_sandbox(SandboxConfig(f"web-{number}", "default", f"uid-{number}"))
    return runtime


async def test_removals_are_repeated_while_some_succeed(tmp_path):
    runtime = await runtime_with(2 * ATTEMPTS)
    remove = runtime.remove_pod_sandbox

    async def remove_only_the_last(sandbox_id):
        if sandbox_id != (await runtime.list_pod_sandboxes())[-1].id:
            raise RuntimeDriverError("timed out")
        await remove(sandbox_id)

    runtime.remove_pod_sandbox = remove_only_the_last
    assert await clean_up(runtime, None, CONFIG, tmp_path) == []
    assert await runtime.list_pod_sandboxes() == []
    assert not leftovers.describe_leftovers(tmp_path)


async def test_a_removal_without_effect_is_an_error(tmp_path):
    runtime = await runtime_with(2)
    runtime.remove_pod_sandbox = AsyncMock()
    assert await clean_up(runtime, None, CONFIG, tmp_path) == ["sandboxes or containers that remain: 2"]
    assert leftovers.describe_leftovers(tmp_path)


def test_a_forced_purge_keeps_the_data_while_a_pod_has_processes(tmp_path, monkeypatch):
    data_dir = DataDir(tmp_path / "data")
    data_dir.prepare()
    Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)
    data_dir.pods_kept.touch()
    (data_dir.agent("n1") / "pods" / UID).mkdir(parents=True)
    for pid, uid, state in (("7", UID.replace("-", "_"), "S"), ("8", UID, "Z"), ("9", UID.replace("1", "0"), "S")):
        (tmp_path / pid).mkdir()
        (tmp_path / pid / "cgroup").write_text(f"0::/kubepods.slice/kubepods-pod{uid}.slice/main\n")
        (tmp_path / pid / "status").write_text(f"State:\t{state}\n")
    monkeypatch.setattr(leftovers, "PROC", tmp_path)
    down = importlib.import_module("windlass_cluster.commands.down")
    monkeypatch.setattr(down, "remove_members", lambda *_, **__: ["the runtime does not respond"])
    command = ["down", "--purge", "--force", "--data-dir", str(data_dir.root)]
    assert "node n1: its pods still have processes (1 in all): PID 7\n" in str(run_windlass(command).error)
    assert data_dir.pods_kept.exists()
    (tmp_path / "7/cgroup").unlink()
    assert run_windlass(command).exit_code == 0
    assert not data_dir.root.exists()


def test_the_lines_of_a_command_are_shown_once_and_while_it_runs(monkeypatch, tmp_path):
    script = f"echo one; printf tw; until [ -e {tmp_path}/one ]; do sleep 0.01; done; echo o"
    lines = []

    def show(line):
        lines.append(line)
        (tmp_path / line).touch()

    monkeypatch.setattr(progress, "CHECK_SECONDS", 0.01)
    progress.run_while_progressing(["sh", "-c", script], os.environ, 300, show)
    assert lines == ["one", "two"]


def test_the_steps_of_a_command_are_seen_and_a_stalled_one_is_killed(monkeypatch):
    script = f"import ctypes, os, signal; os.utime(ctypes.CDLL(None).memfd_create({FILE_NAME.encode()!r}, 0), ns=(7, 7)); signal.pause()"
    monkeypatch.setattr(progress, "CHECK_SECONDS", 0.01)
    monkeypatch.setattr(progress.Silence, "measure", lambda _self, _pid, step: 300 if step == 7 else 0)
    with pytest.raises(subprocess.TimeoutExpired):
        progress.run_while_progressing([sys.executable, "-Sc", script], os.environ, 300)

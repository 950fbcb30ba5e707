"""A machine returns by itself when a plugin breaks its only API server, its manager or its host agent."""

import json
import os
import signal
import subprocess
import sys

import pytest

from tests.support.cluster import Cluster
from tests.support.small_wheels import write_wheel
from windlass.testing.ports import free_port
from windlass_cluster.processes import ProcessTable

pytestmark = pytest.mark.long
ROUTE = """
from windlass import DriverRegistration, hookimpl


class Version:
    async def on_get(self, req, resp):
        resp.media = {version!r}


@hookimpl
def register_routes():
    return [DriverRegistration("sample", lambda config: {{"/sample": Version()}})]
"""
EXITS = """
import asyncio
import os
from pathlib import Path

from windlass import hookimpl


@hookimpl
async def on_startup(process):
    if process == {process!r}:
        while not Path({signal!r}).exists():
            await asyncio.sleep(0.1)
        os._exit(3)
"""
MISSPELT_SCORE = """
from windlass import SchedulerPluginRegistration, hookimpl


class Score:
    def score(self, pod, nodes):
        return nodes.tyop


@hookimpl
def register_scheduler_plugins():
    return [SchedulerPluginRegistration("misspelt", lambda options: Score())]
"""
RAISING_CONTROLLER = """
from windlass import ControllerRegistration, hookimpl


@hookimpl
def register_controllers():
    return [ControllerRegistration("raising", lambda context: context.tyop)]
"""
BREAKS_SANDBOXES = """
from windlass import hookimpl


@hookimpl
async def on_startup(process):
    if process == "hostagent":
        from windlass_hostagent.pods.steps import sandbox

        sandbox.run_sandbox = None
"""
ROLLOUT = "/apis/cluster.windlass.dev/v1/machinerollouts/cluster"


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    root = tmp_path_factory.mktemp("one-machine")
    data_dir, config = root / "data", root / "windlass.toml"
    config.touch()
    environment = {**os.environ, "HOME": str(root), "KUBECONFIG": str(data_dir / "admin.kubeconfig")}
    cluster = Cluster(data_dir, free_port(), environment, runtime="hollow", extra=["--config", str(config)])
    try:
        cluster.up()
        cluster.windlass(*installation(write_wheel(root, "sample", "1", plugin=ROUTE.format(version="1"))))
        yield cluster
    finally:
        for path in data_dir.glob("logs/rollout.log"):
            print(path.read_text())
        cluster.down("--purge")


def installation(wheel, settle_seconds=0):
    return ["plugins", "install", "--cluster", str(wheel), "--no-index", "--settle-seconds", str(settle_seconds)]


def journal(machine):
    return json.loads((machine.data_dir / "rollouts/journal.json").read_text())


def installed(machine):
    entries = json.loads((machine.data_dir / "rollouts/plugins.json").read_text())
    return {entry["name"]: entry["version"] for entry in entries}


def start_and_abandon(machine, wheel):
    """Start a rollout that waits to settle, and kill the command once the processes have restarted."""
    before = machine.process("apiserver")
    command = [sys.executable, "-m", "windlass.cli", *installation(wheel, settle_seconds=600)]
    with subprocess.Popen(command, env=machine.environment) as process:
        try:
            machine.wait(lambda: machine.process("apiserver") != before)
        finally:
            process.kill()


def wait_rolled_back(machine):
    """Return the reason."""
    machine.wait(lambda: journal(machine)["state"] == "Failed", 300)
    vars(machine).pop("api", None)  # its connection was to the previous server
    machine.wait(lambda: machine.request("GET", ROLLOUT)["spec"]["phase"] == "RolledBack")
    assert installed(machine) == {"sample": "1"}
    assert machine.request("GET", "/sample") == "1"
    return machine.request("GET", ROLLOUT)["spec"]["message"]


@pytest.mark.parametrize("process", ["apiserver", "hostagent"])
def test_a_process_that_exits_some_time_after_its_start_is_rolled_back(machine, tmp_path, process):
    agent, now = machine.process("hostagent"), tmp_path / "now"
    source = EXITS.format(process=process, signal=str(now))
    start_and_abandon(machine, write_wheel(tmp_path, "exits", "1", plugin=source))
    processes = ProcessTable(machine.data_dir / "run", machine.data_dir / "logs")
    machine.wait(lambda: machine.process("hostagent") != agent and "hostagent" in processes.supervised())
    now.touch()
    reason = wait_rolled_back(machine)
    assert "exited with code" in reason
    assert process in reason.partition("; last lines")[0]


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (MISSPELT_SCORE, "manager cannot schedule a pod: scheduler plugin 'misspelt' failed in score"),
        (RAISING_CONTROLLER, "manager cannot run raising, which keeps exiting"),
        (BREAKS_SANDBOXES, "hostagent cannot sync a pod: TypeError"),
    ],
    ids=["score", "controller", "sync"],
)
def test_a_process_that_runs_but_does_not_work_is_rolled_back(machine, tmp_path, source, reason):
    wheel = write_wheel(tmp_path, "broken", "1", plugin=source)
    command = [sys.executable, "-m", "windlass.cli", *installation(wheel, settle_seconds=5)]
    assert subprocess.run(command, env=machine.environment, check=False).returncode
    assert reason in wait_rolled_back(machine)
    assert not machine.request("GET", "/api/v1/namespaces/kube-system/pods")["items"]


def test_a_step_whose_helper_is_killed_is_undone(machine, tmp_path):
    start_and_abandon(machine, write_wheel(tmp_path, "sample", "2", plugin=ROUTE.format(version="2")))
    os.kill(machine.process("rollout"), signal.SIGKILL)
    assert "interrupted" in wait_rolled_back(machine)


def test_a_restored_backup_brings_its_plugins_back(machine, tmp_path):
    own = ["--data-dir", str(machine.data_dir)]
    rollout = machine.request("GET", ROLLOUT)
    rollout["spec"]["change"]["settleSeconds"] = 0
    machine.request("PUT", ROLLOUT, rollout)
    machine.windlass("backup", str(tmp_path / "backup"), *own)
    machine.windlass("plugins", "uninstall", "--cluster", "sample", "--settle-seconds", "0")
    assert installed(machine) == {}
    machine.down()
    (wheel,) = (machine.data_dir / "rollouts/wheels").iterdir()
    wheel.rename(tmp_path / "lost")
    machine.windlass("restore", str(tmp_path / "backup"), "--force", *own)
    machine.up()
    machine.wait(lambda: journal(machine)["state"] == "Done" and installed(machine) == {"sample": "1"})
    assert machine.request("GET", "/sample") == "1"

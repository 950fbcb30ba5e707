"""Tests the controllers and the scheduler on a virtual clock, and the agent with real commands."""

import asyncio
import os
import sys
from types import ModuleType

import pytest
import windlass_scripts.plugin
from windlass_scripts import RUNS, SCRIPTS, set_status
from windlass_scripts.agent import OUTPUT_BYTES, Agent, execute

from windlass import InvalidError, hookimpl
from windlass.aio import first

OPTIONS = {"plugins": (windlass_scripts.plugin,), "nodes": 0, "built_in": ()}
pytestmark = pytest.mark.windlass(**OPTIONS, virtual_clock=True)


def manifest(kind, name, **spec):
    return {"apiVersion": SCRIPTS.api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def worker_of(cluster, run):
    return cluster.wait_for("runs", run, lambda it: it["spec"]["worker"])["spec"]["worker"]


def set_phase(cluster, run, phase):
    cluster.run(lambda client: set_status(client, RUNS, run, phase=phase))


def test_a_script_skips_overlaps_keeps_its_history_and_takes_its_runs_with_it(windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(manifest("Script", "tick", command="true", schedule="@every 5s", history=1))
    cluster.advance(16)
    (oldest,) = cluster.list("runs")
    set_phase(cluster, oldest, "Succeeded")
    cluster.advance(5)
    newest = cluster.list("runs")[1]
    set_phase(cluster, newest, "Failed")
    cluster.wait_for("runs", oldest["metadata"]["name"], lambda it: not it)
    cluster.delete("scripts", "tick")
    cluster.wait_for("runs", newest["metadata"]["name"], lambda it: not it)


def test_a_trigger_creates_a_run_and_a_bad_schedule_is_rejected(windlass_cluster):
    windlass_cluster.apply(manifest("Script", "manual", command="true"))
    response = windlass_cluster.run(lambda client: client.create(SCRIPTS, {}, name="manual", subresource="trigger"))
    assert windlass_cluster.get("runs", response["run"])["spec"] == {"command": "true"}
    with pytest.raises(InvalidError, match=r"spec\.schedule"):
        windlass_cluster.apply(manifest("Script", "bad", command="true", schedule="often"))


def test_a_silent_worker_loses_its_running_run_and_its_pending_run_moves(windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(manifest("Worker", "silent", slots=2), *(manifest("Run", name, command="true") for name in "abc"))
    assert [worker_of(cluster, name) for name in "ab"] == ["silent", "silent"]
    set_phase(cluster, cluster.get("runs", "a"), "Running")
    cluster.wait_for("runs", "a", lambda it: it["status"]["phase"] == "Lost")
    assert "worker" not in cluster.get("runs", "c")["spec"]
    cluster.apply(manifest("Worker", "new", slots=1))
    cluster.wait_for("runs", "b", lambda it: it["spec"]["worker"] == "new")


@pytest.mark.parametrize(("packs", "chosen"), [(False, "large"), (True, "small")])
def test_another_plugin_can_replace_the_policy(windlass_cluster_factory, monkeypatch, packs, chosen):
    policy = ModuleType("pack")
    monkeypatch.setitem(sys.modules, "pack", policy)
    policy.choose_worker = hookimpl(lambda free_slots: min(free_slots, key=free_slots.get) if packs else None)
    cluster = windlass_cluster_factory(**OPTIONS | {"plugins": (windlass_scripts.plugin, policy)}, virtual_clock=True)
    cluster.apply(manifest("Worker", "large", slots=5), manifest("Worker", "small", slots=1))
    cluster.advance(1)
    cluster.apply(manifest("Run", "a", command="true"))
    assert worker_of(cluster, "a") == chosen


async def test_a_command_reports_its_exit_code_and_the_end_of_its_output():
    status = await execute("seq 100000; echo last >&2; exit 3")
    assert (status["phase"], status["exitCode"], len(status["output"])) == ("Failed", 3, OUTPUT_BYTES)
    assert status["output"].endswith("last\n")
    assert "cannot start" in (await execute("\0"))["output"]


def test_an_agent_repeats_no_run_and_kills_a_deleted_one(windlass_cluster_factory, tmp_path):
    cluster = windlass_cluster_factory(**OPTIONS, scheduler=False)
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    (started,) = cluster.apply(manifest("Run", "started", command="true", worker="one"))
    set_phase(cluster, started, "Running")
    cluster.apply(manifest("Run", "short", command="true", worker="one"))
    cluster.apply(manifest("Run", "endless", command=f"sleep 600 > {pipe}", worker="one"))

    def observe():
        cluster.wait_for("runs", "started", lambda it: it["status"]["phase"] == "Lost")
        cluster.wait_for("runs", "short", lambda it: it["status"]["phase"] == "Succeeded")
        with pipe.open() as output:
            cluster.delete("runs", "endless")
            assert output.read() == ""  # returns once the command is dead

    cluster.run(lambda client: first(Agent(client, "one", 2).run(), asyncio.to_thread(observe)))

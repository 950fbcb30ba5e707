"""`windlass down --keep-pods`, and the `up` or `down` after it, over processes that do nothing."""

import math
from contextlib import contextmanager

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass_cluster.commands import down, up
from windlass_cluster.lifecycle import halting, sequence
from windlass_cluster.processes import ProcessTable

OWN = ("apiserver", "manager", "hostagent-node1")


class Machine:
    def __init__(self, root):
        self.data_dir = DataDir(root)
        self.processes = ProcessTable(self.data_dir.run, self.data_dir.logs)
        self.cleanups, self.failure = 0, None

    def windlass(self, *arguments):
        return run_windlass([*arguments, "--data-dir", str(self.data_dir.root)])

    def running(self):
        return {record.name for record in self.processes.all() if record.running}

    def start(self, *_):
        for name in OWN:
            self.processes.start(name, ["sleep", "infinity"])
        if self.failure:
            raise self.failure

    def remove_members(self, *_, **__):
        self.cleanups += 1
        return []


@pytest.fixture
def machine(tmp_path, monkeypatch):
    made = Machine(tmp_path / "d")
    monkeypatch.setattr(sequence, "_start", made.start)
    monkeypatch.setattr(up.simulated, "check_possible", lambda *_: None)
    monkeypatch.setattr(up.simulated, "used_ranges", list)
    for module in (sequence, down):
        monkeypatch.setattr(module, "remove_members", made.remove_members)
    assert made.windlass("up", "--runtime", "hollow", "--nodes", "1").exit_code == 0
    yield made
    for name in made.running():
        made.processes.stop(name, 0)


@pytest.mark.parametrize(
    ("options", "system", "expected"),
    [
        ((), "running", [math.inf]),
        (("--purge",), "running", [math.inf]),
        (("--grace", "5"), "running", [5]),
        (("--grace", "0"), "running", []),
        (("--keep-pods",), "running", []),
        (("--keep-pods",), "stopping", [math.inf]),
    ],
)
def test_pods_are_halted_while_all_processes_run(machine, monkeypatch, tmp_path, options, system, expected):
    seen = []

    @contextmanager
    def halted_pods(_directory, longest_seconds, _report, *, cleans_up):
        seen.append((longest_seconds, cleans_up, machine.running()))
        yield
        seen.append(("hostagent-node1" in machine.running(),))

    (tmp_path / "systemctl").write_text(f"#!/bin/sh\necho {system}\n")
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "none"))
    monkeypatch.setattr(halting, "halted_pods", halted_pods)
    assert machine.windlass("down", *options).exit_code == 0
    assert seen[::2] == [(seconds, system == "running", set(OWN)) for seconds in expected]
    assert seen[1::2] == [(False,)] * len(expected)


def test_daemons_stay_and_the_next_up_may_have_another_store(machine):
    machine.processes.start("dockerd-node1", ["sleep", "infinity"])
    assert "--keep-pods" in str(machine.windlass("up", "--store", "memory").error)
    assert "its pods keep running" in machine.windlass("down", "--keep-pods").output
    assert machine.running() == {"dockerd-node1"}
    assert "store memory" in machine.windlass("up", "--store", "memory").output
    assert "different options is running" in str(machine.windlass("up", "--store", "sqlite").error)
    assert machine.cleanups == 0


def test_a_later_down_cleans_up(machine):
    for _ in range(2):
        assert machine.windlass("down", "--keep-pods").exit_code == 0
    assert machine.windlass("down").exit_code == 0
    assert (machine.cleanups, machine.processes.all()) == (1, [])
    assert machine.windlass("down", "--keep-pods").output == "Nothing runs here\n"
    assert machine.windlass("up", "--nodes", "2").exit_code == 0


@pytest.mark.parametrize("option", [("--nodes", "2"), ("--runtime", "process"), ("--network", "none")])
def test_up_rejects_options_that_would_lose_track_of_the_pods(machine, option):
    machine.windlass("down", "--keep-pods")
    assert "pods were kept" in str(machine.windlass("up", *option).error)
    assert machine.windlass("up").exit_code == 0


def test_a_failed_up_keeps_the_pods_too(machine):
    assert machine.windlass("down", "--keep-pods").exit_code == 0
    machine.failure = WindlassError("the store does not answer")
    assert machine.windlass("up", "--store", "memory").error is machine.failure
    assert (machine.cleanups, machine.running()) == (0, set())


@pytest.mark.parametrize("option", [("--purge",), ("--grace", "0")])
def test_options_that_end_pods_contradict_it(machine, option):
    result = machine.windlass("down", "--keep-pods", *option)
    assert (result.exit_code, machine.running()) == (2, set(OWN))
    assert f"--keep-pods cannot be combined with {option[0]}" in result.output

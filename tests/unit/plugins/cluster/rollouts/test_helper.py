"""A machine's helper, with its real journal and probes, and with simulated processes and API."""

import sys
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import count
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.clock import rfc3339
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import restart as restart_command
from windlass_cluster.lifecycle.rolling_restart import RestartError
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import Default, RolloutDir
from windlass_cluster.rollouts.machine import control_plane, health, helper, probes, reporting
from windlass_cluster.rollouts.machine.children import run_child
from windlass_cluster.rollouts.machine.connection import RequestError
from windlass_cluster.rollouts.machine.control_plane import SkippedError
from windlass_cluster.rollouts.machine.journal import Journal
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.model import Change, Phase, Progress, Rollout, RolloutError, State

CLUSTER = Cluster("sqlite", "hollow", 6443, "node", "127.0.0.1", "")
PROCESSES = ("apiserver", "manager", "hostagent")
ROLLOUT = Rollout("id", Change(settle_seconds=0), phase=Phase.CHECKING, machines=(Progress("node"),))
GOALS = {
    "write": "apiserver cannot accept writes",
    "lead": "manager cannot lead",
    "reconcile": "manager cannot reconcile a ReplicaSet",
    "schedule": "manager cannot schedule a pod",
    "trial": "hostagent cannot sync a pod",
    "manager": "manager cannot run its event loop",
    "hostagent": "hostagent cannot run its event loop",
}


class Processes:
    def __init__(self, directory):
        self.log_path = lambda name: directory / name
        self.records = {
            name: SimpleNamespace(name=name, pid=pid, running=True, restarts=0, last_exit_time="")
            for pid, name in enumerate(PROCESSES)
        }
        self.get, self.all = self.records.get, self.records.values
        self.exit_reason, self.keep_running = lambda _name: "exited", lambda *_names: None

    def running(self):
        return {name for name, record in self.records.items() if record.running}


class Machine:
    """Plays the step, the API and the probed processes. `errors` has those of the probes, before and after the change."""

    chunks = labels = None

    def __init__(self, data_dir):
        self.data_dir, self.processes = data_dir, Processes(data_dir.root)
        self.plan, self.rollout = Plan(PROCESSES, {"switches": True}, ("sample",)), ROLLOUT
        self.is_switched, self.errors, self.loops = False, {False: {}, True: {}}, {False: set(), True: set()}
        self.plugin_reports, self.reports, self.calls = [], [], []

    def run(self):
        helper.Helper(CLUSTER, self.data_dir, self.processes).run()
        return self.rollout

    def probe(self, name):
        self.calls.append(name)
        if error := self.errors[self.is_switched].get(name):
            raise error

    def restart(self, _host, _title, command, _seconds):
        self.calls.append("restart")
        for name in set(command) & set(PROCESSES):
            self.processes.get(name).pid += 10

    def prepare(self, _host, rollout):
        return self.plan if rollout.is_active or rollout.survey else Plan()

    def apply(self, _host, _plan):
        self.is_switched = True

    def undo(self, _host, _plan):
        self.is_switched = False

    def stored_rollout(self):
        return wire.rollout_object(self.rollout, {})

    def write_report(self, report, _retry_seconds=0):
        self.reports.append(report)

    def request(self, _path, _method, obj):
        self.rollout = wire.rollout_of(obj)

    def items(self, resource, _headers=None):
        reports = [wire.report_object(report) for report in self.reports[-1:]]
        return {"machinereports": reports, "pluginreports": self.plugin_reports}.get(resource.plural, [])

    def ignore(self, *_):
        return {}

    describe = confirm = finish = close = delete = ignore


@pytest.fixture
def machine(tmp_path, monkeypatch):
    machine = Machine(DataDir(tmp_path))
    RolloutDir(machine.data_dir).record_default(Default.ACCEPT)
    checks = {name: lambda name=name: machine.probe(name) for name in GOALS}
    plane = SimpleNamespace(**checks, exiting_loops=lambda: machine.loops[machine.is_switched])
    for module in (helper, reporting):
        monkeypatch.setattr(module, "Connection", lambda *_: machine)
    for module in (helper, sys.modules[helper.coordinate.__module__]):
        monkeypatch.setattr(module, "delete_probes", lambda _connection: machine.calls.append("delete"))
    monkeypatch.setattr(helper, "STEPS", {"plugins": machine})
    monkeypatch.setattr(helper, "own_environment", lambda _directory: {})
    monkeypatch.setattr(helper, "time", SimpleNamespace(monotonic=iter(range(0, 9000, 100)).__next__, sleep=bool))
    monkeypatch.setattr(health, "run_child", machine.restart)
    monkeypatch.setattr(probes, "ControlPlane", lambda _host: plane)
    monkeypatch.setattr(probes, "wait_for_heartbeat", lambda _host, process: machine.probe(process))
    monkeypatch.setattr(probes, "run_trial_pod", lambda *_: machine.probe("trial"))
    return machine


@pytest.fixture
def host(tmp_path):
    return Host(CLUSTER, DataDir(tmp_path), Processes(tmp_path), None, None)


def plugin_report(instance="127.0.0.1:10257", name="sample", state="failed"):
    plugins = [{"name": name, "state": state, "reason": "it hangs"}]
    return {
        "spec": {"process": "manager" if ":" in instance else "hostagent", "instance": instance, "plugins": plugins}
    }


def test_the_restarted_manager_leads_before_it_settles_and_is_probed(machine):
    assert machine.run().phase is Phase.SUCCEEDED
    every = ["write", "manager", "lead", "reconcile", "schedule", "hostagent", "trial"]
    assert machine.calls == [*every, "restart", "lead", *every, "delete"]
    assert (machine.is_switched, machine.reports[-1].message) == (True, "")


def test_an_exit_is_named_instead_of_the_probe_that_it_fails(machine):
    def probe(name):
        if machine.is_switched and name == "lead":
            machine.processes.get("apiserver").restarts += 1
            raise RolloutError("connection refused")

    machine.probe = probe
    assert "apiserver exited after its restart" in machine.run().message


@pytest.mark.parametrize("probe", GOALS)
def test_what_stops_working_is_named_and_rolled_back(machine, probe):
    machine.errors[True][probe] = RolloutError("the reason")
    rollout = machine.run()
    assert (rollout.phase, machine.is_switched) == (Phase.ROLLED_BACK, False)
    assert rollout.message.startswith(f"node: {GOALS[probe]}: the reason")
    assert machine.calls.count("restart") == 2


@pytest.mark.parametrize("probe", GOALS)
def test_what_was_broken_before_does_not_stop_a_rollout(machine, probe):
    machine.errors[True][probe] = machine.errors[False][probe] = RolloutError("the reason")
    assert machine.run().phase is Phase.SUCCEEDED
    assert f"not checked that {GOALS[probe].replace('cannot', 'can')}" in machine.reports[-1].message


def test_a_blocked_manager_is_not_given_the_lease_or_waited_for_again(machine):
    machine.errors[False]["manager"] = RolloutError("blocked")
    assert machine.run().phase is Phase.SUCCEEDED
    assert "lead" not in machine.calls


def test_a_skipped_probe_is_reported(machine):
    machine.errors[True]["schedule"] = SkippedError("exceeded quota")
    assert machine.run().machines[0].message == "not checked that manager can schedule a pod: exceeded quota"


def test_a_controller_that_begins_to_exit_is_rolled_back(machine):
    machine.loops = {False: {"old"}, True: {"old", "new"}}
    assert machine.run().message.startswith("node: manager cannot run new, which keeps exiting")


@pytest.mark.parametrize(("process", "calls"), [("hostagent", {"hostagent", "trial"}), ("ingress", set())])
def test_only_restarted_processes_are_probed(machine, process, calls):
    machine.plan = Plan((process,))
    machine.run()
    assert set(machine.calls) - {"restart", "delete"} == calls


def test_a_plugin_that_a_process_reports_as_failed_is_rolled_back(machine):
    machine.plugin_reports = [plugin_report()]
    rollout = machine.run()
    assert (rollout.message, machine.is_switched) == ("node: plugin sample failed in manager: it hangs", False)
    assert State.APPLIED not in {report.state for report in machine.reports}


def test_a_plugin_that_fails_after_the_machines_turn_is_rolled_back(machine):
    write = machine.write_report

    def fail_once_applied(report, *_):
        write(report)
        machine.plugin_reports += [plugin_report()] if report.state is State.APPLIED else []

    machine.write_report = fail_once_applied
    assert (machine.run().phase, machine.is_switched) == (Phase.ROLLED_BACK, False)


def test_other_plugins_and_other_machines_do_not_fail_the_step(machine):
    others = plugin_report("192.0.2.9:10257"), plugin_report("other-node"), plugin_report(name="other")
    machine.plugin_reports = [*others, plugin_report(state="loaded")]
    assert machine.run().phase is Phase.SUCCEEDED


def test_a_worker_reads_the_report_of_its_node(host):
    worker = replace(host, cluster=replace(CLUSTER, joined="https://127.0.0.1:1"))
    with pytest.raises(RolloutError, match="plugin sample failed"):
        health.check_plugins(worker, SimpleNamespace(request=lambda _path: plugin_report("node")), ["sample"])


def test_a_crash_undoes_the_step_and_deletes_the_probes(machine):
    Journal("id", state=State.APPLIED, message="not checked", plan=machine.plan).save(RolloutDir(machine.data_dir))
    machine.is_switched = True
    assert (machine.run().message, machine.is_switched) == (f"node: {helper.INTERRUPTED}", False)
    assert machine.calls == ["restart", "delete", "delete"]


def test_a_step_that_fails_before_the_restart_restarts_nothing(machine):
    def full_disk(*_):
        raise OSError("no space left")

    machine.apply = full_disk
    assert (machine.run().message, "restart" in machine.calls) == ("node: no space left", False)


def test_a_failed_catch_up_is_not_repeated_and_never_takes_the_lease(machine):
    machine.rollout = Rollout("id", Change(settle_seconds=0), survey="1")
    machine.errors[True]["trial"] = RolloutError("the reason")
    machine.run()
    machine.run()
    assert (machine.calls.count("restart"), "lead" in machine.calls) == (2, False)
    assert machine.reports[-1].problem.startswith(GOALS["trial"])


def test_a_helper_without_an_api_server_exits(machine):
    def unreachable():
        raise RequestError("connection refused", 0)

    machine.stored_rollout = unreachable
    with pytest.raises(SystemExit, match="cannot read the rollout"):
        machine.run()


@pytest.mark.parametrize(
    ("name", "state", "is_slow"),
    [("other", State.APPLYING, True), ("other", State.APPLIED, False), ("node", State.APPLYING, False)],
)
def test_a_helper_polls_less_often_while_another_machine_restarts(machine, name, state, is_slow):
    machine.rollout = replace(ROLLOUT, phase=Phase.ROLLING, turn=name, machines=(Progress(name, state),))
    helper.time.sleep = sys.exit
    with pytest.raises(SystemExit) as slept:
        machine.run()
    assert (slept.value.code >= helper.BUSY_POLL_SECONDS) is is_slow


def test_a_step_without_processes_restarts_none(machine):
    machine.plan = Plan(notes={"switches": True})
    machine.run()
    assert "restart" not in machine.calls


@pytest.mark.parametrize(("hours", "is_stable"), [(-24, True), (0, False), (24, True)])
def test_only_a_recent_exit_makes_a_process_unstable_whatever_the_clock_was(host, hours, is_stable):
    host.processes.get("manager").last_exit_time = rfc3339(datetime.now(UTC) + timedelta(hours=hours))
    assert bool(health.read_exits(host.processes, ["manager"], only_stable=True)) is is_stable


def test_a_process_that_exits_or_stops_does_not_settle(host):
    exits = health.read_exits(host.processes, ["manager"])
    host.processes.get("manager").running = False
    assert health.running_pids(host.processes, ["apiserver", "manager"]) == {"apiserver": 0}
    with pytest.raises(RolloutError, match="manager does not run"):
        health.settle(host.processes, exits, 0)
    host.processes.get("manager").restarts += 1
    with pytest.raises(RolloutError, match="manager exited after its restart"):
        health.settle(host.processes, exits, 0)


def test_a_child_that_fails_silently_is_reported_with_its_exit_code(host):
    with pytest.raises(RolloutError, match=r"^checking failed: it exited with code 3 and no message"):
        run_child(host, "checking", ["sh", "-c", "exit 3"], 600)


def test_a_child_that_fails_is_reported_with_its_output(host):
    with pytest.raises(RolloutError, match=r"^checking failed: the reason$"):
        run_child(host, "checking", ["sh", "-c", "echo the reason >&2; exit 1"], 600)


@pytest.mark.parametrize(
    ("error", "shown"),
    [(RestartError("manager exited"), "manager exited"), (ConfigError("invalid file"), "the output")],
    ids=["process", "other"],
)
def test_a_failed_restart_is_reported_without_the_commands_advice(host, monkeypatch, error, shown):
    def fail(*_):
        raise error

    def run_in_process(_host, title, command, _seconds):
        result = run_windlass(command[command.index("builtin:restart") :])
        assert result.error is error
        raise RolloutError(f"{title} failed: the output")

    monkeypatch.setattr(restart_command, "_restart_machine", fail)
    monkeypatch.setattr(health, "run_child", run_in_process)
    with pytest.raises(RolloutError, match=f"^restarting manager failed: {shown}$"):
        health.restart(host, ["manager"])


def test_a_heartbeat_must_change_while_the_process_runs(host, monkeypatch):
    monkeypatch.setattr(control_plane, "time", SimpleNamespace(monotonic=count(0, 20).__next__, sleep=bool))
    beats = iter([1, 1, 2, 2, 2, None, None])
    monkeypatch.setattr(probes, "last_beat", lambda _pid: next(beats))
    probes.wait_for_heartbeat(host, "manager")
    with pytest.raises(RolloutError, match="was blocked"):
        probes.wait_for_heartbeat(host, "manager")
    host.processes.get("manager").running = False
    with pytest.raises(RolloutError, match="does not run"):
        probes.wait_for_heartbeat(host, "manager")


@pytest.mark.parametrize("code", [0, 403, 500])
def test_a_failed_trial_is_an_error(host, monkeypatch, code):
    node = {"status": {"daemonEndpoints": {"kubeletEndpoint": {"Port": 1}}}}
    connection = SimpleNamespace(request=lambda *_, **__: node, close=lambda: None)
    monkeypatch.setattr(probes, "Connection", lambda *_: connection)
    monkeypatch.setattr(probes, "admin_context", lambda *_: None)
    monkeypatch.setattr(probes, "fetch", lambda *_, **__: (code, b"the reason"))
    with pytest.raises(RolloutError, match="the reason"):
        probes.run_trial_pod(host, "node", "127.0.0.1")

"""Machines leave and join during a rollout."""

from dataclasses import replace

import pytest

from windlass.apis.resources import NODES
from windlass_cluster.commands.cluster_wide.upgrade import _summarize
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.machine import coordinator
from windlass_cluster.rollouts.machine.connection import RequestError
from windlass_cluster.rollouts.model import LEFT, Phase, Progress, Report, Rollout, State

WORKER = Report("worker", ("worker",), rollout="id", state=State.APPLYING)


class Api:
    """Has the worker's report, and these Nodes. With None, they cannot be listed."""

    def __init__(self, report, nodes):
        self.report, self.nodes = report, nodes

    def items(self, resource, _headers=None):
        if resource != NODES:
            return [wire.report_object(self.report)] if resource == wire.REPORTS else []
        if self.nodes is None:
            raise RequestError("internal error", 500)
        return [{"metadata": {"name": name}} for name in self.nodes]

    def request(self, *_):
        pass

    delete = request


@pytest.fixture(autouse=True)
def without_probes(monkeypatch):
    monkeypatch.setattr(coordinator, "delete_probes", lambda _connection: None)


def coordinate(report, nodes, phase=Phase.ROLLING, *, is_known=True):
    machines = (Progress("worker", report.state),) if is_known else ()
    rollout = Rollout("id", phase=phase, turn="worker" if is_known else "", machines=machines)
    return coordinator.coordinate(Api(report, nodes), wire.rollout_object(rollout, {}), coordinator.Silences())


@pytest.mark.parametrize(
    ("phase", "state", "result"),
    [
        (Phase.CHECKING, State.WAITING, Phase.SUCCEEDED),
        (Phase.ROLLING, State.CHECKED, Phase.SUCCEEDED),
        (Phase.ROLLING, State.APPLYING, Phase.SUCCEEDED),
        (Phase.ROLLING, State.FAILED, Phase.SUCCEEDED),
        (Phase.CONFIRMING, State.APPLIED, Phase.SUCCEEDED),
        (Phase.RETURNING, State.CHECKED, Phase.ROLLED_BACK),
        (Phase.RETURNING, State.APPLIED, Phase.ROLLED_BACK),
        (Phase.RETURNING, State.RETURNING, Phase.ROLLED_BACK),
    ],
)
def test_a_worker_without_its_node_is_skipped_at_once(phase, state, result):
    rollout = coordinate(replace(WORKER, state=state), [], phase)
    assert (rollout.phase, rollout.machines) == (result, (Progress("worker", State.OFF, LEFT),))


@pytest.mark.parametrize(
    ("report", "nodes"),
    [
        (WORKER, ["worker"]),
        (WORKER, None),
        (replace(WORKER, is_control_plane=True), []),
        (replace(WORKER, nodes=("a", "b")), ["b"]),
    ],
)
def test_any_other_machine_keeps_its_turn(report, nodes):
    assert coordinate(report, nodes).turn == "worker"


@pytest.mark.parametrize(("nodes", "result"), [([], Phase.SUCCEEDED), (["worker"], Phase.ROLLED_BACK)])
def test_silence_during_a_turn_fails_the_rollout_only_if_the_node_exists(monkeypatch, nodes, result):
    monkeypatch.setattr(coordinator, "SILENT_SECONDS", 0)
    assert coordinate(WORKER, nodes).phase is result


@pytest.mark.parametrize("phase", [Phase.CHECKING, Phase.ROLLING, Phase.CONFIRMING])
def test_a_machine_that_joins_gets_a_turn(phase):
    rollout = coordinate(replace(WORKER, state=State.CHECKED), ["worker"], phase, is_known=False)
    assert (rollout.phase, rollout.turn) == (Phase.ROLLING, "worker")


def test_a_machine_whose_node_has_yet_to_register_is_not_reported_as_gone():
    assert coordinate(replace(WORKER, state=State.CHECKED), [], is_known=False).machines == ()


def test_the_summary_does_not_expect_a_machine_back_that_has_left(capsys):
    machines = (Progress("control", State.DONE), Progress("worker", State.OFF, LEFT))
    _summarize(Rollout(machines=machines), "restarted", "run this command again")
    assert capsys.readouterr() == ("restarted control\nworker was skipped (it has left the cluster)\n", "")

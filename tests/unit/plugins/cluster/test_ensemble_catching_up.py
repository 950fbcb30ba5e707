"""The time limit of an election, and what `up` reports meanwhile."""

from types import SimpleNamespace

import pytest

from tests.unit.plugins.cluster.test_ensemble_member import CLUSTER, OWN, PAIR, PEER, member_dir  # noqa: F401
from windlass_cluster.lifecycle import zookeeper
from windlass_cluster.zookeeper import catching_up, keeper
from windlass_cluster.zookeeper.catching_up import CopyLimit, LoneLeader, limit_for
from windlass_cluster.zookeeper.plan import Mode, View
from windlass_cluster.zookeeper.roster import Role

WAITING = Mode.NO_QUORUM


def view(*modes):
    by_id = dict(enumerate(modes, 1))
    return View(PAIR, dict.fromkeys(by_id, Role.VOTER), by_id)


@pytest.mark.parametrize(("megabytes", "seconds"), [(0, 60), (14, 200), (500, 900)])
def test_the_limit_follows_the_data_and_not_a_log_s_padding(tmp_path, megabytes, seconds):
    (tmp_path / "data/version-2").mkdir(parents=True)
    for name, size in {"snapshot.1": megabytes, "snapshot.2": megabytes, "log.1": 64}.items():
        with (tmp_path / "data/version-2" / name).open("wb") as file:
            file.truncate(size * 1_000_000)
    assert limit_for(tmp_path) == seconds


def test_the_keeper_restarts_with_twice_the_limit_until_the_maximum(member_dir, monkeypatch):  # noqa: F811
    limits = []
    time = SimpleNamespace(now=0, monotonic=lambda: time.now)

    def start_jvm(*_, cwd, **__):
        limits.append((time.now, int((cwd / "zoo.cfg").read_text().partition("initLimit=")[2].split()[0])))
        return SimpleNamespace(terminate=list, kill=list, wait=lambda *_: 0)

    monkeypatch.setattr(keeper, "time", time)
    monkeypatch.setattr(keeper, "observe", lambda _: view(WAITING, WAITING, Mode.UNREACHABLE))
    monkeypatch.setattr(keeper, "why_removed", lambda *_: "")
    monkeypatch.setattr(keeper.Cluster, "load", lambda _: CLUSTER)
    monkeypatch.setattr(keeper.Keeper, "_record", lambda *_: None)
    monkeypatch.setattr(keeper.subprocess, "Popen", start_jvm)
    member_dir.founding.unlink(missing_ok=True)
    running = keeper.Keeper(member_dir)
    while time.now < 2400:
        running._jvm = running._jvm or running._start()
        running._check()
        time.now += 60
    assert limits == [(0, 60), (180, 120), (420, 240), (780, 480), (1380, 900)]


@pytest.mark.parametrize(
    "modes", [(WAITING,), (WAITING, Mode.UNREACHABLE, Mode.UNREACHABLE), (WAITING, Mode.LEADER, WAITING)]
)
def test_only_the_time_in_which_a_majority_waits_counts(modes):
    limit = CopyLimit()
    stalled = view(WAITING, WAITING, WAITING)
    views = [stalled, view(*modes), view(*modes), stalled, stalled]
    assert [limit.raise_if_missed(one, 100 * step) for step, one in enumerate(views)] == [False] * 4 + [True]


@pytest.mark.parametrize(
    ("states", "peer", "restarts"),
    [
        (["0A"], WAITING, True),
        (["0A", "01"], WAITING, False),  # the follower copies the data
        ([], WAITING, False),  # it does not lead
        (["0A"], Mode.UNREACHABLE, False),  # no election could succeed
    ],
)
def test_a_leader_to_which_no_follower_connects_is_restarted(tmp_path, monkeypatch, states, peer, restarts):
    lines = [f" 0: 0100007F:{OWN.port + 1:04X} 00000000:0000 {state} 0:0" for state in states]
    (tmp_path / "tcp").write_text("\n".join(["heading", *lines]))
    monkeypatch.setattr(catching_up, "SOCKET_TABLES", [tmp_path / "tcp"])
    lone = LoneLeader()
    stalled = view(WAITING, peer, Mode.UNREACHABLE)
    views = [stalled, view(Mode.LEADER, Mode.FOLLOWER), stalled, stalled, stalled]
    assert [lone.must_restart(one, OWN, 6 * step) for step, one in enumerate(views)] == [False] * 4 + [restarts]


@pytest.mark.parametrize(
    ("port", "state", "goal"),
    [(6482, "01", "copy the data"), (6483, "01", "elect a leader"), (6483, "02", "reach a quorum with m1")],
)
def test_up_blames_the_ports_only_without_a_connection(tmp_path, monkeypatch, port, state, goal):
    (tmp_path / "tcp").write_text(f"heading\n 0: 0100007F:A000 0200007F:{port:04X} {state} 0:0\n")
    monkeypatch.setattr(catching_up, "SOCKET_TABLES", [tmp_path / "tcp"])
    monkeypatch.setattr(zookeeper, "probe", lambda *_: {OWN.id: WAITING})
    assert zookeeper._goal(SimpleNamespace(member=OWN, peers=[PEER], roster=PAIR)).startswith(goal)

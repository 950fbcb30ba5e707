"""Changes of the built-in ensemble that are slow or were interrupted, against a fake ZooKeeper."""

from contextlib import contextmanager
from dataclasses import replace
from itertools import count, repeat
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.status_report import StatusReport
from windlass.errors import StoreUnavailableError, WindlassError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import rotate_ca
from windlass_cluster.doctor import ensemble as ensemble_status
from windlass_cluster.lifecycle import zookeeper as member_lifecycle
from windlass_cluster.lifecycle.unfinished import unfinished_role_change
from windlass_cluster.rotation import preflight
from windlass_cluster.rotation.machines import Machine
from windlass_cluster.rotation.staging import Staging
from windlass_cluster.zookeeper import keeper, membership
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import NoQuorumError
from windlass_cluster.zookeeper.plan import Mode, View
from windlass_cluster.zookeeper.roster import Member, Role, Roster, State, parse_roles

CLUSTER = Cluster("zookeeper", "hollow", 6443, "m1", "127.0.0.1", "")
ELECTING = {1: Mode.NO_QUORUM, 2: Mode.NO_QUORUM, 3: Mode.UNREACHABLE}
CUT_OFF = {1: Mode.NO_QUORUM, 2: Mode.UNREACHABLE, 3: Mode.UNREACHABLE}


class Ensemble:
    """Three voters, led by this machine's member. It is also the administrator's session."""

    def __init__(self, member_dir):
        self.member_dir = member_dir
        self.roster = Roster(tuple(Member(number, f"m{number}", f"127.0.0.{number}", 6481) for number in (1, 2, 3)), 4)
        self.roles = dict.fromkeys((1, 2, 3), Role.VOTER)
        self.down = set()
        self.next_modes = iter(())
        self.version = 0
        self.before_session = lambda: None
        member_dir.create(self.roster.get(1), self.roster, self.roster.config_lines(self.roles))
        member_dir.issue_certificate("127.0.0.1", 3600)

    def view(self, _member_dir=None):
        modes = {member.id: Mode.FOLLOWER for member in self.roster.members} | {1: Mode.LEADER}
        modes |= dict.fromkeys(self.down & modes.keys(), Mode.UNREACHABLE)
        modes |= next(self.next_modes, {})
        return View(self.roster, self.roles, modes, self.version, self.version)

    @contextmanager
    def locked(self, _member_dir):
        self.before_session()
        yield self, self.view()

    def reconfigure(self, lines, _version):
        self.roles = parse_roles("\n".join(lines))
        self.version += 1

    def write_roster(self, data, _version):
        self.roster = Roster.decode(data)
        self.version += 1

    def mark(self, member_id, state):
        self.roster = self.roster.with_member(replace(self.roster.get(member_id), state=state))


@pytest.fixture
def ensemble(tmp_path, monkeypatch):
    """Each reading of the clock takes ten seconds."""
    data_dir = DataDir(tmp_path / "data")
    data_dir.prepare()
    CLUSTER.save(data_dir)
    fake = Ensemble(MemberDir(data_dir))
    for module in (keeper, preflight, ensemble_status):
        monkeypatch.setattr(module, "observe", fake.view)
    for module in (keeper, membership, member_lifecycle):
        monkeypatch.setattr(module, "locked", fake.locked)
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=count(0, 10).__next__, sleep=lambda _: None))
    monkeypatch.setattr(keeper, "beat", lambda: None)
    return fake


def status_of(ensemble):
    report = StatusReport(prints=False)
    ensemble_status.add_ensemble(report, ensemble.member_dir.data_dir)
    return report


@pytest.fixture
def stopped_with(ensemble, monkeypatch):
    """Outdate the JVM's certificates, and return the roles at each time that a keeper stops it."""
    roles = []
    for path, content in ensemble.member_dir.key_stores().items():
        path.write_bytes(content + b"\n")  # what the JVM has loaded: valid, but not current
    monkeypatch.setattr(keeper.Keeper, "_stop", lambda _: roles.append(ensemble.roles))
    return roles


def test_new_certificates_do_not_interrupt_an_election(ensemble, stopped_with):
    own = keeper.Keeper(ensemble.member_dir)
    ensemble.down = {3}
    for _ in range(4):  # the times of separate elections do not add up
        ensemble.next_modes = repeat(ELECTING, 3)
        for _ in range(4):
            own._check()
    assert stopped_with == []
    ensemble.down = set()
    own._check()
    assert len(stopped_with) == 1


@pytest.mark.parametrize("modes", [ELECTING, CUT_OFF])
def test_new_certificates_are_loaded_after_a_minute_without_a_quorum(ensemble, stopped_with, modes):
    own = keeper.Keeper(ensemble.member_dir)
    ensemble.next_modes = repeat(modes)
    for _ in range(6):
        own._check()
    assert stopped_with == []
    own._check()
    assert len(stopped_with) == 1


@pytest.mark.parametrize(
    ("probes", "reason"),
    [([ELECTING], "the quorum needs it while m3 does not serve"), ([ELECTING] * 3, ""), ([CUT_OFF], "")],
    ids=["election", "stuck election", "cut off"],
)
def test_a_restart_waits_for_an_election_that_can_succeed(ensemble, probes, reason):
    remaining = list(probes)

    def fail_without_quorum():
        if remaining:
            raise NoQuorumError(ensemble.roster.members, remaining.pop())

    ensemble.down = {3}
    ensemble.before_session = fail_without_quorum
    ended = []
    processes = SimpleNamespace(end=lambda name, _grace: ended.append(name))
    assert member_lifecycle.end_member_if_spared(ensemble.member_dir.data_dir, processes, may_pause=True) == reason
    assert ended == ([] if reason else ["zookeeper"])


@pytest.mark.parametrize(
    ("voters", "may_pause", "is_stopped"), [((1, 2, 3), False, True), ((1,), False, False), ((1,), True, True)]
)
def test_a_restart_stops_the_only_voter_only_on_request(ensemble, voters, may_pause, is_stopped):
    ensemble.roles = dict.fromkeys(voters, Role.VOTER)
    ended = []
    processes = SimpleNamespace(end=lambda name, _grace: ended.append(name))
    reason = member_lifecycle.end_member_if_spared(ensemble.member_dir.data_dir, processes, may_pause=may_pause)
    assert bool(ended) == is_stopped
    assert reason.startswith("it is the only voter") != is_stopped


def test_the_leader_completes_a_removal_while_it_waits_to_load_new_certificates(ensemble, stopped_with):
    ensemble.down = {3}
    ensemble.mark(3, State.LEAVING)
    removal, quorum = status_of(ensemble).document["warnings"]
    assert removal == "the removal of m3 is unfinished; run `windlass remove m3` again"
    assert quorum.startswith("the cluster tolerates no further failure")
    assert not ensemble.member_dir.has_current_certificates
    for _ in range(2):
        keeper.Keeper(ensemble.member_dir)._check()
    assert stopped_with == [{1: Role.VOTER, 2: Role.OBSERVER}]


def test_status_shows_a_removal_that_has_only_deleted_the_node(ensemble):
    (warning,) = ensemble_status.members_without_node(status_of(ensemble), {"m1", "m2"})
    assert warning.startswith("m3 has a ZooKeeper member but no Node; run `windlass remove m3`")


@pytest.mark.parametrize(("state", "command"), [(State.JOINING, "`windlass up`"), (State.LEAVING, "`windlass demote`")])
def test_a_machine_knows_that_its_own_change_is_unfinished(ensemble, state, command):
    member_dir = ensemble.member_dir
    assert not unfinished_role_change(CLUSTER, member_dir.data_dir)
    ensemble.mark(1, state)
    member_dir.remember(ensemble.roster, member_dir.member)
    assert command in unfinished_role_change(CLUSTER, member_dir.data_dir)
    member_dir.recovering.touch()
    assert "`windlass recover`" in unfinished_role_change(CLUSTER, member_dir.data_dir)


def machines(*numbers):
    return [Machine(f"m{number}", f"127.0.0.{number}", 10250) for number in numbers]


@pytest.mark.parametrize("command", ["start", "finish"])
def test_a_rotation_cannot_skip_a_voter(ensemble, monkeypatch, command):
    data_dir = ensemble.member_dir.data_dir
    if command == "finish":
        Staging(data_dir.pki).directory.mkdir()
    monkeypatch.setattr(rotate_ca, "with_admin_client", lambda *_: machines(1, 2))
    result = run_windlass(["rotate-ca", command, "--skip", "m3", "--yes", "--data-dir", str(data_dir.root)])
    assert "m3 is a ZooKeeper voter" in str(result.error)
    assert "`windlass remove m3`" in str(result.error)
    assert Staging(data_dir.pki).exists == (command == "finish")


def test_a_rotation_needs_its_voters_to_serve_but_no_observer_or_leaving_member(ensemble):
    data_dir = ensemble.member_dir.data_dir
    ensemble.down = {3}
    with pytest.raises(preflight.RotationError, match="voter m3 does not serve"):
        preflight.check_voters(CLUSTER, data_dir, machines(1, 2, 3))
    ensemble.mark(3, State.LEAVING)
    ensemble.roles[2] = Role.OBSERVER
    preflight.check_voters(CLUSTER, data_dir, machines(1))


@pytest.mark.parametrize(
    "change",
    [
        lambda data_dir: preflight.check_voters(CLUSTER, data_dir, machines(1, 2, 3)),
        lambda data_dir: membership.remove_member(data_dir, "m3"),
    ],
    ids=["rotate-ca", "remove"],
)
def test_a_change_waits_a_while_for_a_voter_that_rejoins(ensemble, monkeypatch, change):
    for module in (preflight, membership):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=count().__next__, sleep=lambda _: None))
    ensemble.next_modes = repeat({2: Mode.NO_QUORUM})
    with pytest.raises(WindlassError, match="m2"):
        change(ensemble.member_dir.data_dir)
    ensemble.next_modes = repeat({2: Mode.NO_QUORUM}, 3)
    change(ensemble.member_dir.data_dir)
    assert list(ensemble.next_modes) == []


@pytest.mark.parametrize(("mode", "is_removed"), [(Mode.NO_QUORUM, True), (Mode.UNREACHABLE, False)])
def test_a_change_waits_for_a_slow_election_but_not_for_a_lost_majority(ensemble, mode, is_removed):
    sessions = count()

    def elect():
        if next(sessions) < 3:
            raise NoQuorumError(ensemble.roster.members, {1: Mode.NO_QUORUM, 2: mode, 3: Mode.UNREACHABLE})

    ensemble.before_session = elect
    if is_removed:
        assert membership.remove_member(ensemble.member_dir.data_dir, "m3")
    else:
        with pytest.raises(StoreUnavailableError, match="no quorum"):
            membership.remove_member(ensemble.member_dir.data_dir, "m3")
    assert (ensemble.roster.named("m3") is None) == is_removed


def test_a_reconfiguration_waits_while_members_keep_returning(ensemble):
    outages = iter([*[{2, 3}] * 4, *[{3}] * 4, set()])
    ensemble.before_session = lambda: setattr(ensemble, "down", next(outages, {3}))
    membership._settle(ensemble.member_dir, {1, 2, 3})
    assert not ensemble.down
    with pytest.raises(StoreUnavailableError, match="made no progress"):
        membership._settle(ensemble.member_dir, {1, 2, 3})

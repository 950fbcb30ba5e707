"""Which members of the built-in ensemble vote, and which changes its quorum allows."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass_cluster.zookeeper.plan import (
    Mode,
    View,
    majority,
    next_roles,
    next_roster,
    voters_in,
    why_not_recoverable,
    why_not_removable,
)
from windlass_cluster.zookeeper.report import describe_health, member_lines, problems, summary
from windlass_cluster.zookeeper.roster import Member, Role, Roster, State, parse_roles, parse_version

ROLES = {"v": Role.VOTER, "o": Role.OBSERVER}


def view_of(text):
    """One word per member: v(oter), o(bserver) or n(ot configured), then `down`, `joining` or `leaving` after a dash."""
    words = dict(enumerate(text.split(), 1))
    states = {n: next((one for one in State if one in word), State.ADMITTED) for n, word in words.items()}
    roster = Roster(tuple(Member(n, f"m{n}", f"192.0.2.{n}", 6481, states[n]) for n in words), len(words) + 1)
    roles = {n: ROLES[word[0]] for n, word in words.items() if word[0] in ROLES}
    return observed(roster, roles, {n for n, word in words.items() if "down" in word})


def observed(roster, roles, down):
    """Return what ZooKeeper would show. The first voter that is up leads."""
    up = sorted(voters_in(roles) - down)

    def mode(n):
        if n in down:
            return Mode.UNREACHABLE
        if len(up) < majority(voters_in(roles)):
            return Mode.NO_QUORUM
        return Mode.LEADER if n == up[0] else Mode.OBSERVER if roles.get(n) is Role.OBSERVER else Mode.FOLLOWER

    return View(roster, roles, {one.id: mode(one.id) for one in roster.members})


def settled(view):
    """Apply the plan, and check each step as ZooKeeper's leader does."""
    down = {n for n, mode in view.modes.items() if mode is Mode.UNREACHABLE}
    for _ in range(20):
        if roles := next_roles(view):
            voters = voters_in(roles)
            assert sum(view.modes[n] in (Mode.LEADER, Mode.FOLLOWER) for n in voters) >= majority(voters)
            view = observed(view.roster, roles, down)
        elif roster := next_roster(view):
            view = observed(roster, view.roles, down)
        else:
            return view
    raise AssertionError("the plan does not end")


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("v", "v"),
        ("v n", "v o"),
        ("v o n", "v v v"),
        ("v v v n", "v v v o"),
        ("v v v o n", "v v v v v"),
        ("v o n-joining", "v o n"),
        ("v o n-down", "v o n"),
        ("v o-down n", "v o o"),
        ("v o o", "v v v"),
        ("v v v-down", "v v v"),
        ("v v v-down n", "v v v o"),
        ("v v v-down-leaving", "v o"),
        ("v v v-down-leaving o", "v v v"),
        ("v-leaving v v", "v o"),
        ("v-leaving o", "v"),
        ("v v-down v v v-leaving", "v o v v"),
    ],
)
def test_the_voters_are_an_odd_number_of_members_that_have_joined(before, after):
    view = settled(view_of(before))
    letters = {Role.VOTER: "v", Role.OBSERVER: "o", None: "n"}
    assert " ".join(letters[view.roles.get(one.id)] for one in view.roster.members) == after


def test_the_leader_keeps_its_vote():
    view = view_of("v v v-leaving")
    view = replace(view, modes={**view.modes, 1: Mode.FOLLOWER, 2: Mode.LEADER})
    assert next_roles(view) == {1: Role.OBSERVER, 2: Role.VOTER}


@given(st.lists(st.tuples(st.sampled_from(["join", "remove", "fail", "return"]), st.integers(0, 6)), max_size=25))
def test_no_sequence_of_changes_loses_the_quorum(events):
    view, down = view_of("v"), set()
    for event, index in events:
        roster = view.roster
        member = roster.members[index % len(roster.members)]
        if event == "join":
            roster = roster.with_member(Member(roster.next_id, f"m{roster.next_id}", "192.0.2.1", 6481))
        elif event == "remove" and not why_not_removable(view, member):
            roster = roster.with_member(replace(member, state=State.LEAVING))
        elif event == "fail" and view.keeps_quorum_without(member):
            down.add(member.id)
        elif event == "return":
            down.discard(member.id)
        view = settled(observed(roster, view.roles, down))
        assert view.tolerated_failures >= 0
        assert len(view.voters) % 2 == 1
        assert {one.id for one in view.roster.members if one.state is State.ADMITTED} == view.roles.keys()
        assert len(view.roles) == len(view.roster.members)
        assert down & view.roles.keys() or len(view.voters) >= len(view.roles) - 1


@pytest.mark.parametrize(
    ("members", "reason"),
    [
        ("v", "the only control plane"),
        ("v n-joining", "the only control plane"),
        ("v o-down", "do not serve: m2"),
        ("v v v-down", "do not serve: m3"),
        ("v v v v-down v-down", "do not serve: m4, m5"),
        ("v o", ""),
        ("v v v", ""),
        ("v-down v v", ""),
        ("v v v-down o", ""),
    ],
)
def test_a_removal_must_leave_a_quorum(members, reason):
    view = view_of(members)
    found = why_not_removable(view, view.roster.members[0])
    assert reason in found
    assert bool(found) == bool(reason)


@pytest.mark.parametrize(
    ("members", "spared"),
    [("v", [False]), ("v o", [False, True]), ("v v v", [True] * 3), ("v v v-down o", [False, False, True, True])],
)
def test_only_a_member_that_the_quorum_does_not_need_may_restart(members, spared):
    view = view_of(members)
    assert list(map(view.keeps_quorum_without, view.roster.members)) == spared


@pytest.mark.parametrize(
    ("members", "reason"),
    [
        ("v v-down v-down", ""),
        ("o v-down", ""),
        ("v v v-down", "has a quorum"),
        ("v-down v v-down", "run `windlass up`"),
        ("v-down", "run `windlass up`"),
        ("n-joining v-down", "has not finished joining"),
    ],
)
def test_recovery_is_only_for_a_lost_majority(members, reason):
    view = view_of(members)
    found = why_not_recoverable(view, view.roster.members[0])
    assert reason in found
    assert bool(found) == bool(reason)


@pytest.mark.parametrize(
    ("members", "text", "tolerated"),
    [
        ("v o", "1 of 1 voter serving, leader m1, tolerates no failure", 0),
        ("v v v", "3 of 3 voters serving, leader m1, tolerates 1 failure", 1),
        ("v v v v v", "5 of 5 voters serving, leader m1, tolerates 2 failures", 2),
        ("v-down v v o", "2 of 3 voters serving, leader m2, tolerates no failure", 0),
        ("v v-down v-down", "no quorum: 2 of the 3 voters must run and reach each other", -1),
    ],
)
def test_the_summary_has_the_leader_and_the_tolerated_failures(members, text, tolerated):
    assert summary(view_of(members)) == text
    assert describe_health(view_of(members))["toleratedFailures"] == tolerated


def test_members_that_need_attention_are_named():
    view = view_of("v o-down n-joining")
    assert member_lines(view) == [
        "m1  192.0.2.1:6481  voter     leader",
        "m2  192.0.2.2:6481  observer  unreachable",
        "m3  192.0.2.3:6481  joining   follower",
    ]
    assert [problem for problem, _ in problems(view)] == [
        "the member on m2 does not serve (unreachable)",
        "m3 has not finished joining",
    ]


@pytest.mark.parametrize(
    ("members", "warns"),
    [
        ("v", False),
        ("v o", False),
        ("v v v", False),
        ("v v v-down", True),
        ("v v v v v-down", False),
        ("v v v v-down v-down", True),
    ],
)
def test_only_a_cluster_that_could_tolerate_a_failure_warns_when_it_cannot(members, warns):
    assert any("tolerates no further failure" in problem for problem, _ in problems(view_of(members))) == warns


def test_the_roster_and_the_configuration_are_read_back():
    view = view_of("v o n-joining")
    assert Roster.decode(view.roster.encode()) == view.roster
    config = "\n".join([*view.roster.config_lines(view.roles), "version=10000001a"])
    assert config.startswith("server.1=192.0.2.1:6482:6483:participant\n")
    assert (parse_roles(config), parse_version(config)) == (view.roles, 0x10000001A)
    assert view.roster.without(view.roster.members[-1]).next_id == 4

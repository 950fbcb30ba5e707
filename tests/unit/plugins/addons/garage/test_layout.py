"""Which servers become members."""

import pytest

from tests.support.garage_servers import server, servers
from windlass_garage.layout import Plan, plan_layout


def plan(running, wanted, known_version=1, lost=""):
    return plan_layout(running, {f"node-{key}" for key in wanted}, known_version=known_version, lost=list(lost))


def changes(result):
    return " ".join(("-" if role.get("remove") else "+") + role["id"] for role in result.roles)


def test_three_servers_form_the_first_layout_with_a_zone_each():
    result = plan(servers("abc", roles="", version=0), "abc", known_version=0)
    assert result.roles == [{"id": key, "zone": f"node-{key}", "capacity": 100, "tags": []} for key in "abc"]


def test_two_servers_do_not():
    result = plan(servers("ab", roles="", version=0), "ab", known_version=0)
    assert result == Plan(obstacle="three copies need 3 nodes, and there are 2")


def test_empty_servers_never_replace_a_store_that_had_files():
    assert plan(servers("xyz", roles="", version=0), "xyz") == Plan(
        obstacle="no server that has the latest layout responds"
    )


@pytest.mark.parametrize(
    ("running", "roles", "wanted", "expected"),
    [
        ("abc", "abc", "abc", ""),
        ("ab", "abc", "abc", ""),
        ("abc", "abcd", "abcd", ""),
        ("abcd", "abc", "abcd", "+d"),
        ("abcd", "abc", "abc", ""),
        ("abd", "abc", "abd", "+d -c"),
        ("abc", "abcd", "abc", "-d"),
    ],
)
def test_members_follow_the_nodes(running, roles, wanted, expected):
    result = plan(servers(running, roles), wanted)
    assert (changes(result), result.skip, result.obstacle) == (expected, None, "")


def test_a_removed_node_stays_a_member_until_there_is_a_third():
    assert plan(servers("ab"), "ab") == Plan(obstacle="three copies need 3 nodes, and there are 2")


def test_a_node_with_a_new_disk_replaces_its_former_self():
    running = [*(server(key, connected="abx") for key in "ab"), server("x", connected="abx", node="node-c")]
    assert changes(plan(running, "abc")) == "+x -c"


def test_a_server_that_is_not_connected_does_not_join():
    assert plan([*servers("abc"), server("d", roles="", connected="d", version=0)], "abcd") == Plan()


@pytest.mark.parametrize("lost", ["", "b"])
def test_two_absent_members_are_not_replaced(lost):
    assert plan(servers("axy"), "axy", lost=lost) == Plan(obstacle="more than one member is absent")


def test_a_former_member_that_is_still_draining_counts_as_absent():
    assert plan(servers("ade", "abd", draining=frozenset("c")), "ade").obstacle == "more than one member is absent"


def test_files_are_given_up_only_for_members_that_are_declared_lost():
    assert changes(plan(servers("axy"), "axy", lost="bc")) == "+x +y -b -c"
    changed = servers("axy", "axy", version=2, draining=frozenset("bc"), acknowledged={"b": 1, "c": 1})
    assert plan(changed, "axy", lost="bc").skip == {"version": 2, "allowMissingData": True}


@pytest.mark.parametrize(("acknowledged", "skip"), [(1, {"version": 2, "allowMissingData": False}), (2, None)])
def test_a_change_does_not_wait_for_a_dead_former_member(acknowledged, skip):
    running = servers("abd", "abd", version=2, draining=frozenset("c"), acknowledged={"c": acknowledged})
    assert plan(running, "abd") == Plan(skip=skip)


def test_a_change_waits_for_a_member_that_will_return():
    assert plan(servers("abd", "abcd", version=2, acknowledged={"c": 1}), "abcd") == Plan()


def test_without_a_response_nothing_changes():
    assert plan_layout([], {"node-a"}, known_version=0, lost=()) == Plan(obstacle="no server responds")

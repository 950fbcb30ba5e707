"""What `why` reports."""

import pytest

from tests.support.garage_servers import members
from windlass_garage.checks import examine_store


def problems(b="Complete", c="Complete", **status):
    return list(examine_store({"status": {"members": members(a="Complete", b=b, c=c), **status}}, None))


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, []),
        ({"c": "Down"}, ["error CopyMissing"]),
        ({"b": "Down", "c": "Down"}, ["error CopiesUnavailable"]),
        ({"b": "CatchingUp", "c": "Down"}, ["error CopyMissing", "warning CatchingUp"]),
        ({"c": "Removed"}, ["warning CatchingUp"]),
        ({"c": "Lacking"}, ["error CopyFailed"]),
        ({"obstacle": "too few"}, ["error LayoutBlocked"]),
        ({"fullNodes": ["node-a"]}, ["error StoreFull"]),
        ({"members": []}, ["error StoreNotStarted"]),
    ],
)
def test_each_state_has_its_problem(status, expected):
    assert [f"{problem.severity} {problem.reason}" for problem in problems(**status)] == expected


def test_a_missing_copy_names_its_machine():
    (problem,) = problems(c="Down")
    assert "node-c" in problem.cause
    assert "`windlass remove node-c`" in problem.fix

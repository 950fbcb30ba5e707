"""What fails a run of an earlier release's tests."""

import pytest

from tests.reference.releases.comparison import Outcome, problems_of
from tests.reference.releases.release import Difference, load_releases
from tests.reference.upgrade.programs import PREVIOUS_RELEASE

LISTED = Difference("a.py::test_a", "1 == 2", "corrected wrong result", "It was 2.")
ACCEPTED = Outcome("a.py::test_a[x]", "failed", "assert 1 == 2")


@pytest.mark.parametrize(
    ("outcomes", "targets", "expected"),
    [
        ([ACCEPTED], ["a.py"], []),
        ([Outcome("a.py::test_a", "skipped")], ["a.py"], []),
        ([Outcome("a.py::test_b", "passed")], ["a.py::test_b"], []),
        ([Outcome("a.py::test_b", "passed")], ["a.py"], ["stale difference"]),
        ([Outcome("a.py::test_a", "passed")], ["a.py::test_a"], ["stale difference"]),
        ([Outcome("a.py::test_a", "failed", "KeyError")], ["a.py"], ["unlisted difference"]),
        ([ACCEPTED, Outcome("a.py::test_ab", "failed", "1 == 2")], ["a.py"], ["unlisted difference"]),
        ([Outcome("b.py", "failed", "ImportError")], ["b.py"], ["unlisted difference"]),
        ([ACCEPTED], ["a.py", "b.py"], ["not run"]),
    ],
)
def test_only_listed_failures_are_accepted(outcomes, targets, expected):
    assert [problem.partition(":")[0] for problem in problems_of(outcomes, [LISTED], targets)] == expected


def test_a_difference_needs_a_known_class():
    with pytest.raises(ValueError, match="the class must be"):
        Difference("a.py", "error", "improvement", "reason")


def test_the_previous_release_is_described():
    assert PREVIOUS_RELEASE in {release.commit for release in load_releases().values()}

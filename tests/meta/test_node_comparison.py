"""The comparison with a real node is complete, finds differences, and accepts only the documented ones."""

import re
from pathlib import Path

import pytest

from tests.reference.node import recording, scenarios
from tests.reference.node.known import KNOWN
from tests.reference.node.nodes import RUNTIMES
from tests.reference.node.observations import differences

DOCS = Path(__file__).parents[2] / "docs"


def test_every_scenario_is_recorded_and_counted():
    everything = scenarios.load()
    assert list(recording.load(everything)) == [one.name for one in everything]
    assert f"{len(everything)} scenarios" in (DOCS / "reference/compatibility.md").read_text()


@pytest.mark.parametrize("runtime", RUNTIMES)
def test_the_manual_lists_the_known_differences(runtime):
    names = {one.name for one in KNOWN if re.fullmatch(one.runtime, runtime)}
    table = (DOCS / "reference/limits.md").read_text().partition("## Differences from a kubelet")[2]
    assert names == set(re.findall(rf"^\| ([^|]+) \| (?:all|`{runtime}`) \|", table, re.MULTILINE))
    assert len(names - {"Further Events"}) <= 5  # those add a diagnosis, and change nothing for the pod


def test_values_absent_keys_and_lines_are_differences():
    real = {"phase": "Failed", "state": {"startedAt": None}, "logs": ["a\n", "b"]}
    assert list(differences(real, real)) == []
    assert list(differences(real, {"phase": "Pending", "state": {}, "logs": ["a\n", "b\n"]})) == [
        'phase: K="Failed" W="Pending"',
        "state.startedAt: only K: null",
        'logs: only K: "b"',
        'logs: only W: "b\\n"',
    ]

"""The comparison with Docker Compose is complete, and accepts only the documented differences."""

import re

from tests.reference.compose_behaviour import known, recording, scenarios
from tests.reference.compose_behaviour.sequences.rules import RULES
from tests.support.manual import DOCS, sections

PAGE = "compose/limits.md"
SCENARIOS = scenarios.load()
RECORDED = recording.load(SCENARIOS)


def test_every_scenario_is_recorded_and_counted():
    assert list(RECORDED) == [one.name for one in SCENARIOS]
    equal = sum(RECORDED[name] == results for name, results in known.expected_of_windlass(RECORDED).items())
    assert f"{equal} of {len(SCENARIOS)} scenarios" in (DOCS / PAGE).read_text()


def test_every_scenario_names_its_source_and_reboots_at_most_once():
    for one in SCENARIOS:
        assert re.fullmatch(r"spec/\d\d-[\w-]+\.md(#\w+)?|cli/[a-z]+|issues/\d+", one.source), one.name
        assert one.steps.count((scenarios.REBOOT, None)) <= 1, one.name


def test_the_manual_lists_the_known_differences():
    listed = set()
    for section, names in known.KNOWN.items():
        rows = re.findall(r"^\| ([^|]+) \|", sections(PAGE)[section], re.MULTILINE)
        assert [row for row in rows[1:] if row in names or row not in RULES] == list(names)
        listed.update(rows)
    assert listed >= RULES.keys()


def test_every_known_difference_differs_from_the_recording():
    for _, name, scenario, results in known.entries():
        assert results, name
        assert all(RECORDED[scenario][step] != result for step, result in results.items()), scenario


def test_a_difference_names_its_step_and_both_results():
    one = scenarios.Scenario("a/b", "cli/up", {}, {}, [("run", "compose up"), ("see", "show app")])
    assert list(recording.differences(one, {1: "exit 1", 2: "a"}, {1: "exit 0", 2: "a"})) == [
        "[1] compose up\n    expected 'exit 1'\n    got      'exit 0'"
    ]

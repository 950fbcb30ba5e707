"""The harness of Kubernetes' conformance suite counts only a real pass as one."""

import json
import re

from tests.reference.conformance.results import Result, Results, read_report
from tests.reference.conformance.suite import TITLE, patterns_for


def spec(text, state, attempts=1):
    names = {"ContainerHierarchyTexts": ["[sig-a]", ""], "LeafNodeText": text}
    return {**names, "LeafNodeType": "It", "State": state, "NumAttempts": attempts}


def test_only_passed_specs_count(tmp_path):
    states = ("passed", "failed", "panicked", "timedout", "skipped", "interrupted")
    specs = [*(spec(state, state) for state in states), spec("filtered", "skipped", attempts=0)]
    report = tmp_path / "parallel.json"
    report.write_text(json.dumps([{"SpecReports": specs}]))
    results = Results(f"[sig-a] {text}" for text in (*states, "filtered", "missing"))
    results.add(read_report(report))
    assert results.summary().splitlines()[-1] == "8 specs: 1 passed, 3 failed, 1 skipped, 3 unfinished"
    assert len(results.not_passed()) == 7


def test_latest_attempt_decides_and_first_is_reported():
    results = Results(["fixed", "broken", "stable"])
    results.add([Result("fixed", "failed"), Result("broken", "passed"), Result("stable", "passed")])
    results.add([Result("fixed", "passed"), Result("broken", "skipped", "no\nnode"), Result("other", "failed")])
    assert results.summary().splitlines() == [
        "skipped: broken",
        "    no node",
        "first attempt: 2 passed, 1 failed, 0 skipped, 0 unfinished",
        "3 specs: 2 passed, 0 failed, 1 skipped, 0 unfinished",
    ]


def test_patterns_match_whole_names():
    names = [f"[a] ({number}" for number in range(210)]
    pattern = re.compile("|".join(patterns_for(names)))
    assert all(pattern.search(f"{TITLE} {name}") for name in names)
    assert not pattern.search(f"{TITLE} [a] (210")

"""Records each outcome as a line of JSON. It is copied to a release's checkout, as its outermost conftest.py."""

import json
import os
import re
from pathlib import Path

import pytest

OUTCOMES_VARIABLE = "TEST_RELEASE_OUTCOMES"
# Workers report to the main process, and a pytest that a test starts must not add its own outcomes.
_PATH = os.environ.pop(OUTCOMES_VARIABLE, "")
_XDIST_GROUP = re.compile(r"@[^\]]*$")


def _record(report: pytest.TestReport | pytest.CollectReport) -> None:
    if not _PATH:
        return
    test = _XDIST_GROUP.sub("", report.nodeid).removeprefix("tests/")
    with Path(_PATH).open("a") as outcomes:
        print(json.dumps({"test": test, "status": report.outcome, "text": report.longreprtext}), file=outcomes)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.when == "call" or not report.passed:
        _record(report)


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if not report.passed:
        _record(report)

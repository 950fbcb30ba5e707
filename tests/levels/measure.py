"""A pytest plugin that writes `costly.txt` from the CPU time of a run. `make test-costs` uses it."""

import os
import time
from collections import defaultdict
from pathlib import Path
from statistics import mean

import pytest

COSTLY_SHARE = 0.1
HEADING = "# The tenth of the unit and meta tests that takes the most CPU time. `make test-costs` writes this file.\n"
_seconds_by_test = {}
_START = pytest.StashKey[float]()


def costliest(seconds_by_test):
    """Return the functions with the highest mean cost, up to `COSTLY_SHARE` of all cases."""
    by_function = defaultdict(list)
    for test_id, seconds in seconds_by_test.items():
        by_function[test_id.partition("[")[0]].append(seconds)
    chosen = []
    remaining = len(seconds_by_test) * COSTLY_SHARE
    for function in sorted(by_function, key=lambda function: -mean(by_function[function])):
        remaining -= len(by_function[function])
        if remaining < 0:
            break
        chosen.append(function)
    return sorted(chosen)


def write(seconds_by_test):
    lines = [f"{function}\n" for function in costliest(seconds_by_test)]
    Path(__file__).with_name("costly.txt").write_text("".join([HEADING, *lines]))


def _cpu_seconds():
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_setup(item):
    item.stash[_START] = _cpu_seconds()
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if not any(marker.name == "long" and "derived" not in marker.kwargs for marker in item.iter_markers()):
        report.cost = (item.nodeid, _cpu_seconds() - item.stash[_START])
    return report


def pytest_runtest_logreport(report):
    if hasattr(report, "cost"):
        test_id, seconds = report.cost
        _seconds_by_test[test_id] = seconds


def pytest_sessionfinish(session, exitstatus):
    is_worker = hasattr(session.config, "workerinput")
    if exitstatus == pytest.ExitCode.OK and not is_worker:
        write(_seconds_by_test)

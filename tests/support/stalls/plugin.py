"""The pytest plugin. `tests/conftest.py` loads it if WINDLASS_STALLS is set."""

import os
from pathlib import Path

from tests.support.stalls import record_in_servers, recorder, summary


def pytest_configure():
    recorder.install(record_in_servers(Path(os.environ["WINDLASS_STALLS"])))


def pytest_terminal_summary(terminalreporter):
    path = os.environ["WINDLASS_STALLS"]
    terminalreporter.section("stalls of event loops")
    for line in summary.lines(summary.read(path)):
        terminalreporter.write_line(line)
    terminalreporter.write_line(f"For the stacks, run: python -m tests.support.stalls {path}")

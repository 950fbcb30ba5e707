"""Tests run commands as users do. With a replaced `main()` or terminal, a test passes although the command is broken."""

import re
from pathlib import Path

import pytest

from tests.support.repository import ROOT

EXEMPT = {
    Path(__file__).resolve(),
    ROOT / "tests/support/command_line.py",
}
BYPASSES = {
    r"click\.testing": "from click.testing import CliRunner",
    r"CliRunner": "testing.CliRunner().invoke(down)",
    r"standalone_mode": "down(['--purge'], standalone_mode=False)",
    r"cli\.(main|invoke)\(": "cli.main(['down'])",
    r"isatty(['\"]|\s*=|\.return_value|\(self)": "monkeypatch.setattr(sys.stdin, 'isatty', lambda: True)",
    r"setattr\(\s*[\w.]+,\s*['\"](sys|click|confirm|prompt|prompt_secret|is_interactive)['\"]": "setattr(down, 'sys', fake)",
    r"click\.(confirm|prompt)['\"]": "patch('click.confirm')",
}
"""Patterns, each with an example."""


def bypasses(source):
    return [found.group() for pattern in BYPASSES for found in re.finditer(pattern, source)]


def test_no_test_bypasses_main_or_fakes_a_terminal():
    paths = set((ROOT / "tests").rglob("*.py")) - EXEMPT
    found = [f"{path}: {bypass}" for path in sorted(paths) for bypass in bypasses(path.read_text())]
    assert found == [], "use `run_windlass` of tests.support.command_line, or `on_terminal` of tests.support.terminal"


@pytest.mark.parametrize("source", BYPASSES.values())
def test_a_bypass_is_found(source):
    assert bypasses(source)


def test_a_program_may_check_for_a_real_terminal():
    assert bypasses("print(sys.stdout.isatty())") == []

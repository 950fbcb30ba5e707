"""The next step that `windlass plugins new` prints."""

import shlex
import sys

from tests.support.command_line import run_windlass


def test_the_next_step_needs_only_windlass_on_the_path(tmp_path):
    directory = tmp_path / "my plugins"
    directory.mkdir()
    result = run_windlass(["plugins", "new", "--type", "controller", "--directory", str(directory), "mine"])
    commands = result.output.splitlines()[-1].split(" && ")
    assert [shlex.split(command) for command in commands] == [
        ["cd", str(directory / "mine")],
        ["windlass", "plugins", "install", "--editable", ".[test]"],
        [sys.executable, "-m", "pytest"],
    ]

"""Run `windlass` in this process through its real `main()`, as a script without a terminal would.

A click command that is invoked directly lacks the output filter, the lookup of commands and the reporting of errors.
`tests.support.terminal` runs a command on a terminal.
"""

import os
import shlex
import sys
from dataclasses import dataclass
from importlib import metadata
from unittest.mock import patch

from click.testing import CliRunner

from windlass.cli.main import main
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass.errors import WindlassError
from windlass.plugin.loading.manager import GROUP


@dataclass(frozen=True)
class Result:
    exit_code: int
    stdout: str
    stderr: str
    output: str
    """Both streams, in the order in which they were written."""
    error: WindlassError | None
    """The error that `main` has printed."""


class _Program:
    """What click's runner needs of a command. The runner only provides the streams and the environment."""

    name = "windlass"

    def main(self, args, **_options):
        with patch.multiple(sys, argv=[self.name, *args], excepthook=sys.excepthook, executable=sys.executable):
            main()


def words_of(arguments):
    """Return the words of a command line, which is a string or a sequence."""
    return shlex.split(arguments) if isinstance(arguments, str) else [str(word) for word in arguments]


def install_commands(extension, folder, monkeypatch, hooks=()):
    """Give `windlass` the commands and other `hooks` of an extension, which the root distribution leaves out."""
    if metadata.entry_points(group=GROUP, name=f"windlass-{extension}"):  # test_as_third_parties.py installs its wheel
        return
    imported = ", ".join(("register_commands", *hooks))
    (folder / f"{extension}_command.py").write_text(f"from windlass_{extension}.plugin import {imported}\n")
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(folder))
    # The probe would cost a process for each command.
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)


def run_windlass(arguments=(), *, stdin=None, env=None, raises=False):
    """Run a command line. A crash is always raised; with `raises`, so is an error that `main` has printed."""
    # A command sets this variable for its children. The runner restores the variables that it is given.
    variables = {FILE_VARIABLE: os.environ.get(FILE_VARIABLE), **(env or {})}
    with patch("windlass.cli.questions.CONTROLLING_TERMINAL", os.devnull):  # it would be that of pytest's user
        done = CliRunner().invoke(_Program(), words_of(arguments), input=stdin, env=variables, catch_exceptions=False)
    cause = done.exception and done.exception.__context__
    error = cause if isinstance(cause, WindlassError) else None
    if raises and error is not None:
        raise error
    # The runner's own texts would hide a carriage return at the end of a line.
    texts = (data.decode(errors="replace") for data in (done.stdout_bytes, done.stderr_bytes, done.output_bytes))
    return Result(done.exit_code, *texts, error)

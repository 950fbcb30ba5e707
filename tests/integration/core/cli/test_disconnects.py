"""What a command leaves behind when its terminal hangs up or its reader exits."""

import os
import signal
import sys

import click
import pytest

from tests.support.command_line import run_windlass
from tests.support.disconnects import LOST_CONNECTIONS, STDOUT_ONLY, WAYS, run_and_disconnect
from tests.support.waiting import wait_until
from windlass.cli.disconnects import LOST_OUTPUT
from windlass.config import PLUGINS_VARIABLE

STEPS = """
import sys
import time
from pathlib import Path

import click

from windlass import WindlassError
from windlass.cli import installing
from windlass.commands import confirm, finishing, is_disconnected, is_interactive, scoped_command

CHILD = "touch started; until [ -e disconnected ]; do sleep 0.01; done; echo one; echo two >&2"


def pause():
    Path("started").touch()
    while not Path("disconnected").exists():
        time.sleep(0.01)


@click.command()
@click.argument("what")
@click.option("-f")
def change(what, f):
    if what == "child":
        installing.run("sh", "-ec", CHILD)
    else:
        pause()
    if what == "ask" and is_interactive():
        confirm("Delete it?")
    if what == "print":
        click.echo("text")
        click.echo("warning: text", err=True)
        sys.stdout.buffer.write(b"bytes")
    if what == "buffer":
        print("a secret", end="")
    Path("finished").touch()
    if what == "fail":
        raise WindlassError("it failed")


@click.command()
@finishing()
def decorated():
    pause()
    print("a secret", flush=True)
    Path("finished").touch()
    click.get_current_context().exit(0)


@scoped_command(connects=False)
def follow():
    pause()
    while True:
        click.echo("line")


@click.command()
def probe():
    pause()
    sys.exit(10 + is_disconnected(sys.stderr))
"""
PLUGIN = """
from windlass import CommandRegistration, hookimpl

@hookimpl
def register_commands():
    others = [CommandRegistration(name, f"steps:{name}", "") for name in ("decorated", "follow", "probe")]
    return [CommandRegistration("change", "steps:change", "", finishes=True), *others]
"""
FINISHING = """
up, down, down --purge, restart, upgrade, join, convert, demote, remove, service install, service uninstall, backup,
restore, recover, rotate-ca start, rotate-ca finish, encrypt-secrets, reset-identity, token create, token delete,
plugins install, plugins install --cluster, plugins uninstall, images import, images push, images delete, host stop,
volumes backup, volumes restore, volumes move, volumes restore-cluster, volumes repository add, drain, fence, apply,
delete, scale, rollout undo, create secret, storage add, storage remove, users add, users remove, erase-history,
runs cancel, -n team apply, -n team rollout undo, builtin:down
"""
NOT_FINISHING = """
status, doctor, get pods, logs, exec, port-forward, rollout status, plugins list, plugins trace, token list,
images list, volumes list, users list, runs, runs attach, run, dashboard, manager, up --foreground, join --foreground,
apply --dry-run, down --help, apply -f -, apply -f-, apply --filename=/dev/stdin, images import /dev/fd/63
"""


@pytest.fixture
def disconnect(tmp_path):
    """Return a function that runs a command of `STEPS`. It returns the `Outcome`, and whether the work was done."""
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins/stepping.py").write_text(PLUGIN)
    (tmp_path / "steps.py").write_text(STEPS)

    def run(line, way, **variables):
        variables |= {PLUGINS_VARIABLE: str(tmp_path / "plugins"), "PYTHONPATH": str(tmp_path)}
        outcome = run_and_disconnect(
            [sys.executable, "-m", "windlass.cli", *line.split()],
            way,
            wait=lambda: wait_until((tmp_path / "started").exists),
            then=(tmp_path / "disconnected").touch,
            cwd=tmp_path,
            env={**os.environ, "PYTHONUNBUFFERED": "", **variables},
        )
        return outcome, (tmp_path / "finished").exists()

    return run


@pytest.mark.parametrize("way", WAYS)
def test_a_change_finishes_and_does_not_report_success(disconnect, way):
    outcome, has_finished = disconnect("change print", way)
    assert (outcome.exit_code, has_finished) == (LOST_OUTPUT, True)
    assert ("has finished, but" in outcome.remaining) == (way in STDOUT_ONLY)


@pytest.mark.parametrize(
    ("line", "way", "exit_code", "has_finished"),
    [
        ("change silent", "hang-up", 0, True),
        ("change buffer", "stdout pipe", LOST_OUTPUT, True),
        ("change child", "both pipes", LOST_OUTPUT, True),
        ("change child", "hang-up", LOST_OUTPUT, True),
        ("decorated", "hang-up", LOST_OUTPUT, True),
        ("change fail", "both pipes", 1, True),
        ("change ask", "hang-up", 1, False),
        ("change print -f -", "hang-up", -signal.SIGHUP, False),
        ("follow", "hang-up", -signal.SIGHUP, False),
        ("follow", "both pipes", LOST_OUTPUT, False),
    ],
)
def test_the_exit_code_and_the_work_after_a_disconnect(disconnect, line, way, exit_code, has_finished):
    outcome, is_done = disconnect(line, way)
    assert (outcome.exit_code, is_done) == (exit_code, has_finished)


def test_unbuffered_streams_are_covered_too(disconnect):
    outcome, has_finished = disconnect("change print", "both pipes", PYTHONUNBUFFERED="1")
    assert (outcome.exit_code, has_finished) == (LOST_OUTPUT, True)


def test_a_command_that_only_reads_exits_quietly(disconnect):
    outcome, _ = disconnect("follow", "stdout pipe")
    assert (outcome.exit_code, outcome.remaining) == (LOST_OUTPUT, "")


@pytest.mark.parametrize("way", [way for way in ("stdout pipe", *LOST_CONNECTIONS) if way != "hang-up"])
def test_standard_error_distinguishes_a_lost_connection_from_a_reader_that_exits(disconnect, way):
    outcome, _ = disconnect("probe", way)
    assert outcome.exit_code == 10 + (way in LOST_CONNECTIONS)


def test_built_in_commands_ignore_a_hang_up_only_if_they_change_something(monkeypatch):
    make_context = click.Command.make_context
    handlers = []

    def stop_at_the_command(self, info_name, args, parent=None, **extra):
        if parent is None:
            return make_context(self, info_name, args, **extra)
        handlers.append(signal.getsignal(signal.SIGHUP))
        raise click.exceptions.Exit

    monkeypatch.setattr(click.Command, "make_context", stop_at_the_command)
    previous = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        for table, expected in ((FINISHING, signal.SIG_IGN), (NOT_FINISHING, signal.SIG_DFL)):
            for line in table.split(","):
                run_windlass(line)
                assert handlers.pop() is expected, line
                assert signal.getsignal(signal.SIGHUP) is signal.SIG_DFL
    finally:
        signal.signal(signal.SIGHUP, previous)

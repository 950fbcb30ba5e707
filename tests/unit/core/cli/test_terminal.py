"""Control characters never reach the terminal through a built-in command."""

import os
import subprocess
import sys

import click
import pytest

from tests.support.terminal import on_terminal
from windlass import ConfigError
from windlass.commands import echo_styled
from windlass.logs import configure_logging, get_logger

HOSTILE = "a\x1b]0;title\x07\x9b2J\rb\u202e\té\n"
SHOWN = "a\\x1b]0;title\\x07\\x9b2J\\rb\\u202e\té\n"
PLUGIN = """
import click
import windlass


@click.command()
def draw():
    print("\\x1b[2J")


@windlass.hookimpl
def register_commands():
    return [draw]
"""


WRITERS = {
    "print": lambda text: print(text, end=""),
    "lines": lambda text: sys.stdout.writelines([text]),
    "echo": lambda text: click.echo(text, nl=False),
    "stderr": lambda text: click.echo(text, nl=False, err=True),
    "file option": lambda text: click.open_file("-", "w").write(text),
    "bytes": lambda text: click.echo(text.encode(), nl=False),
    "lines of bytes": lambda text: sys.stdout.buffer.writelines([text.encode()]),
    "styled": lambda text: echo_styled(text.removesuffix("\n")),
}


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
@pytest.mark.parametrize("writer", WRITERS)
def test_every_way_to_print_is_escaped(command, writer, encoding):
    session = on_terminal(command(lambda: WRITERS[writer](HOSTILE)), env={"PYTHONIOENCODING": encoding})
    assert session.screen == SHOWN


@pytest.mark.parametrize("writer", ["echo", "styled"])
def test_surrogates_do_not_become_a_control_character(command, writer):
    assert on_terminal(command(lambda: WRITERS[writer]("\udcc2\udc9b\n"))).screen == "\\udcc2\\udc9b\n"


@pytest.mark.parametrize(("writer", "expected"), [("echo", SHOWN), ("bytes", HOSTILE)])
def test_a_file_gets_escaped_text_and_unchanged_bytes(command, writer, expected):
    line = command(lambda: WRITERS[writer](HOSTILE))
    assert on_terminal(line, redirect=["stdout"], env={"PYTHONIOENCODING": "ascii"}).redirected == expected


@pytest.mark.parametrize("error", [ConfigError, click.ClickException, ValueError])
def test_errors_and_tracebacks_are_escaped(command, error):
    def fail():
        raise error(HOSTILE)

    session = on_terminal(command(fail))
    assert session.screen.endswith(f" {SHOWN}\n")
    assert session.screen.startswith("\x1b[31mwindlass:\x1b[0m ") == (error is ConfigError)
    assert session.exit_code == 1


def test_the_command_of_a_built_in_plugin_is_filtered(tmp_path):
    screen = on_terminal(["get", "pods", "--kubeconfig", tmp_path / "a\x07b"]).screen
    assert "a\\x07b" in screen


@pytest.mark.parametrize(("redirect", "expected"), [((), "True 2"), (("stderr",), "False 2")])
def test_the_streams_describe_the_real_ones(command, redirect, expected):
    def describe():
        print(*os.get_terminal_size(sys.stdout.fileno()))
        for stream in (sys.stderr, sys.stderr.buffer):
            print(stream.isatty(), stream.fileno())

    assert on_terminal(command(describe), redirect=redirect).screen.splitlines() == ["111 37", expected, expected]


def test_the_colours_of_a_library_are_removed(command):
    def log():
        configure_logging("info", "text")
        get_logger("test").info("\x1b[8mstarted", pod="web")

    screen = on_terminal(command(log)).screen
    assert screen.split()[-3:] == ["started", "[test]", "pod=web"]


def test_a_third_partys_command_controls_the_terminal(monkeypatch, tmp_path):
    (tmp_path / "drawing.py").write_text(PLUGIN)
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path))
    assert on_terminal("draw").screen == "\x1b[2J\n"


@pytest.mark.parametrize(
    ("options", "has_colour"),
    [
        ({}, True),
        ({"redirect": ["stderr"]}, True),
        ({"redirect": ["stdout"]}, False),
        ({"env": {"NO_COLOR": "1"}}, False),
        ({"env": {"TERM": "dumb"}}, False),
    ],
)
def test_colour_appears_on_a_terminal_only(command, options, has_colour):
    session = on_terminal(command(lambda: echo_styled((HOSTILE, "red"), HOSTILE)), **options)
    first = f"\x1b[31m{SHOWN}\x1b[0m" if has_colour else SHOWN
    assert session.screen + session.redirected == f"{first}{SHOWN}\n"


def test_a_closed_pipe_ends_a_command_without_a_message(monkeypatch):
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as pipe:
        line = [sys.executable, "-c", "import windlass.cli.__main__", "version"]
        done = subprocess.run(line, stdout=pipe, stderr=subprocess.PIPE, check=False)
    assert (done.returncode, done.stderr) == (1, b"")

"""Control characters never reach the terminal through a built-in command."""

import sys

import click
import pytest

from windlass import ConfigError
from windlass.cli.main import cli, main
from windlass.commands import echo_styled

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


@pytest.mark.parametrize("name", ["version", "explain"])
@pytest.mark.parametrize("error", [ConfigError, click.ClickException])
def test_output_and_errors_are_escaped(capsys, monkeypatch, name, error):
    def invoke(_command, _context):
        click.echo(HOSTILE, nl=False)
        sys.stdout.writelines([HOSTILE])
        raise error(HOSTILE)

    monkeypatch.setattr(click.Command, "invoke", invoke)
    with pytest.raises(SystemExit, match="1"):
        main(lambda **options: cli.main([name, *(["pod"] if name == "explain" else [])], **options))
    out, err = capsys.readouterr()
    assert (out, err.partition(": ")[2]) == (SHOWN * 2, SHOWN + "\n")


def test_a_third_partys_command_controls_the_terminal(capsys, monkeypatch, tmp_path):
    (tmp_path / "drawing.py").write_text(PLUGIN)
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path))
    with pytest.raises(SystemExit, match="0"):
        main(lambda **options: cli.main(["draw"], **options))
    assert capsys.readouterr().out == "\x1b[2J\n"


@pytest.mark.parametrize(
    ("is_terminal", "no_color", "expected"),
    [(True, "", f"\x1b[31m{SHOWN}\x1b[0m{SHOWN}\n"), (True, "1", f"{SHOWN * 2}\n"), (False, "", f"{SHOWN * 2}\n")],
)
def test_colour_appears_on_a_terminal_only(capsys, monkeypatch, is_terminal, no_color, expected):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    monkeypatch.setenv("NO_COLOR", no_color)
    monkeypatch.setenv("TERM", "xterm")
    main(lambda **_: echo_styled((HOSTILE, "red"), HOSTILE))
    assert capsys.readouterr().out == expected

"""`compose --help` lists the commands from a table, which must agree with them."""

import click
import pytest

from windlass_compose.commands.group import COMMANDS, compose


@pytest.mark.parametrize("name", COMMANDS)
def test_a_summary_is_the_start_of_the_commands_help(name):
    _, summary = COMMANDS[name]
    assert compose.get_command(click.Context(compose), name).help.startswith(summary)

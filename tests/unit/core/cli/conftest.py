"""Fixtures for the tests of what all commands share."""

import click
import pytest

from windlass.cli.own_commands import OWN_COMMANDS


@pytest.fixture
def command(monkeypatch):
    """Add a function to the built-in commands, and return its name."""

    def add(function, *options):
        monkeypatch.setitem(OWN_COMMANDS, "example", click.Command("example", callback=function, params=list(options)))
        return "example"

    return add

"""Read secrets from files, because other users see a command line and the daemons inherit the environment."""

from pathlib import Path

import click

from windlass.config.text import read_text
from windlass.errors import ConfigError

MAX_CHARACTERS = 4096


def read_secret_file(_ctx: click.Context, _param: click.Parameter, path: Path | None) -> str:
    """Return the one word in an option's file, or '' without the option. Errors never quote the file's contents."""
    if path is None:
        return ""
    try:
        words = read_text(path, "cannot read").split()
    except ConfigError as error:
        raise click.BadParameter(str(error)) from error
    if len(words) != 1 or len(words[0]) > MAX_CHARACTERS or not words[0].isascii() or not words[0].isprintable():
        raise click.BadParameter(f"{path} must contain the value and nothing else")
    return words[0]

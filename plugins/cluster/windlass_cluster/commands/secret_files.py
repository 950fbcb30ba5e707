"""Read secrets from files, because other users see a command line and the daemons inherit the environment."""

from pathlib import Path

import click

MAX_BYTES = 4096


def read_secret_file(_ctx: click.Context, _param: click.Parameter, path: Path | None) -> str:
    """Return the one word in an option's file, or '' without the option. Errors never quote the file's contents."""
    if path is None:
        return ""
    try:
        with path.open("rb") as file:
            content = file.read(MAX_BYTES + 1)
    except OSError as error:
        raise click.BadParameter(f"cannot read {path}: {error.strerror}") from error
    words = content.split()
    if len(words) != 1 or len(content) > MAX_BYTES or not content.isascii() or not words[0].decode().isprintable():
        raise click.BadParameter(f"{path} must contain the value and nothing else")
    return words[0].decode()

"""`windlass version`."""

import click

from windlass.version import __version__, commit, describe


@click.command()
def version() -> None:
    """Print the version, and the commit where it is known."""
    click.echo(f"windlass {describe(__version__, commit())}")

"""`windlass version`."""

import click

from windlass.version import CORE_VERSION, __version__, commit, describe, is_core_alone


@click.command()
def version() -> None:
    """Print the version, and the commit where it is known."""
    click.echo(f"windlass {describe(CORE_VERSION if is_core_alone() else __version__, commit())}")

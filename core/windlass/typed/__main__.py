"""`python -m windlass.typed` writes the types of a plugin's kinds."""

import pkgutil
from pathlib import Path
from typing import Any

import click
import marshmallow

from windlass.apimachinery.scheme import KindDefinition
from windlass.typed.generating import plugin_module


def _import_kind(reference: str) -> Any:
    try:
        kind = pkgutil.resolve_name(reference)
    except (ImportError, AttributeError, ValueError) as error:
        raise click.ClickException(f"cannot import {reference}: {error}") from error
    is_schema = isinstance(kind, type) and issubclass(kind, marshmallow.Schema)
    if not is_schema and not isinstance(kind, KindDefinition):
        raise click.ClickException(f"{reference} is not a schema class or a KindDefinition; name one as MODULE:NAME")
    return kind


@click.command()
@click.argument("kinds", metavar="MODULE:NAME...", nargs=-1, required=True)
@click.option("-o", "--output", type=click.Path(dir_okay=False, path_type=Path), help="Write this file, not stdout.")
def main(kinds: tuple[str, ...], output: Path | None) -> None:
    """Generate read-only types from the schema classes or KindDefinitions of a plugin."""
    source = plugin_module([_import_kind(reference) for reference in kinds])
    if output is None:
        click.echo(source, nl=False)
        return
    try:
        output.write_text(source, encoding="utf-8")
    except OSError as error:
        raise click.ClickException(f"cannot write {output}: {error.strerror}") from error


if __name__ == "__main__":
    main(prog_name="python -m windlass.typed")

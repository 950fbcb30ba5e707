"""`windlass releases`."""

import textwrap
from collections.abc import Sequence

import click

from windlass import Obj
from windlass.cli.toolkit.command import all_namespaces_option
from windlass.cli.toolkit.formats import printer_for
from windlass.cli.toolkit.tables import Columns
from windlass.commands import Scope, scoped_command
from windlass_cli.release_history import describe_absence, find_named, read_histories

HEADER = ("NAMESPACE", "APPLICATION", "RELEASE", "TIME", "USER", "COMMIT", "RESULT", "IMAGES")
COMMIT_LENGTH = 7
DIGEST_LENGTH = 12
MAX_IMAGES = 3


@scoped_command()
@click.argument("name", default="")
@all_namespaces_option
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="Print the Release objects.")
def releases(scope: Scope, name: str, output: str | None) -> None:
    """List the releases of an application, or of all.

    NAME is that of --applyset, of a Compose project, or of the applied file or directory. With it, the causes of
    failures are shown too.
    """
    histories = find_named(scope, name) if name else read_histories(scope)
    records = [record for history in histories.values() for record in history]
    if output:
        printer_for(output)({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": records})
        return
    if not records:
        click.echo(describe_absence(scope), err=True)
        return
    rows = [HEADER, *map(_row, records)]
    first_column = 1 if scope.namespace else 0
    click.echo("\n".join(Columns().align(row[first_column:] for row in rows)))
    if name:
        _show_failures(records)


def _row(record: Obj) -> tuple[str, ...]:
    spec = record["spec"]
    result = record["status"]["phase"]
    if "rollbackTo" in spec:
        result += f" (rollback to {spec['rollbackTo']})"
    return (
        record["metadata"]["namespace"],
        spec["application"],
        str(spec["number"]),
        record["metadata"]["creationTimestamp"],
        spec["user"]["name"],
        spec.get("commit", "-")[:COMMIT_LENGTH],
        result,
        _images(spec.get("images", ())),
    )


def _images(images: Sequence[str]) -> str:
    shown = []
    for image in images[:MAX_IMAGES]:
        name, separator, digest = image.partition("@sha256:")
        shown.append(name + separator + digest[:DIGEST_LENGTH])
    more = f" and {len(images) - MAX_IMAGES} more" if len(images) > MAX_IMAGES else ""
    return ",".join(shown) + more or "-"


def _show_failures(records: Sequence[Obj]) -> None:
    for record in records:
        message = record["status"].get("message")
        if message:
            click.echo(f"\nRelease {record['spec']['number']} of {record['spec']['application']} has failed:")
            click.echo(textwrap.indent(message, "  "))

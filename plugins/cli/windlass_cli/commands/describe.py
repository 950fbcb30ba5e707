"""`windlass describe`."""

import sys
from collections.abc import Sequence

import click

from windlass import NotFoundError, Obj
from windlass.cli.toolkit.command import naming_file_options, selector_option
from windlass.cli.toolkit.selection import report_empty, select, try_each
from windlass.cli.toolkit.tables import AS_TABLE, NONE
from windlass.commands import Scope, Target, all_namespaces_option, complete_targets, scoped_command
from windlass_cli.describe.outline import outline
from windlass_cli.describe.related import cells_by_column, related
from windlass_cli.describe.sections import sections

SHOWN_ELSEWHERE = ("Name", "Containers", "Selector")


@scoped_command()
@click.argument("arguments", nargs=-1, metavar="KIND [NAME]... | KIND/NAME...", shell_complete=complete_targets)
@naming_file_options
@selector_option
@all_namespaces_option
@click.option("--show-events/--no-show-events", default=True, show_default=True, help="Show recent events.")
def describe(*, scope: Scope, arguments: Sequence[str], paths: Sequence[str], selector: str, show_events: bool) -> None:
    """Show objects in detail, with their pods and recent events.

    If no object has the NAME, those whose names begin with it are shown. The values of Secrets are never shown.
    """
    separator = ""

    def show(target: Target) -> None:
        nonlocal separator
        for obj, summary in _read(scope.of(target), target, selector, by_prefix=not paths):
            fields = {**sections(obj, summary), **related(scope, obj, with_events=show_events)}
            click.echo(separator + "\n".join(outline(fields)))
            separator = "\n\n"

    targets = select(scope, arguments, selector, paths=paths)
    if not try_each(targets, show):
        sys.exit(1)
    if not separator:
        report_empty(scope, namespaced=any(target.kind.resource.namespaced for target in targets))


def _read(scope: Scope, target: Target, selector: str, *, by_prefix: bool = False) -> list[tuple[Obj, Obj]]:
    """Return the objects, each with its cells in the server's Table."""
    params = {"labelSelector": selector, "includeObject": "Object"}
    if not target.name:
        return _objects(target, list(scope.pages(target.kind.path(scope.namespace), params, AS_TABLE)))
    try:
        return _objects(target, [scope.read(target.kind.path(scope.namespace, target.name), params, AS_TABLE)])
    except NotFoundError:
        every = _read(scope, Target(target.kind), "") if by_prefix else []
        if similar := [pair for pair in every if pair[0]["metadata"]["name"].startswith(target.name)]:
            return similar
        raise


def _objects(target: Target, tables: Sequence[Obj]) -> list[tuple[Obj, Obj]]:
    types = {"apiVersion": target.kind.resource.api_version, "kind": target.kind.kind}
    return [(row["object"] | types, _summary(table, row)) for table in tables for row in table.get("rows") or ()]


def _summary(table: Obj, row: Obj) -> Obj:
    cells = cells_by_column(table, row)
    return {name: cell for name, cell in cells.items() if name not in SHOWN_ELSEWHERE and cell not in (NONE, None, "")}

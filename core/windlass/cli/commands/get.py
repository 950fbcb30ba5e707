"""`windlass get`."""

import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from windlass import NotFoundError, Obj, WindlassError
from windlass.cli.toolkit.command import (
    all_namespaces_option,
    field_selector_option,
    naming_file_options,
    no_headers_option,
    report,
    scoped_command,
    selector_option,
)
from windlass.cli.toolkit.completion import complete_targets
from windlass.cli.toolkit.kinds import Kind
from windlass.cli.toolkit.scope import Scope
from windlass.cli.toolkit.selection import fetch, report_empty, select, try_each
from windlass.cli.toolkit.tables import AS_TABLE, Columns, Layout
from windlass.cli.toolkit.targets import Target

if TYPE_CHECKING:
    from windlass.client import Client

FORMATS = ("wide", "yaml", "json", "name", "jsonpath=", "jsonpath-as-json=", "custom-columns=")


class Request(NamedTuple):
    """What to read and how to print it. Each field but the first is an option."""

    scope: Scope
    selector: str
    field_selector: str
    ignore_not_found: bool
    output: str
    sort_by: str
    label_columns: Sequence[str]
    show_labels: bool
    show_kind: bool
    no_headers: bool
    show_managed_fields: bool

    @property
    def is_table(self) -> bool:
        """Whether the server renders the cells."""
        return self.output in ("", "wide")

    @property
    def params(self) -> dict[str, str]:
        """The query parameters."""
        included = "Object" if self.is_table and self.sort_by else ""
        return {"labelSelector": self.selector, "fieldSelector": self.field_selector, "includeObject": included}

    def layout(self, kind: Kind, table: Obj, *, has_many_kinds: bool = False) -> Layout:
        """Return the layout for a kind's Tables."""
        return Layout(
            table.get("columnDefinitions") or (),
            wide=self.output == "wide",
            shows_namespace=kind.resource.namespaced and not self.scope.namespace,
            shows_labels=self.show_labels,
            name_prefix=kind.label("") if has_many_kinds or self.show_kind else "",
            label_columns=[key for keys in self.label_columns for key in keys.split(",")],
        )

    def printer(self) -> Callable[[Obj], None]:
        """Return the function that prints an object or a List."""
        from windlass.cli.toolkit.formats import printer_for  # noqa: PLC0415 - tables need none of it

        return printer_for(self.output, no_headers=self.no_headers, show_managed_fields=self.show_managed_fields)

    def in_order[T](self, items: list[T], object_of: Callable[[T], Obj]) -> list[T]:
        """Apply `--sort-by`. Raises WindlassError."""
        if not self.sort_by:
            return items
        from windlass.cli.toolkit.ordering import sorted_by  # noqa: PLC0415 - only --sort-by needs it

        return sorted_by(self.sort_by, items, object_of)

    def read_all[T](self, targets: Sequence[Target], read: Callable[[Target], Iterable[T]]) -> tuple[list[T], bool]:
        """Return what `read` finds for the targets, and whether there was no error."""
        found: list[T] = []

        def collect(target: Target) -> None:
            try:
                found.extend(read(target))
            except NotFoundError:
                if not self.ignore_not_found:
                    raise

        succeeded = try_each(targets, collect)
        return found, succeeded


@scoped_command()
@click.argument("arguments", nargs=-1, metavar="KIND [NAME]... | KIND/NAME...", shell_complete=complete_targets)
@naming_file_options
@click.option(
    "-o",
    "--output",
    default="",
    metavar="FORMAT",
    shell_complete=lambda _ctx, _param, typed: [name for name in FORMATS if name.startswith(typed)],
    help="wide, yaml, json, name, jsonpath=TEMPLATE, jsonpath-as-json=TEMPLATE, jsonpath-file=FILE, "
    "custom-columns=HEADER:PATH,... or custom-columns-file=FILE.  [default: a table]",
)
@click.option("-w", "--watch", is_flag=True, help="Keep running, and print each change.")
@click.option("--watch-only", is_flag=True, help="Like --watch, without the current objects.")
@selector_option
@field_selector_option
@all_namespaces_option
@click.option("--ignore-not-found", is_flag=True, help="Succeed silently if there is no such object.")
@click.option("--sort-by", default="", metavar="PATH", help="JSONPath to sort by, such as .metadata.name.")
@click.option("-L", "--label-columns", multiple=True, metavar="KEY,...", help="Add a column for each of these labels.")
@click.option("--show-labels", is_flag=True, help="Add a column with the labels.")
@click.option("--show-kind", is_flag=True, help="Begin each name with its kind.")
@no_headers_option
@click.option("--show-managed-fields", is_flag=True, help="Keep metadata.managedFields in YAML and JSON.")
@click.option("--raw", default="", metavar="PATH", help="Print the response to a path of the API, such as /readyz.")
def get(
    *,
    scope: Scope,
    arguments: Sequence[str],
    paths: Sequence[str],
    watch: bool,
    watch_only: bool,
    raw: str,
    **options: Any,
) -> None:
    """List objects of any kind.

    KIND is a plural, singular or short name, a list such as `deploy,svc`, or `all` for workloads and Services.
    """
    request = Request(scope, **options)
    if raw:
        if arguments or paths or watch or watch_only or any(options.values()):
            raise click.UsageError("--raw cannot be combined with names, or with options that select or format")
        _print_raw(scope, raw)
        return
    targets = select(scope, arguments, request.selector, request.field_selector, paths=paths)
    if watch or watch_only:
        _watch(request, targets, only_changes=watch_only)
    elif not (_print_tables if request.is_table else _print_objects)(request, targets):
        sys.exit(1)


def _print_raw(scope: Scope, address: str) -> None:
    from windlass.cli.toolkit.formats import echo_exactly  # noqa: PLC0415 - tables need none of it
    from windlass.cli.toolkit.streams import read_address  # noqa: PLC0415 - imports the client

    async def copy(client: Client) -> None:
        async for lines in read_address(client, address):
            echo_exactly(b"".join(lines))

    scope.connection.run_without_loop(copy)


def _print_tables(request: Request, targets: Sequence[Target]) -> bool:
    """Print a table for each kind, and return whether every target could be read."""
    pages, succeeded = request.read_all(targets, lambda target: _read_tables(request, target))
    has_many_kinds = len({target.kind for target in targets}) > 1
    tables = []
    for kind, of_kind in groupby((pair for pair in pages if pair[1].get("rows")), key=lambda pair: pair[0]):
        parts = [page for _, page in of_kind]
        layout = request.layout(kind, parts[0], has_many_kinds=has_many_kinds)
        header = [] if request.no_headers else [layout.header()]
        rows = _sorted_rows(request, [row for part in parts for row in part["rows"]])
        tables.append("\n".join(Columns().align([*header, *map(layout.row, rows)])))
    if tables:
        click.echo(("\n" if request.no_headers else "\n\n").join(tables))
    elif succeeded and not request.ignore_not_found:
        report_empty(request.scope, namespaced=any(target.kind.resource.namespaced for target in targets))
    return succeeded


def _sorted_rows(request: Request, rows: list[Obj]) -> list[Obj]:
    """As in kubectl, a table does not fail if no row has the field: pods may not have started yet."""
    try:
        return request.in_order(rows, lambda row: row["object"])
    except WindlassError as error:
        report(error)
        return rows


def _read_tables(request: Request, target: Target) -> list[tuple[Kind, Obj]]:
    scope = request.scope
    params = request.params
    path = scope.path(target)
    pages = [scope.read(path, params, AS_TABLE)] if target.name else scope.pages(path, params, AS_TABLE)
    return [(target.kind, page) for page in pages]


def _print_objects(request: Request, targets: Sequence[Target]) -> bool:
    """Print one object or a List, and return whether every target could be read."""
    show = request.printer()
    selectors = (request.selector, request.field_selector)
    found, succeeded = request.read_all(targets, lambda target: fetch(request.scope, target, *selectors))
    if len(targets) == 1 and targets[0].name:
        for obj in found:
            show(obj)
    elif found or not request.ignore_not_found:
        items = request.in_order(found, lambda obj: obj)
        show({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items})
    return succeeded


def _watch(request: Request, targets: Sequence[Target], *, only_changes: bool) -> None:
    from windlass.cli.toolkit.streams import watch  # noqa: PLC0415 - imports the client

    if len(targets) > 1:
        raise click.UsageError("--watch takes one kind or one object")
    if request.sort_by:
        click.echo("warning: --sort-by is ignored with --watch", err=True)
    kind, name, _ = targets[0]
    scope = request.scope.of(targets[0])
    path = kind.path(scope.namespace)
    params = request.params
    if name and not request.ignore_not_found:
        scope.get(kind.resource, name)  # a mistyped name is an error, not an empty watch
    if name:
        params["fieldSelector"] = f"metadata.name={name}"
    headers: Mapping[str, str] = AS_TABLE if request.is_table else {}
    initial = scope.read(path, params, headers)
    if only_changes:
        initial |= {"rows": [], "items": []}
    show = (_row_printer if request.is_table else _object_printer)(request, kind, initial)
    params["resourceVersion"] = initial["metadata"]["resourceVersion"]

    async def follow(client: Client) -> None:
        async for change in watch(client, path, params, headers):
            show(change)

    scope.connection.run_without_loop(follow)


def _row_printer(request: Request, kind: Kind, initial: Obj) -> Callable[[Obj], None]:
    """Print a Table, and return the function that prints later ones below it."""
    layout = request.layout(kind, initial)
    columns = Columns()
    header = [] if request.no_headers else [layout.header()]

    def show(table: Obj) -> None:
        rows = [layout.row(row) for row in table.get("rows") or ()]
        if rows:
            click.echo("\n".join(columns.align([*header, *rows])))
            header.clear()

    show(initial)
    return show


def _object_printer(request: Request, kind: Kind, initial: Obj) -> Callable[[Obj], None]:
    """Print a list's items one by one, and return the function that prints later ones."""
    print_object = request.printer()

    def show(obj: Obj) -> None:
        print_object({"apiVersion": kind.resource.api_version, "kind": kind.kind, **obj})

    for item in initial.get("items") or ():
        show(item)
    return show

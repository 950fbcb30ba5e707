"""`windlass get`."""

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING

import click

from windlass import Obj
from windlass_apps.cli.command import KUBECTL, all_namespaces_option, app_command, no_headers_option, selector_option
from windlass_apps.cli.completion import complete_targets
from windlass_apps.cli.kinds import Kind
from windlass_apps.cli.scope import Scope
from windlass_apps.cli.selection import fetch, report_empty, select, try_each
from windlass_apps.cli.tables import AS_TABLE, Columns, Layout
from windlass_apps.cli.targets import Target

if TYPE_CHECKING:
    from windlass.client import Client

FORMATS = ("wide", "yaml", "json", "name")


@dataclass(frozen=True, slots=True)
class Request:
    """What to read and how to print it."""

    scope: Scope
    selector: str
    field_selector: str
    output: str
    show_labels: bool
    no_headers: bool
    show_managed_fields: bool

    @property
    def is_table(self) -> bool:
        """Whether the server renders the cells."""
        return self.output in ("", "wide")

    @property
    def params(self) -> dict[str, str]:
        """The selectors as query parameters."""
        return {"labelSelector": self.selector, "fieldSelector": self.field_selector}

    def layout(self, kind: Kind, table: Obj, name_prefix: str = "") -> Layout:
        """Return the layout for a kind's Tables."""
        return Layout(
            table.get("columnDefinitions") or (),
            wide=self.output == "wide",
            shows_namespace=kind.resource.namespaced and not self.scope.namespace,
            shows_labels=self.show_labels,
            name_prefix=name_prefix,
        )


def _check_format(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    if value and value not in FORMATS:
        raise click.BadParameter(f'"{value}" is not one of {", ".join(FORMATS)}.\n{KUBECTL}')
    return value


@app_command()
@click.argument("arguments", nargs=-1, metavar="KIND [NAME]... | KIND/NAME...", shell_complete=complete_targets)
@click.option(
    "-o",
    "--output",
    default="",
    metavar="|".join(FORMATS),
    callback=_check_format,
    shell_complete=lambda _ctx, _param, typed: [name for name in FORMATS if name.startswith(typed)],
    help="Output format.  [default: a table]",
)
@click.option("-w", "--watch", is_flag=True, help="Keep running, and print each change.")
@selector_option
@click.option("--field-selector", default="", help="Field selector, such as status.phase=Running.")
@all_namespaces_option
@click.option("--show-labels", is_flag=True, help="Add a column with the labels.")
@no_headers_option
@click.option("--show-managed-fields", is_flag=True, help="Keep metadata.managedFields in YAML and JSON.")
def get(  # noqa: PLR0913 - one per option
    *,
    scope: Scope,
    arguments: Sequence[str],
    output: str,
    watch: bool,
    selector: str,
    field_selector: str,
    show_labels: bool,
    no_headers: bool,
    show_managed_fields: bool,
) -> None:
    """List objects of any kind.

    KIND is a plural, singular or short name, a list such as `deploy,svc`, or `all` for workloads and Services.
    """
    request = Request(scope, selector, field_selector, output, show_labels, no_headers, show_managed_fields)
    targets = select(scope, arguments, selector, field_selector)
    if watch:
        _watch(request, targets)
    elif not (_print_tables if request.is_table else _print_objects)(request, targets):
        sys.exit(1)


def _print_tables(request: Request, targets: Sequence[Target]) -> bool:
    """Print a table for each kind, and return whether every target could be read."""
    pages: list[tuple[Kind, Obj]] = []
    succeeded = try_each(targets, lambda one: pages.extend((one.kind, page) for page in _read_tables(request, one)))
    has_many_kinds = len({target.kind for target in targets}) > 1
    tables = []
    for kind, of_kind in groupby((pair for pair in pages if pair[1].get("rows")), key=lambda pair: pair[0]):
        parts = [page for _, page in of_kind]
        layout = request.layout(kind, parts[0], kind.label("") if has_many_kinds else "")
        header = [] if request.no_headers else [layout.header()]
        tables.append("\n".join(Columns().align([*header, *(layout.row(row) for one in parts for row in one["rows"])])))
    if tables:
        click.echo(("\n" if request.no_headers else "\n\n").join(tables))
    elif succeeded:
        report_empty(request.scope, namespaced=any(target.kind.resource.namespaced for target in targets))
    return succeeded


def _read_tables(request: Request, target: Target) -> list[Obj]:
    scope = request.scope
    path = target.kind.path(scope.namespace, target.name)
    return [scope.read(path, headers=AS_TABLE)] if target.name else list(scope.pages(path, request.params, AS_TABLE))


def _print_objects(request: Request, targets: Sequence[Target]) -> bool:
    """Print names, one object or a List, and return whether every target could be read."""
    found: list[tuple[Kind, Obj]] = []

    def read(target: Target) -> None:
        objects = fetch(request.scope, target, request.selector, request.field_selector)
        found.extend((target.kind, obj) for obj in objects)

    succeeded = try_each(targets, read)
    if request.output == "name":
        click.echo("".join(f"{kind.label(obj['metadata']['name'])}\n" for kind, obj in found), nl=False)
    elif len(targets) > 1 or not targets[0].name:
        click.echo(_document(request, [obj for _, obj in found], as_list=True), nl=False)
    elif found:
        click.echo(_document(request, [found[0][1]]), nl=False)
    return succeeded


def _document(request: Request, objects: list[Obj], *, as_list: bool = False) -> str:
    from windlass.apimachinery.parsing.yamlwrite import to_yaml  # noqa: PLC0415 - tables need no YAML
    from windlass_apps.cli.documents import to_json, without_managed_fields  # noqa: PLC0415

    items = objects if request.show_managed_fields else [without_managed_fields(obj) for obj in objects]
    listed = {"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items}
    return (to_json if request.output == "json" else to_yaml)(listed if as_list else items[0])


def _watch(request: Request, targets: Sequence[Target]) -> None:
    from windlass_apps.cli.streams import watch  # noqa: PLC0415 - imports aiohttp

    if len(targets) > 1:
        raise click.UsageError("--watch takes one kind or one object")
    scope, (kind, name) = request.scope, targets[0]
    path, params = kind.path(scope.namespace), request.params
    if name:
        scope.get(kind.resource, name)  # a mistyped name is an error, not an empty watch
        params["fieldSelector"] = f"metadata.name={name}"
    headers: Mapping[str, str] = AS_TABLE if request.is_table else {}
    initial = scope.read(path, params, headers)
    show = (_row_printer if request.is_table else _object_printer)(request, kind, initial)
    params["resourceVersion"] = initial["metadata"]["resourceVersion"]

    async def follow(client: "Client") -> None:
        async for change in watch(client, path, params, headers):
            show(change)

    scope.run(follow)


def _row_printer(request: Request, kind: Kind, initial: Obj) -> Callable[[Obj], None]:
    """Print a Table, and return the function that prints later ones below it."""
    layout, columns = request.layout(kind, initial), Columns()
    header = [] if request.no_headers else [layout.header()]

    def show(table: Obj) -> None:
        if rows := [layout.row(row) for row in table.get("rows") or ()]:
            click.echo("\n".join(columns.align([*header, *rows])))
            header.clear()

    show(initial)
    return show


def _object_printer(request: Request, kind: Kind, initial: Obj) -> Callable[[Obj], None]:
    """Print a list's items one by one, and return the function that prints later ones."""
    separator = ""

    def show(obj: Obj) -> None:
        nonlocal separator
        if request.output == "name":
            click.echo(kind.label(obj["metadata"]["name"]))
        else:
            typed = {"apiVersion": kind.resource.api_version, "kind": kind.kind, **obj}
            click.echo(separator + _document(request, [typed]), nl=False)
            separator = "---\n" if request.output == "yaml" else ""

    for item in initial.get("items") or ():
        show(item)
    return show

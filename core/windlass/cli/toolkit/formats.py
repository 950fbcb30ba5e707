"""The formats of `-o` in which the client prints whole objects."""

import sys
from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain, repeat
from typing import Any

import click

from windlass import Obj
from windlass.apimachinery.parsing.yamlwrite import to_yaml
from windlass.cli.toolkit.documents import as_go_json, read_limited_text, to_json, without_managed_fields
from windlass.cli.toolkit.tables import NONE, Columns
from windlass.cli.toolkit.templates import Part, evaluate, parse_template, relaxed_path, values_at

Printer = Callable[[Obj], None]
"""Prints an object or a List. A watch calls it for each change."""


def printer_for(output: str, *, no_headers: bool = False, show_managed_fields: bool = False) -> Printer:
    """Return the printer for the value of `-o`. Raises UsageError."""
    if output == "name":
        return _print_names
    if output in ("json", "yaml"):
        return _document_printer(output, show_managed_fields=show_managed_fields)
    name, _, argument = output.partition("=")
    if name not in ("jsonpath", "jsonpath-as-json", "jsonpath-file", "custom-columns", "custom-columns-file"):
        raise click.NoSuchOption("-o", f'No such output format "{name}". --help lists the formats.')
    if not argument:
        raise click.UsageError(f"-o {name} needs a value, as in -o {name}=...")
    if name.endswith("-file"):
        argument = read_limited_text(argument)
    if name.startswith("jsonpath"):
        return partial(_print_template, parse_template(argument), as_json=name == "jsonpath-as-json")
    columns = _columns_of_file(argument) if name.endswith("-file") else _columns_of_list(argument)
    return _column_printer(columns, no_headers=no_headers)


def echo_exactly(data: bytes) -> None:
    """Write the bytes to a pipe or a file unchanged. On a terminal, control characters are escaped."""
    if sys.stdout.isatty():
        click.echo(data.decode(errors="backslashreplace"), nl=False)
    else:
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()


def _is_list(document: Obj) -> bool:
    return (document["apiVersion"], document["kind"]) == ("v1", "List")


def _objects(document: Obj) -> Sequence[Obj]:
    return document["items"] if _is_list(document) else [document]


def _print_names(document: Obj) -> None:
    for obj in _objects(document):
        group = obj["apiVersion"].rpartition("/")[0]
        kind = f"{obj['kind'].lower()}.{group}".removesuffix(".")
        click.echo(f"{kind}/{obj['metadata']['name']}")


def _document_printer(output: str, *, show_managed_fields: bool) -> Printer:
    separators = chain([""], repeat("---\n"))

    def show(document: Obj) -> None:
        if not show_managed_fields:
            objects = [without_managed_fields(obj) for obj in _objects(document)]
            document = {**document, "items": objects} if _is_list(document) else objects[0]
        click.echo(to_json(document) if output == "json" else next(separators) + to_yaml(document), nl=False)

    return show


def _print_template(parts: list[Part], document: Obj, *, as_json: bool) -> None:
    if as_json:
        texts = [as_go_json(values, indent=4, sort_keys=True) + "\n" for values in evaluate(parts, document)]
    else:
        texts = [" ".join(map(_template_text, values)) for values in evaluate(parts, document)]
    echo_exactly("".join(texts).encode(errors="backslashreplace"))


def _template_text(value: Any) -> str:
    return value if isinstance(value, str) else as_go_json(value, sort_keys=True)


def _columns_of_list(text: str) -> list[tuple[str, str]]:
    columns = [column.partition(":") for column in text.split(",")]
    if not all(path for _, _, path in columns):
        raise click.UsageError("write each column as HEADER:PATH, as in -o custom-columns=NAME:.metadata.name")
    return [(header, path) for header, _, path in columns]


def _columns_of_file(text: str) -> list[tuple[str, str]]:
    lines = [line.split() for line in text.splitlines()]
    if len(lines) < 2 or not lines[0] or len(lines[0]) != len(lines[1]):
        raise click.UsageError("a file of columns needs one line of headers, and one with a path for each")
    return list(zip(lines[0], lines[1], strict=True))


def _column_printer(columns: Sequence[tuple[str, str]], *, no_headers: bool) -> Printer:
    paths = [relaxed_path(path) for _, path in columns]
    headers = [] if no_headers else [[header for header, _ in columns]]
    layout = Columns()

    def show(document: Obj) -> None:
        rows = [[_cell(values_at(path, obj)) for path in paths] for obj in _objects(document)]
        for line in layout.align([*headers, *rows]):
            click.echo(line)
        headers.clear()

    return show


def _cell(values: Sequence[Any]) -> str:
    return ",".join(map(_as_go_prints, values)) if values else NONE


def _as_go_prints(value: Any) -> str:
    if isinstance(value, dict):
        return "map[" + " ".join(f"{key}:{_as_go_prints(value[key])}" for key in sorted(value)) + "]"
    if isinstance(value, list):
        return "[" + " ".join(map(_as_go_prints, value)) + "]"
    return "<nil>" if value is None else _template_text(value)

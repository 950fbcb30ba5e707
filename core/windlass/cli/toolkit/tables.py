"""Prints tables in kubectl's layout."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from windlass import Obj
from windlass.cli.alignment import align_rows, column_widths

AS_TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
NONE = "<none>"
PADDING = 3
MIN_WIDTH = 6


class Columns:
    """Aligns rows. Columns never get narrower, so that the rows of a watch stay below their headers."""

    def __init__(self) -> None:
        self._widths: list[int] = []

    def align(self, rows: Iterable[Sequence[Any]]) -> list[str]:
        """Return a line for each row."""
        texts = [[cell_text(cell) for cell in row] for row in rows]
        self._widths = [max(width, MIN_WIDTH - PADDING) for width in column_widths(texts, self._widths)]
        return align_rows(texts, gap=PADDING, min_widths=self._widths)


def cell_text(cell: Any) -> str:
    """Return a cell as one line."""
    if cell is None:
        return NONE
    if isinstance(cell, bool):
        return str(cell).lower()
    first, newline, _ = str(cell).replace("\t", " ").partition("\n")
    return f"{first}..." if newline else first


class Layout(NamedTuple):
    """Turns the server's Tables of one kind into rows. `name_prefix` distinguishes kinds if several are shown."""

    columns: Sequence[Obj]
    wide: bool = False
    shows_namespace: bool = False
    shows_labels: bool = False
    name_prefix: str = ""
    label_columns: Sequence[str] = ()

    def header(self) -> list[str]:
        """Return the names of the columns."""
        names = [column["name"].upper() for column in self.columns if self._shows(column)]
        names += [key.rpartition("/")[2].upper() for key in self.label_columns]
        return self._extended(names, "NAMESPACE", "LABELS")

    def row(self, row: Obj) -> list[Any]:
        """Return the cells of one of a Table's rows."""
        cells = [
            f"{self.name_prefix}{cell}" if column.get("format") == "name" else cell
            for column, cell in zip(self.columns, row["cells"], strict=False)
            if self._shows(column)
        ]
        metadata = (row.get("object") or {}).get("metadata", {})
        labels = metadata.get("labels") or {}
        cells += [labels.get(key, "") for key in self.label_columns]
        return self._extended(cells, metadata.get("namespace", ""), _labels(labels))

    def _shows(self, column: Obj) -> bool:
        return self.wide or not column.get("priority")

    def _extended(self, cells: list[Any], namespace: str, labels: str) -> list[Any]:
        before = [namespace] if self.shows_namespace else []
        after = [labels] if self.shows_labels else []
        return [*before, *cells, *after]


def _labels(labels: Mapping[str, str]) -> str:
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items())) or NONE

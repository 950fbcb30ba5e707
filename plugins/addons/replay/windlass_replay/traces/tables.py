"""Tables as people and spreadsheets save them, with errors that name the line and the column."""

import csv
import io
import math
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from windlass.errors import WindlassError

DELIMITERS = ",;\t|"
MAX_TITLE_LINES = 20
MAX_NUMBER = 10**15
EMPTY_CELLS = frozenset({"", "-", "nan", "na", "n/a", "#n/a", "null", "none"})
NUMBER = re.compile(r"[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?")
COMMENT = re.compile(r"#(?!\d)")
GROUPED_NUMBER = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")


@dataclass(frozen=True, slots=True)
class Header:
    """The line that names the columns."""

    line: int
    delimiter: str
    columns: list[str]


@dataclass(frozen=True, slots=True)
class Row:
    """The cells of one line by column. A column that the table lacks reads as empty."""

    file: str
    line: int
    cells: Mapping[str, str]
    has_decimal_comma: bool = False

    def error(self, column: str, expected: str) -> WindlassError:
        """Return the error for a cell's value."""
        value = self.cells.get(column, "")[:60]
        return WindlassError(f"{self.file}, line {self.line}, column {column}: expected {expected}, found {value!r}")

    def text(self, column: str) -> str:
        """Return a cell, or '' if it marks a missing value."""
        value = self.cells.get(column, "")
        return "" if value.lower() in EMPTY_CELLS else value

    def choices(self, column: str) -> tuple[str, ...]:
        """Return the distinct values of a cell such as `A10|T4`, sorted."""
        return tuple(sorted({value.strip() for value in self.text(column).split("|")} - {""}))

    def number(self, column: str, minimum: float = 0) -> float | None:
        """Return a cell's number, or None if it is empty."""
        value = self.text(column)
        if not value:
            return None
        if self.has_decimal_comma:
            if GROUPED_NUMBER.fullmatch(value):
                raise self.error(column, "a number that cannot be read in two ways (drop the separator, or add a 0)")
            value = value.replace(",", ".")
        number = float(value) if NUMBER.fullmatch(value) else math.nan
        if not minimum <= number <= MAX_NUMBER:
            raise self.error(column, f"a number of at least {minimum}, without a unit or a thousands separator")
        return number

    def whole(self, column: str, default: int | None = None, minimum: int = 0, maximum: int = MAX_NUMBER) -> int:
        """Return a cell's integer. Without a default, the cell must not be empty."""
        number = self.number(column, minimum)
        if number is None and default is not None:
            return default
        if number is None or not number.is_integer():
            raise self.error(column, "a whole number")
        if number > maximum:
            raise self.error(column, f"at most {maximum}")
        return int(number)


def find_header(text: str, wanted: Collection[str]) -> Header | None:
    """Return the first line that has several columns, one of which is wanted. Titles above it are ignored."""
    lines = text[: 2**16].split("\n")[:MAX_TITLE_LINES]
    for number, line in enumerate(lines, 1):
        delimiter = max(DELIMITERS, key=line.count)
        cells = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True))
        columns = [re.sub(r"[\s-]+", "_", cell.strip().lower()) for cell in cells]
        named = [column for column in columns if column]
        if len(named) > 1 and any(column in wanted for column in columns):
            return Header(number, delimiter, columns)
    return None


def rows(file: str, text: str, header: Header, required: Collection[str]) -> Iterator[Row]:
    """Yield the rows below the header, except empty ones, comments and repetitions of the header."""
    _check_columns(file, header, required)
    reader = csv.reader(io.StringIO(text), delimiter=header.delimiter, skipinitialspace=True, strict=True)
    try:
        for raw in reader:
            cells = [cell.strip() for cell in raw]
            if reader.line_num <= header.line or not any(cells) or COMMENT.match(cells[0]):
                continue
            if [cell.lower() for cell in cells] == header.columns:
                continue
            if cells[0].lower() in {"total", "totals", "grand total"}:
                raise WindlassError(f"{file}, line {reader.line_num}: a row of totals is no node or task; remove it")
            if any(cells[len(header.columns) :]):
                raise WindlassError(
                    f"{file}, line {reader.line_num}: {len(cells)} cells, but the header has {len(header.columns)}; "
                    f"put quotes around a value that contains {header.delimiter!r}"
                )
            yield Row(file, reader.line_num, dict(zip(header.columns, cells, strict=False)), header.delimiter == ";")
    except csv.Error as error:
        raise WindlassError(f"{file}, line {reader.line_num}: {error}; check the quotes") from error


def _check_columns(file: str, header: Header, required: Collection[str]) -> None:
    for column in required:
        if column not in header.columns:
            raise WindlassError(f"{file}, line {header.line}: the header has no column {column}; add it")
    for column in filter(None, header.columns):
        if header.columns.count(column) > 1:
            raise WindlassError(f"{file}, line {header.line}: the header has the column {column} twice; remove one")

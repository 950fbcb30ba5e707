"""Aligns the columns of every table that a command prints."""

from collections.abc import Container, Sequence
from itertools import zip_longest


def column_widths(rows: Sequence[Sequence[str]], at_least: Sequence[int] = ()) -> list[int]:
    """Return the length of each column's longest cell, or its entry in `at_least` if that is greater."""
    longest = [max(map(len, column)) for column in zip_longest(*rows, fillvalue="")]
    return [max(pair) for pair in zip_longest(longest, at_least, fillvalue=0)]


def align_rows(
    rows: Sequence[Sequence[str]],
    *,
    gap: int = 3,
    min_widths: Sequence[int] = (),
    right_aligned: Container[int] = (),
) -> list[str]:
    """Return a line for each row, with `gap` spaces between the columns.

    `min_widths` applies to the first columns. `right_aligned` has the indexes of columns, from 0. No spaces are added
    after a row's last cell.
    """
    widths = column_widths(rows, min_widths)
    lines = []
    for row in rows:
        cells = []
        for index, cell in enumerate(row):
            if index in right_aligned:
                cells.append(cell.rjust(widths[index]))
            elif index == len(row) - 1:
                cells.append(cell)
            else:
                cells.append(cell.ljust(widths[index]))
        lines.append((" " * gap).join(cells))
    return lines

"""Interned node labels: one column of small integers for each label key that has been queried."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores


def _number(text: str) -> float:
    try:
        return float(int(text))
    except ValueError:
        return np.nan


class _KeyColumn:
    """One label key: a code for each row (-1 if absent), the value of each code, and the number of rows with it.

    `version` increases whenever a row's code changes. The last entry of `sizes` belongs to code -1 and is always 0.
    """

    def __init__(self, values: Sequence[str | None]) -> None:
        self.values = {value: code for code, value in enumerate(dict.fromkeys(v for v in values if v is not None))}
        self.codes: Counts = np.array([-1 if value is None else self.values[value] for value in values], dtype=np.int64)
        self.sizes: Counts = np.bincount(self.codes[self.codes >= 0], minlength=len(self.values) + 2)
        self.numbers: list[float] = []
        """The values as numbers, by code. They are parsed on demand."""
        self.version = 0

    def _code(self, value: str | None) -> int:
        if value is None:
            return -1
        code = self.values.get(value)
        if code is None:
            code = self.values[value] = len(self.values)
            if code >= len(self.sizes) - 1:
                self.sizes = np.concatenate([self.sizes, np.zeros(len(self.sizes), dtype=np.int64)])
        return code

    def put(self, row: int, labels: Mapping[str, str], key: str) -> None:
        if row >= len(self.codes):
            more = np.full(max(row + 1, 2 * len(self.codes)) - len(self.codes), -1, dtype=np.int64)
            self.codes = np.concatenate([self.codes, more])
        old = int(self.codes[row])
        new = self._code(labels.get(key))
        if old == new:
            return
        self.codes[row] = new
        self.version += 1
        for code, change in ((old, -1), (new, 1)):
            if code >= 0:
                self.sizes[code] += change


class LabelColumns:
    """One column per label key, built on first use and kept current afterwards.

    Codes rather than a boolean column per value: a key such as `kubernetes.io/hostname` has as many values as nodes.
    """

    def __init__(self) -> None:
        self._rows: list[Mapping[str, str]] = []
        self._columns: dict[str, _KeyColumn] = {}

    def set_row(self, row: int, labels: Mapping[str, str]) -> None:
        """Record a node's labels."""
        while row >= len(self._rows):
            self._rows.append({})
        self._rows[row] = labels
        for key, column in self._columns.items():
            column.put(row, labels, key)

    def row(self, row: int) -> Mapping[str, str]:
        """Return a node's labels."""
        return self._rows[row]

    def _column(self, key: str) -> _KeyColumn:
        column = self._columns.get(key)
        if column is None:
            column = self._columns[key] = _KeyColumn([labels.get(key) for labels in self._rows] or [None])
        return column

    def codes(self, key: str) -> Counts:
        """Return the code of each row's value, -1 where absent. At least as long as the table."""
        return self._column(key).codes

    def version(self, key: str) -> int:
        """Return a number that increases whenever a row's code changes."""
        return self._column(key).version

    def sizes(self, key: str) -> Counts:
        """Return the number of rows with each code. The array has extra entries, and the last one is 0."""
        return self._column(key).sizes

    def is_in(self, key: str, values: Iterable[str], codes: Counts) -> Mask:
        """Return which of the rows with these codes have one of the values."""
        known = self._column(key).values
        wanted = [known[value] for value in values if value in known]
        if len(wanted) == 1:
            return np.equal(codes, wanted[0])
        mask: Mask = np.isin(codes, wanted)
        return mask

    def numbers(self, key: str, codes: Counts) -> Scores:
        """Return the values of these codes as integers, NaN where the label is absent or not an integer."""
        column = self._column(key)
        column.numbers += map(_number, islice(column.values, len(column.numbers), None))
        table = np.array([*column.numbers, np.nan])
        numbers: Scores = table[codes]
        return numbers

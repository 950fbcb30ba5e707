import pytest

from windlass.commands import align_rows


@pytest.mark.parametrize(
    ("options", "lines"),
    [
        ({}, ["a     10", "bcd   2", "e"]),
        ({"gap": 1, "min_widths": [4]}, ["a    10", "bcd  2", "e"]),
        ({"right_aligned": [1]}, ["a     10", "bcd    2", "e"]),
    ],
)
def test_layouts(options, lines):
    assert align_rows([["a", "10"], ["bcd", "2"], ["e"]], **options) == lines
    assert align_rows([], **options) == []

"""A memory limit that lacks its unit."""

from types import SimpleNamespace

import pytest

from windlass_diagnosis.checks.exits import tiny_limit


@pytest.mark.parametrize(
    ("limit", "is_reported"), [("", False), ("0", False), ("64Mi", False), ("64m", True), ("64", True)]
)
def test_only_a_limit_that_no_program_fits_into_is_reported(limit, is_reported):
    container = SimpleNamespace(memory_limit=limit, title="Container web", pod={"metadata": {"name": "web"}})
    assert (tiny_limit(container) is not None) == is_reported

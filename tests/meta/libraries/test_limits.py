"""A library that is used through undocumented parts has an upper limit, and a file here that tests those parts.

To raise a limit, run `make lock ARGS='--upgrade-package NAME'` and these tests.
"""

from pathlib import Path

import pytest
from packaging.requirements import Requirement

from tests.support.addons import ADDONS, NAMES, project_of
from tests.support.repository import ROOT

TESTED = sorted({path.stem.removeprefix("test_") for path in Path(__file__).parent.glob("test_*.py")} - {"limits"})


@pytest.mark.parametrize("library", [*TESTED, "kazoo", "uvicorn"])
def test_the_library_has_an_upper_limit(library):
    lines = list(project_of(ROOT)["tool"]["windlass"]["dependencies"])
    for folder in (ROOT / "core", *(ADDONS / name for name in NAMES)):
        lines += project_of(folder)["project"]["dependencies"]
    requirements = [one for one in map(Requirement, lines) if one.name == library.replace("_", "-")]
    assert "<" in {limit.operator for one in requirements for limit in one.specifier}

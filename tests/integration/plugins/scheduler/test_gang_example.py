"""The gang scheduler of `examples/plugins`, tried as its author does: its own tests, with nothing but the package."""

import os
import subprocess
import sys

import pytest

from tests.support.repository import ROOT

EXAMPLE = ROOT / "examples/plugins/gang-scheduler"


@pytest.mark.long
def test_the_examples_own_tests_pass():
    path = os.pathsep.join(filter(None, [str(EXAMPLE), os.environ.get("PYTHONPATH")]))
    command = [sys.executable, "-m", "pytest", "-q", EXAMPLE / "tests"]
    result = subprocess.run(
        command, check=False, capture_output=True, text=True, timeout=500, env={**os.environ, "PYTHONPATH": path}
    )
    assert result.returncode == 0, result.stdout[-4000:]

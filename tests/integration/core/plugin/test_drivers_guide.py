"""The examples of docs/extend/drivers.md pass as they stand there."""

import os
import subprocess
import sys

import pytest

from tests.meta.reference.usage import BLOCK
from tests.support.manual import text_of
from windlass.cli.scaffold import Scaffold


@pytest.mark.long
@pytest.mark.root
def test_the_examples_pass_their_conformance_suites(tmp_path):
    examples = tmp_path / "examples"
    Scaffold("network", "my-network").write(tmp_path)
    examples.mkdir()
    for number, block in enumerate(BLOCK.findall(text_of("extend/drivers.md#runtime-network-and-volume-drivers"))):
        (examples / f"test_{number}.py").write_text(block)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--asyncio-mode=auto", "-rp"],
        env={**os.environ, "PYTHONPATH": str(tmp_path / "my-network")},
        cwd=examples,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    for suite in ("TestNameDriver", "TestGuardedNetwork"):
        assert f"::{suite}::" in done.stdout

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
    kinds, examples = ("network", "runtime"), tmp_path / "examples"
    for kind in kinds:
        Scaffold(kind, f"my-{kind}").write(tmp_path)
    examples.mkdir()
    for number, block in enumerate(BLOCK.findall(text_of("extend/drivers.md#runtime-network-and-volume-drivers"))):
        (examples / f"test_{number}.py").write_text(block)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--asyncio-mode=auto", "-rp"],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(str(tmp_path / f"my-{kind}") for kind in kinds)},
        cwd=examples,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    for suite in ("TestNameDriver", "TestGuardedNetwork", "TestReportingRuntime"):
        assert f"::{suite}::" in done.stdout

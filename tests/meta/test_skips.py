"""With CI=true, a test that the machine cannot run fails. So every skip goes through tests/support/needs.py."""

import ast
import os
import subprocess
import sys

import pytest

from tests.support.repository import ROOT

SKIPPING = {"skip", "skipif", "importorskip", "skipTest", "skipIf", "skipUnless", "SkipTest"}
SAMPLE = """
import pytest
from tests.support import needs

needs.KERNEL["loop"] = lambda: "no device"
needs.NEEDS["git"] = lambda: "no package"

def test_call(): needs.unavailable("no program")
@needs.unavailable_if(True, "no file")
def test_condition(): pass
@pytest.mark.loop
def test_kernel(): pass
@pytest.mark.git
def test_package(): pass

def test_by_design(): needs.not_applicable("no such feature")
@needs.not_applicable_if(True, "no such feature")
def test_marked_by_design(): pass

@needs.unavailable_if(False, "no file")
def test_runs(): pass
"""
SAMPLE_CONFTEST = "from tests.conftest import pytest_runtest_setup"


def direct_skips(source):
    """Return the lines that use one of pytest's or unittest's ways to skip."""
    lines = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom) and node.module in ("pytest", "unittest"):
            lines += [node.lineno for alias in node.names if alias.name in SKIPPING]
        for used in (getattr(node, "func", None), *getattr(node, "decorator_list", ()), *getattr(node, "elts", ())):
            if is_skip(used):
                lines.append(used.lineno)
        if isinstance(node, ast.Assign | ast.keyword) and is_skip(node.value):
            lines.append(node.lineno)
    return lines


def is_skip(node):
    if not isinstance(node, ast.Attribute) or node.attr not in SKIPPING:
        return False
    return node.attr != "skip" or ast.unparse(node.value) in ("pytest", "pytest.mark", "mark", "unittest")


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("pytest.skip('x')", [1]),
        ("suite = pytest.importorskip('x')", [1]),
        ("pytestmark = [pytest.mark.skipif(x, reason='x')]", [1]),
        ("pytestmark = pytest.mark.skip", [1]),
        ("pytest.param(1, marks=pytest.mark.skip)", [1]),
        ("@pytest.mark.skip\ndef test(): pass", [1]),
        ("from pytest import skip", [1]),
        ("raise unittest.SkipTest('x')", [1]),
        ("pytest.raises(pytest.skip.Exception)", []),
        ("reader.skip('pods')", []),
    ],
)
def test_the_search_finds_each_form(source, expected):
    assert direct_skips(source) == expected


@pytest.mark.long
def test_no_test_skips_directly():
    sources = {str(path.relative_to(ROOT)): path.read_text("utf-8") for path in (ROOT / "tests").rglob("*.py")}
    del sources["tests/support/needs.py"]
    found = [
        f"{name}:{line}" for name, text in sources.items() if "skip" in text.lower() for line in direct_skips(text)
    ]
    assert found == [], "use `unavailable` or `not_applicable` of tests/support/needs.py"


@pytest.mark.long
@pytest.mark.parametrize(
    ("value", "counts"), [("true", "1 failed, 1 passed, 2 skipped, 3 errors"), ("false", "1 passed, 6 skipped")]
)
def test_ci_skips_only_what_does_not_apply(tmp_path, value, counts):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    (tmp_path / "conftest.py").write_text(SAMPLE_CONFTEST)
    command = [sys.executable, "-m", "pytest", f"--config-file={ROOT / 'pyproject.toml'}", tmp_path]
    environment = {**os.environ, "CI": value}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.stdout.splitlines()[-1].partition(" in ")[0] == counts, done.stdout

"""The tests that docs/extend/testing.md shows pass as they stand there."""

import re
import subprocess
import sys

import pytest

from tests.support.manual import text_of

PAGE = "extend/testing.md#test-your-operator-or-chart"


@pytest.mark.long
def test_what_the_page_shows_passes(tmp_path):
    shown = [one for one in re.findall(r"```python\n(.*?)```", text_of(PAGE), re.DOTALL) if "windlass_cluster" in one]
    assert len(shown) == 4
    for number, text in enumerate(shown):
        (tmp_path / f"test_{number}.py").write_text(text)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", tmp_path], capture_output=True, text=True, cwd=tmp_path, check=False
    )
    assert "6 passed" in done.stdout, done.stdout + done.stderr


@pytest.mark.long
def test_the_webhook_examples_pass(tmp_path):
    blocks = re.findall(r"```python\n(.*?)```", text_of("extend/testing.md#test-your-webhooks"), re.DOTALL)
    (tmp_path / "test_webhooks.py").write_text("\n".join(blocks))
    done = subprocess.run(
        [sys.executable, "-m", "pytest", tmp_path], capture_output=True, text=True, cwd=tmp_path, check=False
    )
    assert "2 passed" in done.stdout, done.stdout + done.stderr

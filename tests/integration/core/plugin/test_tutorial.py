"""The tutorial is followed word for word: its files written, its commands run, in one shell, as a new user would."""

import re

import pytest

from tests.support.repository import ROOT
from windlass.testing.netns import private_network

PAGE = ROOT / "docs/extend/tutorial.md"
BLOCK = re.compile(r"^```(sh|python)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
ENVIRONMENT = "python3.14 -m venv"
"""Begins the one block that is not run: the test has an environment, which needs no package index."""


def script():
    """Return the tutorial's numbered steps as one shell script."""
    tutorial = PAGE.read_text().partition("\n## 1. ")[2].partition("\n## Next steps\n")[0]
    parts = ["set -ex"]
    for language, text in BLOCK.findall(tutorial):
        if language == "python":
            path = text.partition("\n")[0].removeprefix("# ")
            parts.append(f"cat > {path} <<'PYTHON'\n{text}PYTHON")
        elif not text.startswith(ENVIRONMENT):
            parts.append(text)
    return "\n".join(parts)


@pytest.mark.root
@pytest.mark.kubectl
@pytest.mark.long
def test_the_tutorial_works_as_it_is_written(environment, tmp_path):
    offline = {"PIP_NO_DEPS": "1", "PIP_NO_BUILD_ISOLATION": "0"}  # pip reads the latter as "no isolation"
    places = {"WINDLASS_DATA_DIR": str(tmp_path / "data"), "TMPDIR": str(tmp_path)}
    try:
        with private_network():
            told = environment.run("bash", "-c", script(), cwd=tmp_path, **offline, **places).stdout
    finally:
        environment.run("windlass", "down", "--purge", check=False, **places)
    assert told.count("1 passed") == 2
    assert re.search(r"^web +1/1 +Running .* node2 ", told, re.MULTILINE)

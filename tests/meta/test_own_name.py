"""Package indexes have an unrelated project named `windlass`, so nothing in the repository may request that name."""

import re
import tomllib
from pathlib import Path

import pytest

from windlass.cli.scaffold import SUMMARIES, Scaffold

ROOT = Path(__file__).parents[2]
NAME = r"windlass(?![\w./:@-]| @| plugins)"
REQUESTS = re.compile(
    rf"""\b(?:pip[3x]?|uv(?:\ pip|\ tool)?|poetry|pdm)\ (?:install|add|download|wheel|run|inject)
        \ (?:[^\s#`;&|]+\ )*?["']?{NAME}
    | \buvx\ {NAME}
    | (?<![\w.-])windlass(?:\[[a-z,]+\]|\ ?[<>~=]=\ ?\d)
    | \b(?:dependencies[\w.]*|requires)\ ?=\ ?\[[^\]]*["']{NAME}""",
    re.VERBOSE,
)
FOLDERS = (".ci", ".github", "bench", "core", "docs", "examples", "hostagent", "plugins", "tests")
EXEMPT = {"test_own_name.py", "test_install.py", "test_resolver.py", "CHANGELOG.md"}


def is_generated(path):
    return any(part in ("__pycache__", "build") or part.endswith(".egg-info") for part in path.relative_to(ROOT).parts)


def requests_in(path):
    text = path.read_text(errors="replace")
    if "windlass" not in text:
        return []
    lines = [line for line in text.splitlines() if "windlass" in line]
    if "requirements" in path.name:
        return [line for line in lines if re.match(NAME, line)]
    if path.name == "pyproject.toml":
        document = tomllib.loads(text)
        project = document["project"]
        extras = project.get("optional-dependencies", {}).values()
        groups = [document["build-system"]["requires"], project.get("dependencies", []), *extras]
        return [line for group in groups for line in group if re.match(NAME, line, re.IGNORECASE)]
    return [line for line in lines if REQUESTS.search(line)]


def test_no_file_requests_windlass_from_an_index():
    paths = [*ROOT.iterdir(), *(path for folder in FOLDERS for path in (ROOT / folder).rglob("*"))]
    paths = [path for path in paths if path.is_file() and path.name not in EXEMPT and not is_generated(path)]
    assert {path: found for path in paths if (found := requests_in(path))} == {}


@pytest.mark.parametrize("kind", SUMMARIES)
def test_a_new_plugin_depends_on_the_distribution(tmp_path, kind):
    paths = Scaffold(kind, "mine").write(tmp_path)
    assert [path for path in paths if requests_in(path)] == []
    assert 'dependencies = ["windlass-orchestrator>=' in (tmp_path / "mine/pyproject.toml").read_text()


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("Dockerfile", "RUN pip install --no-cache-dir pytest windlass"),
        ("hint.py", "raise Error(\"install 'windlass[dev]'\")"),
        ("page.md", "`uv tool install windlass`"),
        ("page.md", 'dependencies = ["numpy", "windlass"]'),
        ("requirements.txt", "windlass"),
        ("pyproject.toml", "build-system.requires = []\nproject.optional-dependencies.all = ['windlass[dev]']"),
    ],
)
def test_a_request_is_noticed(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    assert requests_in(tmp_path / name)

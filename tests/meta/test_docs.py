"""The manual builds, its links resolve, and its TOML and YAML examples are valid."""

import re
import subprocess
import sys
import textwrap
import tomllib
from functools import cache
from importlib import import_module
from pathlib import Path

import pytest
import yaml

from tests.meta.reference.commands import builtin_plugins
from tests.meta.reference.markdown import anchor
from windlass.client.manifests import apply_manifests, raise_for_failures
from windlass.config import load_config
from windlass.errors import WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.loading.config import validate_section
from windlass.plugin.loading.manager import PluginManager
from windlass_images.building.packages import Document
from windlass_images.building.settings import Settings
from windlass_run.options import Options
from windlass_scheduler.framework.profiles import load_frameworks

ROOT = Path(__file__).parents[2]
MANUAL = [ROOT / "README.md", ROOT / "docs/index.md", *sorted(ROOT.glob("docs/*/*.md"))]
OTHER_PAGES = ("*.md", "bench/*.md", "examples/**/README.md", "tests/*/README.md", "tests/reference/*/README.md")
PAGES = sorted({*MANUAL, *(page for pattern in OTHER_PAGES for page in ROOT.glob(pattern))})
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
HERE_DOCUMENT = re.compile(r"<<-? ?'?(\w+)'?[^\n]*\n(.*?)^\1$", re.MULTILINE | re.DOTALL)
IS_MANIFEST = re.compile(r"^apiVersion:", re.MULTILINE)


def examples(language, in_shell):
    """Yield (place, text) for the blocks of a language, and for the here-documents that match `in_shell`."""
    for page in MANUAL:
        text = page.read_text(encoding="utf-8")
        for block in FENCE.finditer(text):
            line = text.count("\n", 0, block.start()) + 1
            place, body = f"{page.relative_to(ROOT)}:{line}", textwrap.dedent(block[2])
            if block[1] == language:
                yield place, body
            elif block[1] == "sh":
                documents = (found[2] for found in HERE_DOCUMENT.finditer(body))
                yield from ((place, one) for one in documents if re.match(in_shell, one) and "$" not in one)


@cache
def prose(page):
    return FENCE.sub("", page.read_text(encoding="utf-8"))


@cache
def anchors(page):
    return {anchor(heading) for heading in re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)}


def test_every_relative_link_resolves():
    broken = []
    for page in PAGES:
        for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", re.sub(r"`[^`]*`", "", prose(page))):
            name, _, fragment = link.partition("#")
            target = page.parent / name if name else page
            if not target.exists() or (fragment and fragment not in anchors(target)):
                broken.append(f"{page.relative_to(ROOT)}: {link}")
    assert broken == []


def test_the_manual_builds_in_strict_mode(tmp_path):
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", tmp_path]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@cache
def schemas():
    """Return the declared sections of the built-in plugins."""
    plugins = builtin_plugins().values()
    declared = [one.register_config_schema() for one in plugins if hasattr(one, "register_config_schema")]
    return {one["section"]: one for one in declared}


def validate_configuration(path):
    sections = load_config(path).plugins.config
    for name in (one for one in sections if one.startswith("windlass-")):
        assert name in schemas() or name in builtin_plugins(), f"there is no section {name}"
        section = validate_section(name, schemas().get(name), sections)
        if name == "windlass-scheduler":
            manager = PluginManager(probes_imports=False)
            manager.load()
            registered = manager.registrations(hookspecs.register_scheduler_plugins)
            load_frameworks([owned.value for owned in registered], section)


def test_every_toml_example_is_valid(tmp_path):
    found, errors = list(examples("toml", r"\[plugins")), []
    for place, text in found:
        if "[project" in text:  # a plugin's pyproject.toml
            assert tomllib.loads(text)
            continue
        if "[tool.windlass.build]" in text:
            assert Settings.read(Document.parse(tmp_path, text), {}) != Settings()
            continue
        if "[tool.windlass.run]" in text:
            (tmp_path / "pyproject.toml").write_text(text, encoding="utf-8")
            assert Options.read(tmp_path, {}).gpus
            continue
        (tmp_path / "windlass.toml").write_text(text, encoding="utf-8")
        try:
            validate_configuration(tmp_path / "windlass.toml")
        except WindlassError as error:
            errors.append(f"{place}: {error}")
    assert len(found) >= 5
    assert errors == []


@pytest.mark.filterwarnings("ignore::windlass.testing.cluster.PluginEffectWarning")  # it runs no controllers
def test_every_manifest_passes_a_dry_run(windlass_cluster_factory, monkeypatch):
    """Blocks without `apiVersion`, such as a part of a pod or another program's file, must at least be YAML."""
    monkeypatch.syspath_prepend(ROOT / "examples/framework")
    options = {"nodes": 0, "scheduler": False, "controllers": ["serviceaccount"]}
    windlass_cluster = windlass_cluster_factory(
        **options,
        plugins=[
            import_module("windlass_scripts.plugin"),
            import_module("windlass_dns.plugin"),
            import_module("windlass_garage.plugin"),
            import_module("windlass_pools.plugin"),
            import_module("windlass_postgres.plugin"),
        ],
    )
    found, errors = list(examples("yaml", "apiVersion:")), []
    manifests = [(place, text) for place, text in found if all(yaml.safe_load_all(text)) and IS_MANIFEST.search(text)]
    # These need the Gateway API's definitions, with which tests/apps/addons/test_traefik.py applies them.
    manifests = [(place, text) for place, text in manifests if not place.startswith("docs/manifests/gateway_api.md")]

    async def dry_run(client):
        for place, text in manifests:
            try:
                raise_for_failures(await apply_manifests(client, text, dry_run=True))
            except WindlassError as error:
                errors.append(f"{place}: {error}")

    windlass_cluster.wait_for("serviceaccounts", "default")
    windlass_cluster.run(dry_run)
    assert manifests
    assert errors == []

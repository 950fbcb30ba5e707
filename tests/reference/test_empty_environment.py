"""With a folder of wheels as the only index, pip installs a plugin, Windlass and all libraries into an empty environment."""

import shutil
import sys

import pytest

from tests.support.fresh import run
from tests.support.repository import ROOT
from windlass.cli.scaffold import Scaffold
from windlass.testing.ports import free_port


@pytest.fixture(scope="module")
def index(outside, tmp_path_factory):
    root = tmp_path_factory.mktemp("index")
    shutil.copytree(ROOT, root / "clone", ignore=shutil.ignore_patterns(".*", "build", "tests", "__pycache__"))
    Scaffold("admission", "mine").write(root)
    sources = [root / "clone", root / "clone/plugins/addons/dns", root / "mine"]
    run(*outside, sys.executable, "-m", "pip", "wheel", "-w", root / "wheels", "-c", ROOT / "constraints.txt", *sources)
    return root / "wheels"


@pytest.mark.parametrize(("distribution", "plugin"), [("windlass-mine", "mine"), ("windlass-dns", "windlass-dns")])
def test_a_plugin_brings_in_windlass(index, tmp_path, distribution, plugin):
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    run(tmp_path / "venv/bin/pip", "install", "--no-index", "--find-links", index, distribution)
    windlass, data = tmp_path / "venv/bin/windlass", f"--data-dir={tmp_path / 'data'}"
    try:
        run(windlass, "up", data, f"--port={free_port()}", "--runtime=hollow")
        state = run(windlass, "get", "plugins", plugin, data, "-o", "jsonpath={.status.state}").stdout
        assert state.strip() == "loaded"
    finally:
        run(windlass, "down", data, "--purge", "--yes")

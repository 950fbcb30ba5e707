"""`windlass plugins check` and `trace` use the plugins and the configuration that the local cluster remembers."""

import json

import pytest

from tests.support.command_line import run_windlass
from tests.unit.core.cli.test_plugins import TOY
from windlass.cli import installing
from windlass.cli.local.datadir import DataDir
from windlass.config import PLUGINS_VARIABLE

BROKEN = "raise ValueError('boom')"


@pytest.fixture(autouse=True)
def cluster(tmp_path, monkeypatch):
    """Record a cluster with the plugin `toy`, which its configuration file blocks."""
    monkeypatch.setenv(PLUGINS_VARIABLE, "")
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins/toy.py").write_text(TOY)
    (tmp_path / "windlass.toml").write_text('[plugins]\nblocked = ["toy"]\n')
    options = {"config": str(tmp_path / "windlass.toml"), "plugins_dirs": str(tmp_path / "plugins")}
    DataDir(tmp_path).cluster_file.write_text(json.dumps(options))


def run(*arguments):
    return run_windlass(["plugins", *map(str, arguments)])


def test_a_valid_cluster_passes():
    result = run("check")
    assert (result.exit_code, result.output.count("nothing wrong")) == (0, 1)


def test_a_file_may_name_a_plugin_from_the_remembered_directory(tmp_path):
    assert run("check", "--config", tmp_path / "windlass.toml").exit_code == 0


def test_a_broken_plugin_in_the_remembered_directory_is_an_error(tmp_path):
    (tmp_path / "plugins/bad.py").write_text(BROKEN)
    result = run("check")
    assert result.exit_code == 1
    assert "boom" in result.stderr


def test_a_mistake_in_the_remembered_file_is_an_error(tmp_path):
    (tmp_path / "windlass.toml").write_text("[plugins]\nbloked = []\n")
    result = run("check")
    assert result.exit_code != 0
    assert "bloked" in result.stderr


def test_an_installed_plugin_that_the_cluster_blocks_is_still_checked(tmp_path, monkeypatch):
    installed = tmp_path / "plugins.d"
    installed.mkdir()
    (installed / "bad.py").write_text(BROKEN)
    monkeypatch.setattr("windlass.config.PLUGINS_DIRECTORY", str(installed))
    (tmp_path / "windlass.toml").write_text('[plugins]\nblocked = ["bad"]\n')
    result = run("check")
    assert result.exit_code == 1
    assert "boom" in result.stderr


def test_a_chosen_directory_is_checked_without_the_cluster(tmp_path):
    (tmp_path / "other").mkdir()
    assert run("check", "--plugins-dir", tmp_path / "other").exit_code == 0


def test_an_installation_is_checked_without_the_cluster(tmp_path, monkeypatch):
    (tmp_path / "windlass.toml").write_text('[plugins]\nblocked = ["not-installed-yet"]\n')
    monkeypatch.setattr(installing, "install", lambda _requirements: None)
    assert run("install", "one").exit_code == 0
    assert run("check").exit_code == 1


def test_the_remembered_directory_is_traced(tmp_path):
    (tmp_path / "windlass.toml").write_text("")
    assert ["register_runtimes", "toy"] in [line.split()[:2] for line in run("trace").output.splitlines()]


def test_a_trace_warns_about_a_plugin_that_has_not_loaded(tmp_path):
    (tmp_path / "plugins/bad.py").write_text(BROKEN)
    result = run("trace")
    assert result.exit_code == 0
    assert result.stderr.startswith("warning: plugin bad")

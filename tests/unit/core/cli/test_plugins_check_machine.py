"""`windlass plugins check` names what a driver lacks on this machine, and what it could not read."""

import json
import os

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.config import PLUGINS_VARIABLE

pytestmark = pytest.mark.long

RUNTIME = """
from windlass import DriverRegistration, RuntimeDriverError, hookimpl
from windlass.plugin.interfaces.prerequisites import Daemon, Finding, Level, Prerequisites
from windlass_runtime.executor import Executor, build_runtime

class Toy(Executor):
    name = "toy"
    def start(self, container, process): ...
    def exec(self, container, process): ...

@hookimpl
def register_runtimes():
    return [DriverRegistration("toy", lambda context: build_runtime(Toy(), context))]
"""
EXECUTOR_CHECK = """
def check(self):
    raise RuntimeDriverError("toyrun is not installed")
Toy.check = check
"""
PREREQUISITES = """
@hookimpl
def register_prerequisites():
    return [DriverRegistration("runtimes/toy", lambda context: Prerequisites({}))]
"""
LACKS = {
    "executor": EXECUTOR_CHECK,
    "finding": PREREQUISITES.format("lambda: [Finding(Level.FAILED, 'toy', 'toyrun is not installed')]"),
    "daemon": PREREQUISITES.format("daemon=Daemon('toy', ['toyrun'], 'unix:///toy')"),
}
MESSAGE = "runtimes/toy cannot work on this machine: toyrun is not installed"


@pytest.fixture(autouse=True)
def data_dir(tmp_path, monkeypatch):
    monkeypatch.setenv(PLUGINS_VARIABLE, "")
    monkeypatch.setenv("PATH", os.environ["PATH"])
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)
    return DataDir(tmp_path)


def check(data_dir, source, config="", **options):
    directory = data_dir.root / "plugins"
    directory.mkdir()
    (directory / "toy.py").write_text(RUNTIME + source)
    path = data_dir.root / "windlass.toml"
    path.write_text(config)
    data_dir.cluster_file.write_text(json.dumps({"config": str(path), "plugins_dirs": str(directory), **options}))
    return run_windlass("plugins check")


@pytest.mark.parametrize("kind", LACKS)
def test_a_missing_program_of_the_clusters_runtime_is_an_error(data_dir, kind):
    result = check(data_dir, LACKS[kind], runtime="toy")
    assert (result.exit_code, result.stderr.count(MESSAGE)) == (1, 1)


@pytest.mark.parametrize("section", ["", "[plugins.config.toy]\nisolate = true\n"])
def test_a_missing_program_of_an_extra_runtime_is_an_error(data_dir, section):
    result = check(
        data_dir, EXECUTOR_CHECK, f'[plugins.config.windlass-hostagent]\nextra_runtimes = ["toy"]\n{section}'
    )
    assert (result.exit_code, result.stderr.count(MESSAGE)) == (1, 1)


def test_a_missing_program_of_an_unused_runtime_is_a_warning(data_dir):
    result = check(data_dir, EXECUTOR_CHECK, runtime="hollow")
    assert result.exit_code == 0
    assert result.stderr.startswith("warning: plugin toy")
    assert MESSAGE in result.stderr


def test_a_cluster_that_lacks_nothing_gets_no_message(data_dir):
    result = check(data_dir, "", runtime="toy")
    assert (result.exit_code, result.stderr) == (0, "")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "has no cluster"),
        ("{", "is damaged"),
        ('{"config": "/nowhere/windlass.toml"}', "/nowhere/windlass.toml is missing"),
    ],
)
def test_check_reports_that_it_has_only_the_defaults(data_dir, content, message):
    if content is not None:
        data_dir.cluster_file.write_text(content)
    result = run_windlass("plugins check")
    assert result.exit_code == 0
    assert "only the default configuration was checked" in result.stderr
    assert message in result.stderr


def test_check_reports_a_cluster_that_it_cannot_read(data_dir):
    data_dir.cluster_file.mkdir()  # permissions would not stop root
    assert f"cannot read {data_dir.cluster_file}" in run_windlass("plugins check").stderr


def test_check_reports_a_directory_that_it_skips(data_dir):
    data_dir.cluster_file.write_text('{"plugins_dirs": "/nowhere"}')
    assert "the plugin files in /nowhere are not checked" in run_windlass("plugins check").stderr

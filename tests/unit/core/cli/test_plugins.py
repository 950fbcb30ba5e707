"""`windlass plugins`: what is wrong is told once, with an exit code; what is right is shown."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.command_line import run_windlass
from windlass import __version__
from windlass.cli import installing
from windlass.config import PLUGINS_VARIABLE
from windlass.errors import PluginError

TOY = """
from windlass import DriverRegistration, hookimpl
from windlass_runtime.hollow.driver import build

@hookimpl
def register_runtimes():
    return [DriverRegistration("toy", build)]
"""
HALF = """
from windlass import DriverRegistration, hookimpl

class Half:
    def __init__(self, config): ...
    async def %s: ...

@hookimpl
def register_runtimes():
    return [DriverRegistration(__name__, %s)]
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Run a subcommand over a directory of one-file plugins."""
    monkeypatch.setenv(PLUGINS_VARIABLE, "")
    return lambda *arguments: run_windlass(["plugins", *arguments, "--plugins-dir", str(tmp_path)])


def test_a_directory_of_files_is_listed_and_traced(run, tmp_path):
    (tmp_path / "toy.py").write_text(TOY)
    assert "runtimes/toy" in run("list").output
    traced = [line.split() for line in run("trace").output.splitlines()]
    assert ["register_runtimes", "toy", "ms", "toy"] in [[*line[:2], *line[3:]] for line in traced]
    checked = run("check")
    assert (checked.exit_code, checked.output.endswith("nothing wrong\n")) == (0, True)


def test_commands_are_listed_beside_drivers(run):
    rows = [line.split() for line in run("list").output.splitlines()]
    provided = next(" ".join(row[4:]) for row in rows if row[:1] == ["windlass-hostagent"])
    assert provided == "commands/hostagent, device_drivers/files, dns_drivers/builtin"


def test_an_error_is_reported_once_and_sets_the_exit_code(run, tmp_path):
    (tmp_path / "toy.py").write_text(TOY)
    (tmp_path / "bad.py").write_text("raise ValueError('boom')")
    checked = run("check")
    assert checked.exit_code == 1
    assert isinstance(checked.error, PluginError)
    assert checked.output.count("boom") == 1


def test_check_reports_every_runtime_that_up_would_reject(run, tmp_path):
    faults = {
        "a": ("close(self, now)", "Half", "Half has close(self, now), which is called as close(self)"),
        "b": ("close(self)", "Half", "Half lacks start, status, run_pod_sandbox"),
        "c": ("close(self)", "lambda context: Half(context.state_dir)", "Half lacks start, status, run_pod_sandbox"),
        "d": ("close(self)", "lambda context: context.config['typo']", "cannot be built: KeyError: 'typo'"),
        "e": ("start(self, now)", "Half", "Half has start(self, now), which is called as start(self)"),
    }
    for name, (method, build, _) in faults.items():
        (tmp_path / f"{name}.py").write_text(HALF % (method, build))
    checked = run("check")
    assert checked.exit_code == 1
    for line, (name, (*_, words)) in zip(checked.stderr.splitlines()[:-1], faults.items(), strict=True):
        assert line.startswith(f"plugin {name} ")
        assert words in line


@pytest.mark.parametrize(
    ("hook", "build", "words"),
    [
        ("register_volume_drivers", "lambda context: context.config['typo']", "cannot be built: KeyError: 'typo'"),
        (
            "register_admission_plugins",
            "lambda context: context.config['state_dir']",
            "cannot be built: KeyError: 'state_dir'",
        ),
        (
            "register_scheduler_plugins",
            "lambda _: 1 / 0",
            "'mine' cannot be built: ZeroDivisionError('division by zero'), from plugin odd",
        ),
        ("register_scheduler_plugins", "lambda options: object()", "implements none of the expected methods"),
    ],
)
def test_check_builds_volume_drivers_admission_and_scheduler_plugins(run, tmp_path, hook, build, words):
    registration = "SchedulerPluginRegistration" if "scheduler" in hook else "DriverRegistration"
    (tmp_path / "odd.py").write_text(
        f"from windlass import {registration}, hookimpl\n@hookimpl\ndef {hook}(): return [{registration}('mine', {build})]"
    )
    checked = run("check")
    assert checked.exit_code == 1
    assert checked.output.count(words) == 1


@pytest.mark.parametrize("option", ["scoring_strategy", "weight"])
def test_check_reads_the_section_of_the_scheduler(run, tmp_path, option):
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins.config.windlass-scheduler.plugins.NodeResourcesFit]\n{option} = 'Fullest'\n")
    checked = run("check", "--config", str(config))
    assert checked.exit_code == 1
    assert f"{option} must be" in checked.output


def test_install_runs_pip_quietly_by_default(monkeypatch):
    commands = []

    def run(command, **_options):
        commands.append(list(command[3:]))
        if "--report" in command:
            Path(command[command.index("--report") + 1]).write_text('{"install": []}')
        return subprocess.CompletedProcess(command, 0)

    monkeypatch.setattr(subprocess, "run", run)
    told = run_windlass(["plugins", "install", "-v", "./mine"])
    first, last = told.output.splitlines()
    assert (first, "windlass restart" in last) == (f"Installing into {sys.prefix}", True)
    _tried, _resolved, installed, checked = commands
    assert (installed[:3], installed[-2:]) == (["pip", "install", "--quiet"], ["-v", "./mine"])
    assert checked == ["windlass.cli", "plugins", "check"]
    assert "pass --upgrade or --force-reinstall" in last
    assert "pass --force-reinstall" in run_windlass(["plugins", "install", "--upgrade", "./mine"]).output


def test_install_uses_uv_where_there_is_no_pip_and_never_replaces_windlass(monkeypatch):
    commands = []

    def run(command, **_options):
        commands.append((command, Path(command[command.index("--constraint") + 1]).read_text()))
        return subprocess.CompletedProcess(command, 0)

    monkeypatch.setattr(installing, "find_spec", lambda _name: None)
    monkeypatch.setattr(installing.shutil, "which", lambda name: f"/bin/{name}")
    monkeypatch.setattr(subprocess, "run", run)
    installing.install(["./mine"])
    _, (resolved, _), (installed, constraints) = commands
    assert "--dry-run" in resolved
    assert installed[:6] == ("/bin/uv", "pip", "install", "--quiet", "--python", sys.executable)
    assert {f"windlass-orchestrator=={__version__}", "windlass<0"} <= set(constraints.splitlines())

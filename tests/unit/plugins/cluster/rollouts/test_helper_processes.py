"""The processes that a cluster's plugin starts find its libraries, and no other program does."""

import json
import os
import subprocess
import sys
import zipfile

import pytest

from tests.support.small_wheels import write_wheel
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass_cluster.rollouts.machine.wheels import install_wheel

pytestmark = pytest.mark.long

PRELUDE = """
import multiprocessing, os, subprocess, sys
from pathlib import Path
from windlass.config.cluster_plugins import extend_path
extend_path()
SHOW = "import library; library.show()"
def run(*command, **options):
    subprocess.run(command, check=True, **options)
"""
IN_PROCESS = """
import library
process = multiprocessing.get_context({!r}).Process(target=library.show)
process.start()
process.join()
"""


@pytest.fixture
def listing(tmp_path):
    """Unpack a library with three kinds of program, and a module that would hide one of Windlass's libraries."""
    wheel = write_wheel(tmp_path, "tools", "1")
    with zipfile.ZipFile(wheel, "a") as archive:
        archive.writestr("library.py", "def show(): print('found')")
        archive.writestr("click.py", "raise SystemExit('hidden')")
        archive.writestr("tools-1.dist-info/entry_points.txt", "[console_scripts]\nentry-tool = library:show\n")
        archive.writestr("tools-1.data/scripts/python-tool", "#!python\nimport library; library.show()\n")
        archive.writestr("tools-1.data/scripts/shell-tool", "#!/bin/sh\necho found\n")
    path = tmp_path / "data dir/rollouts/plugins.json"
    install_wheel(wheel, path.parent / "wheels/1")
    path.write_text(json.dumps([{"paths": ["wheels/1"]}]))
    return path


def run_plugin(listing, source):
    environment = {**os.environ, FILE_VARIABLE: str(listing)}
    command = [sys.executable, "-P", "-c", PRELUDE + source]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    "source",
    [
        "run(sys.executable, '-c', SHOW)",
        "run(sys.executable, '-I', '-c', SHOW, env={})",
        "run(sys.executable, '-c', 'import click, windlass;' + SHOW)",
        "run(sys.executable, '-c', f'import subprocess, sys; subprocess.run([sys.executable, \"-c\", {SHOW!r}])')",
        "run('entry-tool')",
        "run('python-tool')",
        "run('shell-tool')",
        "run(Path(sys.executable).with_name('entry-tool'), env={})",
        pytest.param(IN_PROCESS.format("spawn"), id="spawn"),
        pytest.param(IN_PROCESS.format("forkserver"), id="forkserver"),
    ],
)
def test_a_helper_finds_the_libraries(listing, source):
    done = run_plugin(listing, source)
    assert (done.stdout, done.stderr) == ("found\n", "")


def test_another_interpreter_does_not_find_them(listing):
    done = run_plugin(listing, f"run({sys.executable!r}, '-c', SHOW)")
    assert "No module named 'library'" in done.stderr


def test_windlass_records_its_own_interpreter(listing):
    source = """
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.processes.table import RUN_MODULE
from windlass_cluster.processes.rollout_helper import HELPER_COMMAND
print(*{WINDLASS[0], RUN_MODULE[0], HELPER_COMMAND[0]}, sys.prefix)
"""
    expected = f"{sys.executable} {sys.prefix}\n"
    assert run_plugin(listing, source).stdout == expected
    assert run_plugin(listing, f"run(sys.executable, '-c', 'import sys' + {source!r})").stdout == expected


def test_a_windlass_command_for_another_cluster_does_not_get_them(listing):
    (listing.parent / "wheels/1/tools-1.dist-info/entry_points.txt").write_text("[windlass]\ntools = library\n")
    source = (
        f"run(sys.executable, '-m', 'windlass.cli', 'plugins', 'trace', env=os.environ | {{{FILE_VARIABLE!r}: ''}})"
    )
    done = run_plugin(listing, source)
    assert done.returncode == 0
    assert "library" not in done.stdout


def test_a_moved_data_directory_works(listing, tmp_path):
    run_plugin(listing, "")
    moved = listing.parents[1].rename(tmp_path / "moved")
    assert run_plugin(moved / "rollouts/plugins.json", "run('entry-tool')").stdout == "found\n"


def test_the_programs_of_a_removed_plugin_are_deleted(listing):
    run_plugin(listing, "")
    listing.write_text(json.dumps([{"paths": ["wheels/2"]}]))
    run_plugin(listing, "")
    assert list(listing.parent.glob("environments/*/*/*-tool")) == []


def test_an_environment_that_cannot_be_written_is_reported(listing):
    (listing.parent / "environments").touch()
    done = run_plugin(listing, "import library; library.show()")
    assert done.stdout == "found\n"
    assert "may not find their libraries" in done.stderr

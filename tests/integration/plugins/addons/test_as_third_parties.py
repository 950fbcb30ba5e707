"""Each add-on is built from its own folder, replaces the built-in one, and passes a test of its main job."""

import os
import re
import subprocess

import pytest

from tests.support.addons import build_wheel, environment_without_addons
from tests.support.repository import ROOT

pytestmark = pytest.mark.long
UNIT, INTEGRATION = "tests/unit/plugins/addons", "tests/integration/plugins/addons"
PLUGINS = ("-p", "tests.integration.plugins.addons.installed_addons")


def main_job(name, *tests, needs=(), marks=()):
    """`needs` are the other add-ons to install. `marks` are the markers for what the tests need of the machine."""
    return pytest.param([name, *needs], tests, id=name, marks=marks)


MAIN_JOBS = [
    main_job("dashboard", f"{INTEGRATION}/dashboard/test_gateway.py::test_a_link_logs_in_once_and_sets_no_cookie"),
    main_job(
        "diagnosis", f"{INTEGRATION}/diagnosis/test_why.py::test_an_error_is_printed_with_its_evidence_and_its_fix"
    ),
    main_job(
        "queues",
        "tests/integration/plugins/scheduler/test_queues.py::test_preemption_stops_the_whole_gang_and_is_no_failure",
    ),
    main_job("replay", f"{INTEGRATION}/replay/test_modes.py::test_tasks_wait_run_and_leave"),
]


@pytest.mark.parametrize(("addons", "tests"), MAIN_JOBS)
def test_main_job(addons, tests, tmp_path):
    python = environment_without_addons(tmp_path / "venv", [build_wheel(name, tmp_path) for name in addons])
    command = [python, "-m", "pytest", *PLUGINS, f"--basetemp={tmp_path}/t", *tests]
    environment = {**os.environ, "PATH": f"{python.parent}{os.pathsep}{os.environ['PATH']}"}
    environment["PYTEST_ADDOPTS"] = environment["PYTEST_ADDOPTS"].replace("-p no:xdist", "")  # conftest uses its marker
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^\d+ passed in ", done.stdout, re.MULTILINE), done.stdout

"""The test kit where Python lacks what is specific to Linux, and the libraries of a real node."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.support.repository import ROOT
from tests.support.without_linux import variables_for


@pytest.mark.long
@pytest.mark.parametrize(("platform", "selection"), [("darwin", ""), ("linux", "exec or volume or simulation")])
def test_a_users_tests_pass_and_no_part_of_the_cluster_fails(tmp_path, platform, selection):
    shutil.copy(ROOT / "tests/support/mac_scenario.py", tmp_path / "test_mac.py")
    variables = os.environ | variables_for(tmp_path, platform) | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "windlass", "-p", "asyncio", "-p", "timeout", "-k", selection]
    command += [
        "--asyncio-mode=auto",
        "--timeout=200",
        "--tb=short",
        "--log-file=log",
        f"--basetemp={tmp_path / 'temp'}",
    ]
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    log = (tmp_path / "log").read_text()
    assert [word for word in ("ERROR", "Traceback", "/proc", "/sys/", "no attribute") if word in log] == [], log

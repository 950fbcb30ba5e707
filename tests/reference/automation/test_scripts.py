"""Each script succeeds, which includes the results that it expects from the manual."""

import shutil
import sys
from pathlib import Path

import pytest

from tests.reference.automation.running import SCRIPTS, Release
from tests.support.machine_state import neutral_settings
from tests.support.needs import unavailable_if

pytestmark = [
    pytest.mark.root,
    pytest.mark.busybox,
    pytest.mark.kubectl,
    pytest.mark.restic,
    unavailable_if(not shutil.which("jq"), "needs Debian package jq"),
    pytest.mark.parametrize("script", SCRIPTS),
]


@pytest.fixture(scope="module")
def outcomes(request, tmp_path_factory):
    """Run the scripts of the selected tests. Return the outcomes by script."""
    tests = [item for item in request.session.items if item.path == request.path]
    scripts = sorted({test.callspec.params["script"] for test in tests})
    with neutral_settings(tmp_path_factory.mktemp("home")):
        return Release(Path(sys.executable).parent, tmp_path_factory.mktemp("scripts")).run_all(scripts)


def test_the_script_succeeds(outcomes, script):
    outcome = outcomes[script]
    assert outcome.exit_code == 0, "\n".join([*outcome.observations, outcome.messages])

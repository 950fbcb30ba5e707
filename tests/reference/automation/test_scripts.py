"""Each script succeeds on the previous release and on today's code, and observes the same on both."""

import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import zip_longest
from pathlib import Path

import pytest

from tests.reference.automation.running import SCRIPTS, Release
from tests.reference.upgrade.programs import previous_windlass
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
CORRECTED = {}
"""By script, each line that differs on purpose: on the previous release, and today."""


@pytest.fixture(scope="module")
def outcomes(request, outside, tmp_path_factory):
    """Run the scripts of the selected tests on both releases at once. Return the outcomes by release and script."""
    tests = [item for item in request.session.items if item.path == request.path]
    scripts = sorted({test.callspec.params["script"] for test in tests})
    programs = {"previous": previous_windlass(outside).parent, "today": Path(sys.executable).parent}
    with neutral_settings(tmp_path_factory.mktemp("home")), ThreadPoolExecutor(len(programs)) as pool:
        releases = {name: Release(path, tmp_path_factory.mktemp(name)) for name, path in programs.items()}
        running = {name: pool.submit(release.run_all, scripts) for name, release in releases.items()}
        return {name: future.result() for name, future in running.items()}


@pytest.mark.parametrize("release", ["previous", "today"])
def test_the_script_succeeds(outcomes, release, script):
    outcome = outcomes[release][script]
    assert outcome.exit_code == 0, "\n".join([*outcome.observations, outcome.messages])


def test_both_releases_behave_the_same(outcomes, script):
    pairs = zip_longest(outcomes["previous"][script].observations, outcomes["today"][script].observations)
    differences = [(previous, today) for previous, today in pairs if previous != today]
    assert differences == CORRECTED.get(script, [])

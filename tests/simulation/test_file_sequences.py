"""File operations on remote volumes, with faults. `tests.support.simulator.files` has the invariant."""

import os

import pytest

from tests.support.simulator.files.episodes import generate
from tests.support.simulator.files.running import simulate_files
from tests.support.simulator.files.servers import PROGRAMS, SERVERS

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.restic, pytest.mark.timeout(3600)]


@pytest.fixture(params=["debian", "newest"])
def rclone(request, monkeypatch):
    if request.param == "newest":
        assert (PROGRAMS / "rclone").exists(), "run `.ci/setup sequences`"
        monkeypatch.setenv("PATH", f"{PROGRAMS}:{os.environ['PATH']}")
    return request.param


@pytest.mark.parametrize("server", SERVERS)
def test_files(tmp_path, pytestconfig, rclone, server, batch):
    episodes = pytestconfig.getoption("episodes").split() or generate(batch[0])
    simulate_files(tmp_path, server, batch, episodes, f"{rclone} and {server}")

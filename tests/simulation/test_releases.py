"""Releases with failures and disturbances. `tests.support.simulator.releases` has the invariants."""

import pytest

from tests.support.simulator.releases.running import simulate_releases

pytestmark = [pytest.mark.root, pytest.mark.busybox, pytest.mark.kubectl]


def test_the_cluster_has_one_whole_release(tmp_path, batch):
    simulate_releases(tmp_path, batch)

"""A few short sequences of releases. `make test-release-sequences` runs new ones."""

import pytest

from tests.support.simulator.releases.running import simulate_releases

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox]
SEEDS = (0, 49, 69)
"""Their first steps have every fault, and every disturbance but a killed API server, which costs 20 seconds."""


def test_the_cluster_has_one_whole_release(tmp_path):
    simulate_releases(tmp_path, SEEDS, steps=4)

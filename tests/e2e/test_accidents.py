"""A few seeds of pods that exhaust a small machine. `make test-accidents` runs new ones."""

import pytest

from tests.support.simulator.accidents.running import simulate_accidents

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.busybox]
ACCIDENTS = {14: ("claim", "memory", "spool"), 5: ("processes", "log", "layer")}
"""Each accident waits up to ten seconds for the node's next check, so the seeds share them."""


@pytest.mark.parametrize("seed", ACCIDENTS)
def test_only_the_culprit_is_harmed(tmp_path, seed):
    simulate_accidents(tmp_path, seed, ACCIDENTS[seed])

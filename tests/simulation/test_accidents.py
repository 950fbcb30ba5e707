"""Pods that exhaust a small machine. `tests.support.simulator.accidents` has the invariants."""

import os

import pytest

from tests.support.simulator.accidents.running import simulate_accidents

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.busybox]
ONLY = os.environ.get("WINDLASS_ACCIDENTS", "").split()


def test_only_the_culprit_is_harmed(tmp_path, accident_seed):
    simulate_accidents(tmp_path, accident_seed, ONLY)

"""Windlass' own controllers and scheduler under seeded trouble, and the simulation itself under a broken controller."""

import pytest

from windlass.testing.simulation import SimulationError, SimulationOptions, seeds, simulate
from windlass_controllers.replicaset import plan


@pytest.mark.parametrize("seed", seeds(4))
def test_the_cluster_converges(seed):
    """Dying managers, a failing store, two leaders, vanishing nodes; then rest."""
    simulate([seed])


def test_a_controller_that_creates_an_extra_pod_is_detected(monkeypatch):
    """A simulation that cannot fail shows nothing."""
    honest = plan.wanted_replicas
    monkeypatch.setattr(plan, "wanted_replicas", lambda owner: honest(owner) + 1)
    with pytest.raises(SimulationError, match=r"seed \d+ .*WINDLASS_SEED=\d+"):
        simulate(range(4), SimulationOptions(settle_seconds=60))

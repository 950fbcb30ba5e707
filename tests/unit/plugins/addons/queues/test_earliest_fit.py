"""The search for the slots that a gang must wait for."""

from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from windlass.plugin.interfaces.cluster_view import Placement
from windlass_queues.amounts import Amounts
from windlass_queues.capacity import Slot, count_to_free, earliest_fit

ONE_GPU = SimpleNamespace(requests={"gpu": 1}, device_share=None)
SLOTS = [Slot(None, [Placement(SimpleNamespace(uid=uid, requirements=ONE_GPU), "node")], 0, 1) for uid in range(9)]


class Simulation:
    """The pods fit once `needed` others are removed."""

    def __init__(self, needed):
        self.needed, self.removed, self.attempts = needed, set(), 0

    @contextmanager
    def trial(self):
        before = set(self.removed)
        yield
        self.removed = before

    def remove(self, uid):
        self.removed.add(uid)

    def place(self, _pods):
        self.attempts += 1
        return sorted(self.removed) if len(self.removed) >= self.needed else f"{len(self.removed)} are too few"


@pytest.mark.parametrize("needed", range(11))
def test_the_result_does_not_depend_on_the_guess(needed):
    expected = SLOTS[:needed], list(range(needed)) if needed <= len(SLOTS) else "9 are too few"
    for guess in range(len(SLOTS) + 1):
        simulation = Simulation(needed)
        assert earliest_fit(simulation, [], SLOTS, guess) == expected
        assert not simulation.removed


@pytest.mark.parametrize("needed", [0, 1, 6, 9])
def test_a_shortage_that_is_the_only_obstacle_takes_at_most_two_attempts(needed):
    simulation = Simulation(needed)
    earliest_fit(simulation, [], SLOTS, count_to_free(SLOTS, +Amounts(gpu=1000 * needed)))
    assert simulation.attempts <= 2

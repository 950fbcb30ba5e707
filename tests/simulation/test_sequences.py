"""Operations, restores and faults in combination. `tests.support.simulator` checks its invariants after each step."""

import pytest

from tests.support.simulator import pairs
from tests.support.simulator.running import simulate
from tests.support.simulator.steps import generate

pytestmark = [
    pytest.mark.root,
    pytest.mark.loop,
    pytest.mark.busybox,
    pytest.mark.restic,
    pytest.mark.zookeeper,
    pytest.mark.wireguard,
    pytest.mark.timeout(3600),
]


@pytest.mark.parametrize("row", pairs.TABLE)
def test_pairs(tmp_path, row):
    simulate(tmp_path, pairs.steps_of(row))


def test_data_keys_and_compose_survive_both_restores(tmp_path):
    steps = "up compose-apply add-user backup overwrite remove-user rotate-ca restore drill"
    simulate(tmp_path, steps.split())


def test_seeded(tmp_path, seed):
    simulate(tmp_path, generate(seed))


def test_given_steps(tmp_path, pytestconfig):
    simulate(tmp_path, pytestconfig.getoption("steps").split())

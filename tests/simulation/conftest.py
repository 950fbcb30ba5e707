"""The options of `make test-simulation`, `make test-sequences`, `make test-accidents` and `make test-release-sequences`."""

import itertools
import os
import random

from tests.support.simulator.accidents.running import SEEDS
from tests.support.simulator.files.episodes import SEEDS_PER_BATCH

NEW_SEEDS = 10
NEW_BATCHES = 3
ACCIDENT_SEEDS = os.environ.get(SEEDS, "")


def pytest_addoption(parser):
    parser.addoption("--seeds", default="", help="Seeds of the sequences, such as 7,9 or 10-39. By default, new ones.")
    parser.addoption("--steps", default="", help="Run only this sequence, such as 'up backup join restore'.")
    parser.addoption(
        "--episodes", default="", help="Episodes of the file sequences, such as 'full+fence healthy+move'."
    )


def parse_seeds(text):
    seeds = []
    for part in filter(None, text.split(",")):
        first, _, last = part.partition("-")
        seeds += range(int(first), int(last or first) + 1)
    return seeds


def pytest_generate_tests(metafunc):
    given = parse_seeds(metafunc.config.getoption("seeds", ""))
    start = random.SystemRandom().randrange(1_000_000)
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", given or range(start, start + NEW_SEEDS))
    if "accident_seed" in metafunc.fixturenames:
        metafunc.parametrize("accident_seed", given or parse_seeds(ACCIDENT_SEEDS) or range(start, start + NEW_SEEDS))
    if "batch" in metafunc.fixturenames:
        seeds = given or range(start * SEEDS_PER_BATCH, (start + NEW_BATCHES) * SEEDS_PER_BATCH)
        batches = [list(batch) for _, batch in itertools.groupby(seeds, lambda seed: seed // SEEDS_PER_BATCH)]
        metafunc.parametrize("batch", batches, ids=lambda batch: f"{batch[0]}-{batch[-1]}")


def pytest_collection_modifyitems(config, items):
    is_replay = bool(config.getoption("steps", ""))
    items[:] = [item for item in items if (item.name == "test_given_steps") == is_replay]

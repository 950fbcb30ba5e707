"""The options of `make test-simulation`."""

import random

NEW_SEEDS = 10


def pytest_addoption(parser):
    parser.addoption("--seeds", default="", help="Seeds of the sequences, such as 7,9. By default, ten new ones.")
    parser.addoption("--steps", default="", help="Run only this sequence, such as 'up backup join restore'.")


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        given = [int(seed) for seed in metafunc.config.getoption("seeds", "").split(",") if seed]
        start = random.SystemRandom().randrange(1_000_000)
        metafunc.parametrize("seed", given or range(start, start + NEW_SEEDS))


def pytest_collection_modifyitems(config, items):
    is_replay = bool(config.getoption("steps", ""))
    items[:] = [item for item in items if (item.name == "test_given_steps") == is_replay]

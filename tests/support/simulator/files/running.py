"""Runs the sequences of some seeds on a new cluster."""

import time

from tests.support.simulator.files.batch import Batch
from tests.support.simulator.files.cluster import running_cluster
from tests.support.simulator.files.episodes import HEALTHY_OPERATIONS, Episode
from tests.support.simulator.files.sequence import Sequence
from tests.support.simulator.running import print_state


def simulate_files(root, server, seeds, episodes, selection):
    """A failure has the steps of each failed seed, and its replay. `selection` is pytest's `-k` for that."""

    def replay(seeds):
        listed = ",".join(map(str, seeds))
        return f"make test-sequences ARGS=\"-k '{selection}' --seeds {listed} --episodes '{' '.join(episodes)}'\""

    with running_cluster(root, server) as cluster:
        batch = Batch(cluster, seeds)
        try:
            _run(batch, episodes)
        except BaseException as error:
            error.add_note(f"To replay it: {replay(seeds)}")
            print_state(cluster.world)
            raise
        finally:
            for sequence in batch.sequences:
                print(f"=== steps of seed {sequence.seed}", *sequence.steps, sep="\n")
        if batch.failures:
            print_state(cluster.world)
    reports = [
        "\n".join([f"Seed {sequence.seed}:", *sequence.steps, failure, f"To replay it: {replay([sequence.seed])}"])
        for sequence, failure in batch.failures.items()
    ]
    if reports:
        raise AssertionError("\n\n".join([f"{len(reports)} of {len(seeds)} seeds have failed.", *reports]))


def _run(batch, episodes):
    batch.each(Sequence.start)
    for number, name in enumerate(episodes, start=1):
        if len(batch.failures) == len(batch.sequences):
            return
        print(f"=== episode {number} of {len(episodes)}: {name}, at {time.strftime('%H:%M:%S')}")
        for sequence in batch.sequences:
            if sequence not in batch.failures:
                sequence.begin(number, name)
        Episode(batch, name).run()
    # A late upload of an old cache would show here.
    batch.each(lambda sequence: sequence.operate(HEALTHY_OPERATIONS, must_succeed=True))
    batch.each(Sequence.settle)

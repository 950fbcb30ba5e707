"""The sequences that share a cluster. One that fails drops out, and the others continue."""

import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from tests.support.simulator.files.sequence import Sequence

FIRST_PORT = 7000


class Batch:
    def __init__(self, cluster, seeds):
        self.cluster = cluster
        self.sequences = [Sequence(cluster, seed, port) for port, seed in enumerate(seeds, FIRST_PORT)]
        self.failures = {}

    def each(self, action):
        """Call a function with every sequence at once, and return the results by sequence."""
        with self.starting(action) as futures:
            pass
        return {sequence: future.result() for sequence, future in futures.items()}

    @contextmanager
    def starting(self, action):
        """Call a function with every sequence during a block, whose end waits for them. Yield the futures."""
        running = [sequence for sequence in self.sequences if sequence not in self.failures]
        with ThreadPoolExecutor(len(self.sequences)) as pool:
            yield {sequence: pool.submit(self._attempt, action, sequence) for sequence in running}

    def _attempt(self, action, sequence):
        try:
            return action(sequence)
        except Exception as error:
            print(f"seed {sequence.seed} has failed: {error}")
            self.failures[sequence] = traceback.format_exc(limit=-3)
            with suppress(AssertionError):
                sequence.claim.delete_pods()  # they could block the drain of the others
            return None

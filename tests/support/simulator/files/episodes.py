"""An episode is a state of the server and an event, such as `full+fence`. It starts and ends with nothing unsent.

The pods work, the server's fault begins, the pods work on, the event happens, and the fault ends at a point that the
event chooses.
"""

import time
from concurrent.futures import wait
from contextlib import ExitStack, nullcontext
from copy import deepcopy
from functools import partial
from random import Random

from tests.support.simulator.clients import by_name, expect, get, retry
from tests.support.simulator.files.cluster import NODES, PODS
from tests.support.simulator.files.sequence import Sequence
from tests.support.simulator.files.servers import hanging
from windlass.objects import is_condition_true

SEEDS_PER_BATCH = 10
HEALTHY_OPERATIONS = 12
FAULTY_OPERATIONS = 5
HANG_SECONDS = 3
"""The shortest hang."""
COMMAND_FAULT_SECONDS = 15
"""How long a fault lasts for a command that waits for its end."""
FAULTS = {"healthy": lambda _server: nullcontext(), "full": lambda server: server.full(), "hanging": hanging}


class Episode:
    def __init__(self, batch, name):
        self.fault, _, self.event = name.partition("+")
        self.batch = batch
        self.cluster = batch.cluster
        self.first = batch.cluster.world.first
        self._fault_stack = ExitStack()

    def run(self):
        each = self.batch.each
        each(lambda sequence: sequence.operate(HEALTHY_OPERATIONS, must_succeed=True))
        for node in NODES:
            each(partial(Sequence.keep_file_open, node=node))
        with self._fault_stack:
            self._begin_fault()
            EVENTS[self.event](self)
        each(Sequence.finish_operations)
        each(Sequence.settle)

    def _begin_fault(self):
        each = self.batch.each
        self._fault_stack.enter_context(FAULTS[self.fault](self.cluster.server))
        each(lambda sequence: sequence.note(f"the server is {self.fault}"))
        if self.fault == "full":
            each(lambda sequence: sequence.operate(FAULTY_OPERATIONS, must_succeed=False))
            each(lambda sequence: sequence.write_newer_data(*NODES, share=0.2))
            each(Sequence.check_reported)
        elif self.fault == "hanging":
            for node in NODES:
                each(partial(Sequence.start_operation, node=node))
            time.sleep(HANG_SECONDS)

    def end_fault(self):
        self._fault_stack.close()
        self.batch.each(lambda sequence: sequence.note("the server is healthy"))


def power_failure(episode, node, *, is_cache_written=False, is_fenced=False):
    """The other node writes newer data before this one returns."""
    each = episode.batch.each
    machine = episode.cluster.world.machines[node]
    (survivor,) = set(NODES) - {node}
    if is_cache_written:
        machine.sync()
    machine.power_off()
    each(lambda sequence: sequence.lose_power(node))
    episode.end_fault()
    each(Sequence.finish_operations)
    if is_fenced:
        retry(_expect_not_ready, episode.first, node)
        episode.first.windlass("fence", node, "--yes")
        retry(_expect_no_pods, episode.first, node)
    each(lambda sequence: sequence.write_newer_data(survivor, node, share=0.6))
    each(lambda sequence: sequence.operate(FAULTY_OPERATIONS, [survivor], must_succeed=False))
    machine.power_on()
    machine.windlass("up")
    if is_fenced:
        episode.first.windlass("unfence", node)
    episode.cluster.wait_healthy()


def _expect_not_ready(machine, node):
    conditions = get(machine, f"/api/v1/nodes/{node}")["status"]["conditions"]
    expect(not is_condition_true(conditions, "Ready"), f"{node} is still Ready")


def _expect_no_pods(machine, node):
    pods = by_name(machine, f"{PODS}?fieldSelector=spec.nodeName={node}")
    expect(not pods, f"{node} still has the pods {list(pods)}")


def drain(episode, node):
    seconds = 120 if episode.fault == "healthy" else COMMAND_FAULT_SECONDS
    error = episode.cluster.attempt("drain", node, "--ignore-daemonsets", f"--timeout={seconds}s")
    episode.batch.each(lambda sequence: sequence.note(f"drain {node}: {'failed' if error else 'succeeded'}"))
    assert not error or episode.fault != "healthy" or episode.batch.failures, error
    if episode.fault == "hanging":  # the test cannot read the server either
        episode.end_fault()
        episode.batch.each(Sequence.finish_operations)
    if not error:
        episode.batch.each(lambda sequence: sequence.check_drained(node))
    episode.first.windlass("uncordon", node)


def _copy(episode, command, *, stops_pods):
    """A command may fail during a fault, or wait for its end. If it succeeds, its copy has everything."""
    with episode.batch.starting(command) as futures:
        wait(futures.values(), COMMAND_FAULT_SECONDS)
        episode.end_fault()
    earlier = {} if stops_pods else episode.batch.each(lambda sequence: deepcopy(sequence.model))
    episode.batch.each(Sequence.finish_operations)

    def check(sequence):
        files = futures[sequence].result()
        if files is None:
            assert episode.fault != "healthy", f"{episode.event} has failed without a fault"
            return
        for node in NODES if stops_pods else ():
            sequence.model.stop_program(node)
        sequence.check_copy(files, episode.event, earlier.get(sequence))

    episode.batch.each(check)


EVENTS = {
    "nothing": lambda _episode: None,
    "fence": partial(power_failure, node="worker", is_cache_written=True, is_fenced=True),
    "backup": partial(_copy, command=Sequence.back_up, stops_pods=False),
    "move": partial(_copy, command=Sequence.move, stops_pods=True),
    **{f"drain:{node}": partial(drain, node=node) for node in NODES},
    **{f"power-failure:{node}": partial(power_failure, node=node) for node in NODES},
    # The kernel has written the node's cache to its disk by then.
    **{f"late-power-failure:{node}": partial(power_failure, node=node, is_cache_written=True) for node in NODES},
}


def generate(seed):
    """Return the episodes of a seed's batch. The move is the last, because it can take a claim off the server."""
    number = seed // SEEDS_PER_BATCH
    random = Random(number)
    power = random.choice(["power-failure", "late-power-failure"])
    events = ["fence", "backup", f"drain:{random.choice(NODES)}", f"{power}:{random.choice(NODES)}"]
    del events[number % len(events)]  # any two consecutive batches have them all
    random.shuffle(events)
    events.append("move")
    faults = ["full", "full", "hanging", random.choice(["healthy", "healthy", "hanging"])]
    random.shuffle(faults)
    return [f"{fault}+{event}" for fault, event in zip(faults, events, strict=True)]

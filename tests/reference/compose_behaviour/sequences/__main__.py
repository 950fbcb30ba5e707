"""Run random sequences under Docker Compose, unless they are recorded, and print how Windlass differs."""

import argparse
import random
import signal
import sys
import textwrap
from collections import Counter
from concurrent.futures import as_completed

from tests.reference.compose_behaviour import machines
from tests.reference.compose_behaviour.projects import TIMED_OUT
from tests.reference.compose_behaviour.sequences import generator, recordings, runs


def seeds(text):
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def parse_arguments():
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    add = parser.add_argument
    add("seeds", nargs="*", type=seeds, help="numbers, or ranges such as 1-20 (default: new seeds)")
    add("--count", type=int, default=100, help="the number of new seeds (default: %(default)s)")
    add("--record", action="store_true", help="run only Docker Compose, also for seeds that are recorded")
    add("--keep", action="store_true", help="add the recordings to those that CI runs")
    add("--verbose", action="store_true", help="print the steps of equal sequences too")
    add("--jobs", type=int, default=4, help="sequences that run at the same time (default: %(default)s)")
    add("--timeout", type=float, default=120, metavar="SECONDS", help="for one step (default: %(default)s)")
    return parser.parse_args()


def outcomes(side, scenarios, expected, options):
    with machines.machine(side) as machine:
        with runs.running(machine, scenarios, expected, jobs=options.jobs, timeout_seconds=options.timeout) as futures:
            for future in as_completed(futures.values()):
                yield future.result()


def report(outcome, summary, *, has_details):
    print(f"{outcome.scenario.name}: {summary}", flush=True)
    if has_details:
        print(textwrap.indent(outcome.describe(), "    "), flush=True)


def record(scenarios, options):
    """Return the states of the sequences that Docker Compose has completed, by name."""
    recorded = {}
    for outcome in outcomes(machines.COMPOSE, scenarios, {}, options):
        stuck = {
            number: state
            for number, state in enumerate(outcome.states, start=1)
            if runs.UNSETTLED in state or state[runs.RESULT].endswith(TIMED_OUT)
        }
        if stuck:
            report(outcome, f"Docker Compose did not complete the steps {stuck}", has_details=True)
        else:
            recorded[outcome.scenario.name] = outcome.states
            recordings.save(outcome.scenario, outcome.states)
            report(outcome, "recorded", has_details=options.verbose)
    return recorded


def compare(scenarios, expected, options):
    """Return whether all differences are documented."""
    counts = Counter()
    for outcome in outcomes(machines.DOCKER, scenarios, expected, options):
        if outcome.faults:
            result = "different"
        elif outcome.accepted:
            result = "documented"
        else:
            result = "equal"
        counts[result] += 1
        summary = "; ".join([result, *sorted(outcome.accepted)])
        report(outcome, summary, has_details=options.verbose or bool(outcome.faults))
    print(
        f"{len(scenarios)} sequences, {counts['equal']} equal, {counts['documented']} with documented differences, "
        f"{counts['different']} with others"
    )
    return not counts["different"]


def main(options):
    first = random.randrange(10**6, 10**9)
    ranges = options.seeds or [range(first, first + options.count)]
    scenarios = [generator.generate(seed) for seed in sorted(set().union(*ranges))]
    if not scenarios:
        sys.exit("no seed is selected")
    expected = {one.name: None if options.record else recordings.load(one) for one in scenarios}
    missing = [one for one in scenarios if not expected[one.name]]
    if missing:
        expected |= record(missing, options)
    recorded = [one for one in scenarios if expected[one.name]]
    if options.keep:
        for one in recorded:
            recordings.save(one, expected[one.name], recordings.KEPT)
    has_passed = options.record or compare(recorded, expected, options)
    return has_passed and recorded == scenarios


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
    sys.exit(0 if main(parse_arguments()) else 1)

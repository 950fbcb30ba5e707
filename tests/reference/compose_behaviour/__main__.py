"""Run Compose projects under Windlass, and print how they differ from the recording of Docker Compose."""

import argparse
import re
import signal
import sys
import textwrap

from tests.reference.compose_behaviour import known, machines, recording, scenarios, steps
from tests.reference.compose_behaviour.machines import COMPOSE, DOCKER, PROCESS
from tests.reference.compose_behaviour.projects import TIMED_OUT


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.reference.compose_behaviour", description=__doc__)
    add = parser.add_argument
    add("patterns", nargs="*", help="regular expressions for a part of the scenarios' names")
    add(
        "--side",
        action="append",
        choices=(COMPOSE, DOCKER, PROCESS),
        help="Docker Compose, or Windlass's runtime; repeatable (default: docker)",
    )
    add("--record", action="store_true", help="run Docker Compose, and update the recording")
    add("--new", action="store_true", help="select only the scenarios that have no current recording")
    add("--known", action="store_true", help="print the documented differences too")
    add("--verbose", action="store_true", help="print all output of the scenarios that differ")
    add("--jobs", type=int, default=12, help="scenarios that run at the same time (default: %(default)s)")
    add("--timeout", type=float, default=90, metavar="SECONDS", help="for one step (default: %(default)s)")
    return parser.parse_args()


def outcomes(side, selected, expected, options):
    with machines.machine(side) as machine:
        with steps.running(machine, selected, expected, jobs=options.jobs, timeout_seconds=options.timeout) as futures:
            for one in sorted(selected, key=lambda one: not one.reboots):
                yield one, futures[one.name].result()


def record(everything, selected, options):
    complete = {}
    for one, outcome in outcomes(COMPOSE, selected, {}, options):
        if any(result.endswith(TIMED_OUT) for result in outcome.results.values()):
            print(f"{one.name}: a step {TIMED_OUT}\n{outcome.transcript}", flush=True)
        else:
            complete[one.name] = outcome.results
    recording.save(everything, complete)
    print(f"recorded {len(complete)} of {len(selected)} scenarios in {recording.FOLDER}")
    return len(complete) == len(selected)


def compare(side, selected, recorded, options):
    """Return whether all results are the expected ones."""
    selected = [one for one in selected if side != PROCESS or not one.needs_docker]
    expected = recorded if side == COMPOSE else known.expected_of_windlass(recorded)
    equal = unexpected = 0
    for one, outcome in outcomes(side, selected, expected, options):
        equal += outcome.results == recorded[one.name] == expected[one.name]
        unexpected += outcome.results != expected[one.name]
        shown = recorded if options.known and outcome.results == expected[one.name] else expected
        if found := list(recording.differences(one, shown[one.name], outcome.results)):
            details = ["--- output", outcome.transcript] if options.verbose else []
            print(one.name, textwrap.indent("\n".join([*found, *details]), "    "), sep="\n", flush=True)
    documented = len(selected) - equal - unexpected
    print(
        f"{side}: {len(selected)} scenarios, {equal} equal, {documented} with known differences, {unexpected} with others"
    )
    return not unexpected


def main(options):
    everything = scenarios.load()
    recorded = recording.load(everything)
    selected = [one for one in everything if re.search("|".join(options.patterns), one.name)]
    missing = [one for one in selected if one.name not in recorded]
    selected = missing if options.new else selected
    if not selected:
        sys.exit("no scenario is selected")
    if options.record:
        return record(everything, selected, options)
    if missing:
        sys.exit(f"not recorded: {' '.join(one.name for one in missing)}; run with --record --new")
    return all([compare(side, selected, recorded, options) for side in options.side or [DOCKER]])  # noqa: C419 - run all


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
    sys.exit(0 if main(parse_arguments()) else 1)

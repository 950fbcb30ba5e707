"""Run pods on a node and print how they differ from the recording of a real one (K: Kubernetes, W: the node under test)."""

import argparse
import asyncio
import json
import re
import signal
import sys
from collections import defaultdict

from tests.reference.node import known, nodes, recording, scenarios, steps
from tests.reference.node.nodes import KUBERNETES, RUNTIMES

MAX_NAMES = 5


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.reference.node", description=__doc__)
    add = parser.add_argument
    add("pattern", nargs="?", default="", help="regular expression for a part of the scenarios' names")
    add("--node", action="append", choices=(KUBERNETES, *RUNTIMES), help="repeatable (default: every runtime)")
    add("--record", action="store_true", help="run on the real node, and update the recording")
    add("--new", action="store_true", help="select only the scenarios that have no current recording")
    add("--show", action="store_true", help="print the scenarios and their recorded results, and run nothing")
    add("--known", action="store_true", help="print the documented differences too")
    add("--once", action="store_true", help="do not repeat the scenarios that differ")
    add("--jobs", type=int, default=24, help="scenarios that run at the same time (default: %(default)s)")
    add(
        "--settle",
        type=float,
        default=15,
        metavar="SECONDS",
        help="how long a difference must last (default: %(default)s)",
    )
    return parser.parse_args()


def run(kubeconfig, node, selected, recorded, options, jobs):
    return asyncio.run(steps.run_all(kubeconfig, node, selected, recorded, jobs=jobs, settle_seconds=options.settle))


def supported(kubeconfig, node, selected):
    """Return the scenarios that a node can run, and print what the others need."""
    features = asyncio.run(steps.features(kubeconfig))
    if skipped := [one for one in selected if not features.issuperset(one.needs)]:
        missing = sorted({name for one in skipped for name in one.needs} - features)
        print(f"{node}: skipping {len(skipped)} scenarios, which need {' or '.join(missing)}", flush=True)
    return [one for one in selected if one not in skipped]


def record(everything, selected, options):
    with nodes.node(KUBERNETES) as kubeconfig:
        results = run(kubeconfig, KUBERNETES, supported(kubeconfig, KUBERNETES, selected), {}, options, options.jobs)
    complete = {name: result for name, result in results.items() if steps.FAILED not in result}
    recording.save(everything, complete)
    for name in sorted(results.keys() - complete.keys()):
        print(f"{name}: {results[name][steps.FAILED]}")
    print(f"recorded {len(complete)} of {len(selected)} scenarios in {recording.FILE}")
    return len(complete) == len(selected)


def attempt(kubeconfig, node, selected, recorded, options, jobs):
    """Run scenarios and print their differences. Return the names of those with known ones, and of those with others."""
    results = run(kubeconfig, node, selected, recorded, options, jobs)
    shown, explained, unexplained = defaultdict(dict), set(), set()
    for scenario in selected:
        for line in steps.stable_differences(scenario, recorded[scenario.name], results[scenario.name]):
            explanation = known.explanation(node, scenario.name, line)
            (explained if explanation else unexplained).add(scenario.name)
            if options.known or not explanation:
                shown[re.sub(r"^\d+ ", "", line) + (f" [{explanation}]" if explanation else "")][scenario.name] = None
    print_grouped(shown)
    return explained - unexplained, unexplained


def print_grouped(shown):
    """Print each difference once, under the scenarios that have it."""
    groups = defaultdict(list)
    for line, names in shown.items():
        groups[tuple(names)].append(line)
    for names, lines in groups.items():
        more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
        print(" ".join(names[:MAX_NAMES]) + more, *lines, sep="\n    ", flush=True)


def compare(node, selected, recorded, options):
    """Return whether all differences are known. Scenarios that differ get a second attempt, on the then idle node."""
    with nodes.node(node) as kubeconfig:
        selected = supported(kubeconfig, node, selected)
        explained, differing = attempt(kubeconfig, node, selected, recorded, options, options.jobs)
        repeated = [one for one in selected if one.name in differing and not options.once]
        if repeated:
            print(f"{node}: repeating {len(repeated)} scenarios, one at a time", flush=True)
            also_explained, differing = attempt(kubeconfig, node, repeated, recorded, options, jobs=1)
            explained |= also_explained
    print(
        f"{node}: {len(selected)} scenarios, {len(selected) - len(explained | differing)} equal, "
        f"{len(explained)} with known differences, {len(differing)} with others; {len(repeated)} were repeated",
        flush=True,
    )
    return not differing


def main(options):
    everything = scenarios.load()
    recorded = recording.load(everything)
    selected = [one for one in everything if re.search(options.pattern, one.name)]
    missing = [one for one in selected if one.name not in recorded]
    selected = missing if options.new else selected
    if not selected:
        sys.exit("no scenario is selected")
    if options.show:
        for one in selected:
            print(json.dumps({**vars(one), "recorded": recorded.get(one.name)}, indent=2))
        return True
    if options.record:
        return record(everything, selected, options)
    if missing:
        sys.exit(f"not recorded: {' '.join(one.name for one in missing)}; run with --record --new")
    return all([compare(node, selected, recorded, options) for node in options.node or RUNTIMES])  # noqa: C419 - run all


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
    sys.exit(0 if main(parse_arguments()) else 1)

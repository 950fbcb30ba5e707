"""Power off, cut off, drain and replace the machines of a three-machine cluster, while workloads write steadily.

A seed orders the faults. Each machine in turn loses power, is cut off and is drained, then all lose power, and then
one is replaced. One power failure hits a machine that has both ZooKeeper's leader and the leading manager. A machine
without power loses what it has not synced to its disk.

Every workload has a writer on each machine. The script prints the longest pause of the healthy machines' writers, and
exits with 1 if it exceeds a bound or an acknowledged write is lost. It needs root, loop devices, busybox, restic and
ZooKeeper's packages. A workload's file in `machine_losses/workloads` lists what else it needs.

The machines' disks are files in TMPDIR. Set that to a tmpfs, or each machine's syncs wait for those of the others.
"""

import argparse
import os
import sys
import tempfile
import traceback
from collections import defaultdict
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the machines are in `tests`

from machine_losses import faults, workloads
from machine_losses.trial import Trial

from tests.support.simulator.rig import simulated_rig
from windlass.testing.netns import private_network


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "faults",
        nargs="*",
        type=faults.parse,
        metavar="FAULT",
        help="instead of a seed's faults: blackout, or power, cut, drain or replace with :1, :2, :3 or :leader",
    )
    parser.add_argument("--seeds", type=parse_seeds, default=[1], help="such as 7,9 or 1-20; default: 1")
    parser.add_argument("--workload", action="append", choices=workloads.names(), help="repeatable; default: all")
    parser.add_argument("--down-seconds", type=float, default=8, help="least length of a fault; default: 8")
    parser.add_argument("--fresh", action="store_true", help="create a new cluster for each seed")
    parser.add_argument("--wheels", action="store_true", help="install the extensions with `plugins install --cluster`")
    parser.add_argument("--hold", action="store_true", help="keep the machines at the end, until a file is deleted")
    parser.add_argument(
        "--log", type=Path, default=Path("/tmp/machine_loss.log"), help="for the commands and their output"
    )
    return parser.parse_args()


def parse_seeds(text):
    seeds = []
    for part in text.split(","):
        first, _, last = part.partition("-")
        seeds += range(int(first), int(last or first) + 1)
    return seeds


def run_cluster(options, seeds, report):
    """Run seeds on one new cluster, and return the trial."""
    chosen = [workloads.load(name) for name in options.workload or workloads.names()]
    with tempfile.TemporaryDirectory(prefix="loss-") as root, simulated_rig(Path(root)) as rig:
        trial = Trial(rig, chosen, options.down_seconds, report)
        try:
            trial.install(from_wheels=options.wheels)
            for seed in seeds:
                trial.run(seed, options.faults or faults.of_seed(seed))
        except Exception as error:
            traceback.print_exc()
            trial.problems.append(f"the run has stopped: {error}")
            rig.print_state()
        if options.hold:
            rig.hold(report)
        return trial


def summarize(trials, report):
    pauses = defaultdict(list)
    for trial in trials:
        for key, seconds in trial.pauses.items():
            pauses[key] += seconds
    report("\n| workload | fault | count | median pause | longest pause |\n|---|---|---|---|---|")
    for (workload, kind), seconds in sorted(pauses.items()):
        median = sorted(seconds)[len(seconds) // 2]
        report(f"| {workload} | {kind} | {len(seconds)} | {median:.1f} s | {max(seconds):.1f} s |")
    report(f"\n{sum(trial.finished for trial in trials)} seeds ran to their end, on {os.cpu_count()} cores.")


def main():
    options = parse_options()
    terminal = sys.stdout

    def report(line):
        print(line, file=terminal, flush=True)
        print(line)

    groups = [[seed] for seed in options.seeds] if options.fresh else [options.seeds]
    with options.log.open("w", buffering=1) as sys.stdout, private_network():
        trials = [run_cluster(options, seeds, report) for seeds in groups]
        summarize(trials, report)
    sys.stdout = terminal
    return "\n".join(problem for trial in trials for problem in trial.problems) or 0


if __name__ == "__main__":
    sys.exit(main())

"""What each scheduling policy allocates and refuses on the openb traces, beside the published figures.

docs/extend/comparing_policies.md says where to get the traces. One run takes about half a minute.

A cell has the percentage of GPUs allocated at a load of 130%. In parentheses is the most that the policy has refused
beyond `best-fit` at any load up to 90%, in percent of the GPUs. Both are means over the seeds.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

import numpy as np

POLICIES = ("default", "packing", "fragmentation")
BASELINE = "best-fit"
TRACES = ("default", "gpushare60", "multigpu30", "multigpu50", "cpu250", "gpuspec33")
LOADS = np.arange(91)
PUBLISHED_FGD = {
    "default": 95.39,
    "gpushare60": 91.40,
    "gpushare80": 89.30,
    "multigpu30": 96.46,
    "multigpu40": 96.99,
    "multigpu50": 97.18,
    "cpu200": 95.05,
    "cpu250": 93.41,
    "gpuspec20": 94.84,
    "gpuspec33": 94.55,
}
"""Means of ten seeds, from the result files of Weng et al., "Beware of Fragmentation", USENIX ATC 2023."""


def replay(trace: str, policy: str, options: argparse.Namespace) -> dict:
    """Return a policy's metrics on a trace."""
    files = [options.folder / "openb_node_list_gpu_node.csv", options.folder / f"openb_pod_list_{trace}.csv"]
    command = [Path(sys.executable).with_name("windlass"), "replay", *files, "--load", "1.3", "-o", "json"]
    command += ["--policy", policy, "--seeds", options.seeds, "--processes", options.processes]
    finished = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    if finished.returncode:
        sys.exit(finished.returncode)
    return json.loads(finished.stdout)["policies"][policy]


def refused(metrics: dict) -> np.ndarray:
    """Return the mean refused capacity at each of the LOADS."""
    curves = [np.array([(point["x"], point["refusedPercent"]) for point in run["curve"]]) for run in metrics["runs"]]
    return np.mean([np.interp(LOADS, *curve.T) for curve in curves], axis=0)


def allocated(metrics: dict) -> str:
    """Return the mean and standard deviation of the final allocation."""
    return f"{metrics['gpuAllocatedPercent']:.2f} ± {metrics['standardDeviation']['gpuAllocatedPercent']:.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="the folder with the openb CSV files")
    parser.add_argument("--policy", action="append", help=f"repeat it for several; by default {', '.join(POLICIES)}")
    parser.add_argument("--trace", action="append", help="such as cpu200; repeat it for several")
    parser.add_argument("--seeds", default="3")
    parser.add_argument("--processes", default="2")
    options = parser.parse_args()
    policies = options.policy or POLICIES
    titles = [*(f"`{policy}`" for policy in policies), "Published FGD", f"`{BASELINE}`", "It refuses by 90%"]
    print(f"| Trace | {' | '.join(titles)} |\n|---|{'--:|' * len(titles)}", flush=True)
    for trace in options.trace or TRACES:
        baseline = replay(trace, BASELINE, options)
        results = [replay(trace, policy, options) for policy in policies]
        cells = [f"{allocated(result)} ({(refused(result) - refused(baseline)).max():.2f})" for result in results]
        cells.append(f"{PUBLISHED_FGD[trace]:.2f}" if trace in PUBLISHED_FGD else "-")
        cells += [allocated(baseline), f"{refused(baseline)[-1]:.2f}"]
        print(f"| {trace} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()

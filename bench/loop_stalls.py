"""The callbacks that keep a server's event loop busy for over 50 ms of CPU time, with large inputs. It needs root.

The servers are those of `windlass up`, and `tests/support/stalls` records them. Imports, start-up and garbage
collection are only counted.
"""

import argparse
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from feature_costs.clusters import running_cluster
from large_inputs import containers, hollow
from servers import clean_up_on_sigterm

from tests.support import stalls
from tests.support.containers import import_busybox
from tests.support.stalls import summary

MODULES = (hollow, containers)


def measure(module, drive, path):
    print(f"\n## {drive.__name__}: {drive.__doc__}", flush=True)
    known = len(summary.read(path))
    with running_cluster(module.RUNTIME, module.OPTIONS) as cluster:
        cluster.wait_untainted()
        if module.RUNTIME != "hollow":
            import_busybox(cluster)
        drive(cluster)
        print(*summary.lines(summary.read(path)[known:]), sep="\n", flush=True)


def main():
    names = [drive.__name__ for module in MODULES for drive in module.INPUTS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("inputs", nargs="*", choices=names, help="default: all")
    parser.add_argument("--file", type=Path, default="build/stalls.jsonl", help="where to append the records")
    options = parser.parse_args()
    clean_up_on_sigterm()
    path = stalls.record_in_servers(options.file)
    for module in MODULES:
        for drive in module.INPUTS:
            if drive.__name__ in (options.inputs or names):
                measure(module, drive, path)
    print(f"\nFor the stacks, run: python -m tests.support.stalls {path}")


if __name__ == "__main__":
    main()

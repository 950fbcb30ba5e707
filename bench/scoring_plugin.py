"""What one scoring plugin of a third party costs: decisions in SchedulingBasic with and without it, in turns (A B B A).

The plugin is `examples/plugins/cost-aware`, loaded as any installed distribution is, so that its calls have their
deadline.
Target: at most 10% of the throughput.
"""

import argparse
import gc
import statistics
import sys
from dataclasses import replace
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path

from scheduler_perf import rate_of
from scheduling_workloads import chosen, node

from windlass.config import PluginsConfig
from windlass.gc_tuning import DAEMON_THRESHOLDS
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import GROUP, PluginManager

EXAMPLE = Path(__file__).parents[1] / "examples/plugins/cost-aware"
TYPES = {"spot": 1.3, "small": 4.1, "large": 8.2}
LABEL = "node.kubernetes.io/instance-type"


def registrations(*others):
    """Return the built-in scheduler plugins and those of some entry points."""
    config = {"cost-aware": {"cents_per_core_hour": TYPES}} if others else {}
    plugins = PluginManager(PluginsConfig(config=config), probes_imports=False)
    plugins.load([*entry_points(group=GROUP, name="windlass-scheduler"), *others])
    plugins.check()
    return [owned.value for owned in plugins.drivers(hookspecs.register_scheduler_plugins).values()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="SchedulingBasic", help="a workload's name, or part of some")
    parser.add_argument("--pods", type=int, default=10000)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    sys.path.insert(0, str(EXAMPLE))
    without = registrations()
    with_it = registrations(EntryPoint("cost-aware", "windlass_cost_aware.plugin", GROUP))
    assert len(with_it) == len(without) + 1
    gc.set_threshold(*DAEMON_THRESHOLDS)  # as in the manager
    names = tuple(TYPES)
    for each in chosen(options.only, options.pods):
        workload = replace(each, node=lambda index: node(index, labels={LABEL: names[index % len(names)]}))
        rates = {False: [], True: []}
        for turn in range(options.rounds):
            for plugged in (False, True) if turn % 2 == 0 else (True, False):
                rates[plugged].append(rate_of(workload, with_it if plugged else without))
        plain = statistics.median(rates[False])
        plugged = statistics.median(rates[True])
        print(
            f"{workload.name} {workload.shape()}: {plain:,.0f} decisions/s without, {plugged:,.0f} with the plugin: "
            f"{1 - plugged / plain:.1%} slower; target 10%"
        )


if __name__ == "__main__":
    main()

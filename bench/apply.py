"""Compare the CPU time of a large `windlass apply` with that of `kubectl apply`, in the command and in the API server.

Prints a Markdown table of medians, in seconds. A third each of the objects are Deployments without replicas, Services
and ConfigMaps, and a changed apply changes all of them. Both commands use one API server, over SQLite. It has no
manager, so all of its time is for the command. Another checkout has a server of its own.
Ratios are to the first row of each kind of apply. Only new objects are given to kubectl's client-side apply, which
spends most of an update on parsing OpenAPI documents.
Targets: a new apply takes at most 1.5 times kubectl's time, and an unchanged one no more than in the other checkout.
"""

import argparse
import os
import resource
import statistics
import subprocess
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from harness import control_planes
from harness.bundle import NAMESPACE, bundle
from servers import ROUNDS, WINDLASS, Process, api_server, clean_up_on_sigterm

WARM_UP_OBJECTS = 6
numbers = count()


@dataclass
class Side:
    name: str
    command: list
    server: Process
    options: tuple = ()
    measures_updates: bool = True

    def apply(self, text, namespace):
        """Return the CPU seconds of the command and of the server."""
        home = self.server.log.parent
        path = home / f"{namespace}.yaml"
        path.write_text(text)
        environment = os.environ | {"KUBECONFIG": str(home / "admin.kubeconfig"), "KUBECACHEDIR": str(home / "cache")}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        command = [*self.command, "apply", "-n", namespace, "-f", path, *self.options]
        server_before = self.server.cpu_seconds()
        before = children_seconds()
        done = subprocess.run(command, cwd=home, env=environment, capture_output=True, text=True, check=False)
        if done.returncode:
            raise RuntimeError(f"{self.name}: {done.stderr[-2000:]}")
        return children_seconds() - before, self.server.cpu_seconds() - server_before

    def measure(self, size):
        """Return the times of each kind of apply."""
        existing = f"bench-{next(numbers)}"
        new = f"bench-{next(numbers)}"
        Side(self.name, self.command, self.server).apply(NAMESPACE.format(name=existing), "default")
        times = {
            "new": self.apply(bundle(size, version=1), existing),
            "new, with its namespace": self.apply(NAMESPACE.format(name=new) + bundle(size, version=1), new),
        }
        if self.measures_updates:
            times["unchanged"] = self.apply(bundle(size, version=1), existing)
            times["changed"] = self.apply(bundle(size, version=2), existing)
        return times


def children_seconds():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def start_sides(stack, checkout):
    """Start the servers, and return the commands to compare. The first is kubectl."""
    programs = {"Windlass": WINDLASS}
    if checkout:
        programs[checkout.resolve().name] = control_planes.program_of(checkout)
    sides = []
    for name, program in programs.items():
        server, _, _ = stack.enter_context(api_server("sqlite", program))
        sides.append(Side(name, list(program), server))
        sides.append(Side(f"{name} `--prune`", list(program), server, ("--prune", "--applyset=bench")))
    kubectl = [control_planes.find_program("kubectl")]
    client_side = Side("kubectl", kubectl, sides[0].server, measures_updates=False)
    server_side = Side("kubectl `--server-side`", kubectl, sides[0].server, ("--server-side",))
    return [client_side, server_side, *sides]


def compare(sides, size):
    samples = defaultdict(lambda: defaultdict(list))
    for side in sides:
        side.measure(WARM_UP_OBJECTS)  # fills kubectl's discovery cache, and loads the server's modules
    for _ in range(ROUNDS):
        for side in sides:
            for case, seconds in side.measure(size).items():
                samples[case][side.name].append(seconds)
    for case, by_side in samples.items():
        medians = {name: list(map(statistics.median, zip(*runs, strict=True))) for name, runs in by_side.items()}
        reference = sum(next(iter(medians.values())))
        for name, (command, server) in medians.items():
            ratio = (command + server) / reference
            print(f"| {size:,} | {case} | {name} | {command:.2f} | {server:.2f} | {ratio:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", type=Path, help="also measure another checkout of Windlass, which needs a .venv")
    parser.add_argument("sizes", nargs="*", type=int, default=[500, 5000], help="the numbers of objects")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print("| Objects | Apply | Program | Command | Server | Both / kubectl's |\n|--:|---|---|--:|--:|--:|")
    for size in options.sizes:
        with ExitStack() as stack:
            compare(start_sides(stack, options.against), size)


if __name__ == "__main__":
    main()

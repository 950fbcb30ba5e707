"""The rows of `node.py --peers`: the same containers under Windlass, Nomad and Docker Swarm.

A time runs from the request until the containers' processes exist, as /proc shows them. So the clock is the same for
all, no side is slowed down by polling, and none is charged for how late its API reports a container.

- The cluster's start is timed from the first command until the node is ready, with dockerd already running.
- A rolling update replaces ten containers at a time, with no surge, no delay and no minimum healthy time.
- Memory and CPU include every process except the workloads, such as dockerd, containerd, shims and log collectors. With
  Docker, a pod is two containers, and a Swarm task is one. By default, Nomad runs helper processes for every task.
"""

import os
import statistics
import time
from collections import Counter
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path

from harness.orchestrators import PARALLELISM, orchestrator
from harness.usage import cluster_processes, idle_usage

TRIES = 5
MANY = 60
SETTLE_SECONDS = 5
CLEAN_UP_SECONDS = 2
IDLE_SECONDS = 20
LOADED_SECONDS = 10
POLL_SECONDS = 0.01
STEP_SECONDS = 300
ROWS = {
    "idle memory": "Idle memory, MB (PSS)",
    "idle cpu": "Idle CPU, % of a core",
    "start": "Start of the cluster, s",
    "one": "One container until it runs, s",
    "many": f"{MANY} containers until they run, s",
    "memory": "Memory with them, MB (PSS)",
    "cpu": "CPU with them, % of a core",
    "update": f"Rolling update of them, {PARALLELISM} at a time, s",
}
_versions = count()


class Version:
    """A script that its argument to `sleep` tells from all others on the machine."""

    def __init__(self):
        seconds = f"{os.getpid()}{next(_versions):04}"
        self.script = f"trap 'exit 0' TERM; /bin/sleep {seconds} & wait"
        self.command_line = f"/bin/sleep\0{seconds}\0".encode()


def command_lines(ignored):
    """Count the command lines of all processes that are not ignored."""
    found = Counter()
    for name in os.listdir("/proc"):  # noqa: PTH208 - much cheaper
        if name.isdecimal() and name not in ignored:
            with suppress(OSError):
                found[Path(f"/proc/{name}/cmdline").read_bytes()] += 1
    return found


class Measurement:
    """Measures one orchestrator, from inside its network namespace."""

    def __init__(self, cluster, verbose):
        self._cluster = cluster
        self._verbose = verbose
        self._earlier = {path.name for path in Path("/proc").iterdir()}

    def run(self):
        began = time.perf_counter()
        self._cluster.start()
        figures = {"start": time.perf_counter() - began}
        self._cluster.load_image()
        first = Version()
        second = Version()
        figures["idle cpu"], figures["idle memory"] = self._usage(first, 0, IDLE_SECONDS)
        figures["one"] = self._singles()
        figures["many"] = self._time(lambda: self._cluster.deploy("many", MANY, first.script), {first: MANY})
        figures["cpu"], figures["memory"] = self._usage(first, MANY, LOADED_SECONDS)
        update = self._time(lambda: self._cluster.deploy("many", MANY, second.script), {first: 0, second: MANY})
        return figures | {"update": update}

    def _time(self, act, wanted):
        """Return the seconds from the start of `act` until each version has the wanted number of processes."""
        began = time.perf_counter()
        act()
        while True:
            found = command_lines(self._earlier)
            elapsed = time.perf_counter() - began
            if all(found[version.command_line] == number for version, number in wanted.items()):
                return elapsed
            if elapsed > STEP_SECONDS:
                raise RuntimeError(f"the containers did not start or stop within {STEP_SECONDS} s")
            time.sleep(min(max(POLL_SECONDS, elapsed / 50), 0.2))

    def _singles(self):
        """Each container starts while the earlier ones run, so only the first one pays for setting up the network."""
        versions = {f"one{number}": Version() for number in range(1 + TRIES)}
        times = []
        for number, (name, version) in enumerate(versions.items()):
            times.append(self._time(partial(self._cluster.deploy, name, 1, version.script), {version: 1}))
            time.sleep(0.5 + number * 0.37 % 0.5)  # uneven, so that the containers do not fall in step with a poll
        self._time(lambda: list(map(self._cluster.remove, versions)), dict.fromkeys(versions.values(), 0))
        time.sleep(CLEAN_UP_SECONDS)
        return statistics.median(times[1:])

    def _usage(self, version, containers, seconds):
        time.sleep(SETTLE_SECONDS)
        return idle_usage(cluster_processes(version.script, containers), seconds, verbose=self._verbose)


def measure(side, *, verbose):
    """Start one of `SIDES`, and return its figure for each of `ROWS`."""
    with orchestrator(side) as cluster:
        return Measurement(cluster, verbose).run()

"""Start, roll and delete 2,000 real web servers, and compare each rate with that for 200.

The pods run with the `process` runtime on ten simulated nodes, in Deployments of 50 that have a Service each. Each has
a TCP readiness probe. Fifty pods warm the cluster up first. A time runs from the first request until a watch has
delivered the last change. The CPU columns are milliseconds per pod, as user + system time. They need an otherwise idle
machine. "Writes" counts the requests per pod that change Deployments, ReplicaSets, EndpointSlices and Endpoints.

A step lasts longer with more pods, and more pods are probed meanwhile. So the summary also compares the CPU time per
pod without what the idle cluster uses. Two options separate the remaining causes:

- `--runtime hollow` leaves out the containers, the pod network and the Service proxy, and so nearly all of the kernel.
- `--nodes 1 --baseline 50 --pods 200` leaves out what nodes cause by sharing one kernel and its CPUs.

With `--overload`, a cgroup limits the API server to a quarter of a core. The pods start, and then all nodes restart at
once: their agents and containers are killed, as by a power failure. `windlass down` finally stops the full cluster.

The script fails if a node becomes NotReady, if a container or a server restarts unexpectedly, or if `down` leaves a
process or a mount. It needs root, 8 GB of memory and about half an hour on two cores.
"""

import argparse
import asyncio
import os
import signal
import sys
import tempfile
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from harness.cpu_time import COLUMNS, PROGRAMS, SYSTEM, TOTAL, USER, children_of, cpu_limit, cpu_time, pids_of
from harness.fleet import REPLICAS, Fleet, time_progress
from servers import WINDLASS, clean_up_on_sigterm, memory_kib

from tests.support.cluster import Cluster
from tests.support.containers import import_busybox
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import Records
from windlass.client import Client
from windlass.client.kubeconfig import load_kubeconfig
from windlass.plugin.hostfs.mounts import mounts_at_or_below
from windlass.plugin.hostfs.privileges import Ability, can, lacking
from windlass.testing.netns import private_network
from windlass_runtime.process.files import read_json, start_time
from windlass_runtime.process.records import alive

SETTLE_SECONDS = 5
IDLE_SECONDS = 30
API_MILLICORES = 250
DOWN_SECONDS = 1800
MAX_PODS = 250
"""A node's pod range has 253 addresses."""
CONTROLLERS_RESOURCES = ("deployments", "replicasets", "endpointslices", "endpoints")
NEIGHBOUR_LIMIT = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
NEIGHBOURS_PER_POD = 4
"""A pod and its node have an ARP entry for each other, and a rollout doubles the pods."""


def pod_processes(data_dir):
    """Return the start time of each running shim, container and sandbox, by process id."""
    found = {}
    for path in data_dir.root.glob("agent/*/process/*/*/run.json"):
        run = read_json(path) or {}
        for pid, started in (("shim", "shim_start"), ("pid", "start")):
            if alive(run, pid, started):
                found[run[pid]] = run[started]
    return found


def still_running(processes):
    return {pid: started for pid, started in processes.items() if started and start_time(pid) == started}


def with_descendants(pids):
    return [*pids, *(descendant for pid in pids for descendant in with_descendants(children_of(pid)))]


class Step(NamedTuple):
    """`cpu_seconds` are those of the whole machine."""

    pods: int
    seconds: float
    cpu_seconds: float

    @property
    def rate(self):
        return self.pods / self.seconds

    def milliseconds_per_pod(self, idle):
        """Return the CPU time per pod beyond that of an idle cluster with these pods."""
        idle_cores = idle.cpu_seconds / idle.seconds
        return 1000 * (self.cpu_seconds - idle_cores * self.seconds) / self.pods


class Measurement:
    """Each step prints a row of the table, and returns a `Step`."""

    def __init__(self, data_dir, fleet):
        self._data_dir = data_dir
        self._fleet = fleet

    async def _step(self, title, count, action, done):
        await self._settle()
        writes_before = await self._fleet.writes()
        with cpu_time(self._data_dir) as used:
            (half_seconds, seconds), _ = await asyncio.gather(time_progress(done, count), action)
        cells = [title, count, f"{seconds:.0f}", f"{count / seconds:.1f}", f"{half_seconds / seconds:.0%}"]
        writes = await self._fleet.writes() - writes_before
        writes_per_pod = sum(writes[resource] for resource in CONTROLLERS_RESOURCES) / count
        print_row([*cells, f"{writes_per_pod:.2f}", *cpu_cells(used, count, decimals=0)])
        return Step(count, seconds, used[TOTAL, USER] + used[TOTAL, SYSTEM])

    async def _settle(self):
        """Wait until the Events of the last step are written, which happens in the background."""
        before = None
        while True:
            events = (await self._fleet.writes())["events"]
            if events == before:
                return
            before = events
            await asyncio.sleep(SETTLE_SECONDS)

    async def start(self, count):
        return await self._step("Start", count, self._fleet.apply(count, "1"), lambda: self._fleet.ready["1", 0])

    async def roll(self, count):
        def replaced():
            deleted = count - self._fleet.versions["1"]
            return (self._fleet.ready["2", 0] + deleted) // 2

        return await self._step("Roll", count, self._fleet.apply(count, "2"), replaced)

    async def delete(self, count):
        return await self._step("Delete", count, self._fleet.delete(), lambda: count - self._fleet.pods)

    async def restart_nodes(self, count):
        pids = [*with_descendants(pids_of(self._data_dir, "hostagent")), *pod_processes(self._data_dir)]

        async def kill():
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

        # The supervisor starts the agents again.
        return await self._step("Restart all nodes", count, kill(), lambda: self._fleet.ready["1", 1])

    def megabytes(self):
        """Return the PSS of the servers and of all that they have started, which includes the containers."""
        servers = [pid for program in PROGRAMS for pid in pids_of(self._data_dir, program)]
        pids = {*with_descendants(servers), *pod_processes(self._data_dir)}
        total = 0
        for pid in pids:
            with suppress(OSError, StopIteration):  # it has exited
                total += memory_kib(pid, "Pss")
        return total / 1024

    async def idle(self, count):
        await self._settle()
        with cpu_time(self._data_dir) as used:
            await asyncio.sleep(IDLE_SECONDS)
        cells = cpu_cells(used, count * IDLE_SECONDS, decimals=3)
        print_row(["Idle, each second", count, IDLE_SECONDS, "", "", "", *cells])
        return Step(count, IDLE_SECONDS, used[TOTAL, USER] + used[TOTAL, SYSTEM])


def cpu_cells(used, divisor, *, decimals):
    cells = []
    for column in COLUMNS:
        user = 1000 * used[column, USER] / divisor
        system = 1000 * used[column, SYSTEM] / divisor
        cells.append(f"{user:.{decimals}f} + {system:.{decimals}f}")
    return cells


def print_row(cells):
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


async def compare_sizes(measurement, few, many):
    await measurement.start(REPLICAS)
    await measurement.delete(REPLICAS)
    empty_megabytes = measurement.megabytes()
    small = {"Start": await measurement.start(few), "Idle": await measurement.idle(few)}
    small |= {"Roll": await measurement.roll(few), "Delete": await measurement.delete(few)}
    large = {"Start": await measurement.start(many), "Idle": await measurement.idle(many)}
    megabytes = measurement.megabytes()
    large |= {"Roll": await measurement.roll(many), "Delete": await measurement.delete(many)}
    print(f"\nMemory: {megabytes:.0f} MB, of which each pod adds {(megabytes - empty_megabytes) / many:.2f} MB")
    for title in ("Start", "Roll", "Delete"):
        print(f"{title}: {large[title].rate / small[title].rate:.0%} of the rate for {few} pods")
    for steps in (small, large):
        idle = steps["Idle"]
        print(
            f"{idle.pods} pods: the idle cluster uses {idle.cpu_seconds / idle.seconds:.2f} cores; "
            f"beyond that, replacing a pod takes {steps['Roll'].milliseconds_per_pod(idle):.0f} ms of CPU time"
        )


async def measure(data_dir, options):
    """Print the table, and return what failed."""
    client = Client(load_kubeconfig(data_dir.root / "admin.kubeconfig"))
    fleet = Fleet(client)
    measurement = Measurement(data_dir, fleet)
    titles = ["Step", "Pods", "Seconds", "Pods/s", "Half done at", "Writes", *COLUMNS]
    print_row(titles)
    print_row(["---", *["--:"] * (len(titles) - 1)])
    async with asyncio.TaskGroup() as tasks:
        watches = [tasks.create_task(informer.run()) for informer in fleet.informers]
        if options.overload:
            with cpu_limit(pids_of(data_dir, "apiserver"), API_MILLICORES):
                await measurement.start(options.pods)
                await measurement.restart_nodes(options.pods)
        else:
            await compare_sizes(measurement, options.baseline, options.pods)
        for watch in watches:
            watch.cancel()
    await client.close()
    print(f"{fleet.restarts} container restarts, {len(fleet.not_ready)} NotReady nodes")
    failures = [f"node {name} was NotReady" for name in sorted(fleet.not_ready)]
    if fleet.restarts != (options.pods if options.overload else 0):
        failures.append(f"containers restarted {fleet.restarts} times")
    for record in Records(data_dir.run, data_dir.logs).all():
        was_killed = options.overload and record.name.startswith("hostagent")
        if record.restarts > (1 if was_killed else 0):
            failures.append(f"{record.name} restarted {record.restarts} times")
    return failures


def stop(cluster):
    """Run `down`. Raises RuntimeError if it leaves anything."""
    processes = pod_processes(DataDir(cluster.data_dir))
    began = time.monotonic()
    down = ["down", "--purge", "--force", "--grace", "0", "--data-dir", str(cluster.data_dir)]
    cluster.run(*WINDLASS, *down, timeout=DOWN_SECONDS)
    print(f"`windlass down` took {time.monotonic() - began:.0f} s with {len(processes)} processes of pods")
    left = still_running(processes)
    mounts = mounts_at_or_below(str(cluster.data_dir))
    if left or mounts:
        raise RuntimeError(f"`windlass down` left {len(left)} processes and {len(mounts)} mounts")


@contextmanager
def running_cluster(nodes, runtime):
    with private_network(), tempfile.TemporaryDirectory(prefix="thousands-") as temporary:
        directory = Path(temporary)
        environment = {**os.environ, "WINDLASS_LOG_ROOT": str(directory / "log")}
        extra = ["--nodes", str(nodes), "--max-pods", str(MAX_PODS)]
        cluster = Cluster(directory / "data", 6443, environment, runtime=runtime, extra=extra)
        try:
            cluster.up()
            if runtime != "hollow":
                import_busybox(cluster)
            cluster.wait_untainted()
            yield DataDir(cluster.data_dir)
        finally:
            stop(cluster)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--pods", type=int, default=2000)
    parser.add_argument("--baseline", type=int, default=200, help="the number of pods to compare with")
    parser.add_argument("--nodes", type=int, default=10)
    parser.add_argument("--runtime", choices=("process", "hollow"), default="process")
    parser.add_argument("--overload", action="store_true", help="limit the API server, and restart all nodes")
    options = parser.parse_args()
    if any(count <= 0 or count % REPLICAS for count in (options.pods, options.baseline)):
        parser.error(f"--pods and --baseline must be positive multiples of {REPLICAS}")
    if max(options.pods, options.baseline) > MAX_PODS * options.nodes:
        parser.error(f"a node runs at most {MAX_PODS} pods: use more --nodes, or fewer --pods and --baseline")
    if options.overload and options.runtime == "hollow":
        parser.error("--overload kills containers, so it needs --runtime process")
    if not can(Ability.NODE):
        raise SystemExit(f"this benchmark needs {lacking(Ability.NODE)}")
    neighbours = NEIGHBOURS_PER_POD * options.pods
    if options.runtime != "hollow" and NEIGHBOUR_LIMIT.exists() and int(NEIGHBOUR_LIMIT.read_text()) < neighbours:
        raise SystemExit(f"the ARP table is too small: run `sysctl net.ipv4.neigh.default.gc_thresh3={neighbours}`")
    clean_up_on_sigterm()
    with running_cluster(options.nodes, options.runtime) as data_dir:
        failures = asyncio.run(measure(data_dir, options))
    sys.exit("; ".join(failures) or None)


if __name__ == "__main__":
    main()

"""Workload controllers over 1,000 simulated nodes: a Deployment of 5,000, 200 StatefulSets of 5, a Job of 10,000 short
pods.

A real API server (TLS, SQLite, fsync) and a real manager with all controllers; the nodes live in a process of their own
and run pods at once. For each workload: pods per second, CPU time and writes per pod, and the manager's memory.
Then the cluster is idle for a minute, and the script fails if anything but heartbeats is written.
`BENCH_SCALE=0.1` makes it a tenth of everything.
"""

import asyncio
import json
import os
import re
import subprocess
import sys
import time
from collections import Counter
from contextlib import contextmanager
from http.client import HTTPSConnection
from pathlib import Path

from ready import processes
from servers import cpu_seconds, memory_kib, windlass

from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir

SCALE = float(os.environ.get("BENCH_SCALE", "1"))
NODES, DEPLOYED, SETS, SHORT = (max(1, int(count * SCALE)) for count in (1000, 5000, 200, 10_000))
DEADLINE_SECONDS = 1200
REST_SECONDS = 60
QUIET_SECONDS = 5
DRAIN_SECONDS = 300
POLL_SECONDS = 0.5
WRITES = re.compile(
    r'apiserver_request_total\{code="20.",group="[^"]*",resource="(\w*)",[^}]*'
    r'verb="(POST|PUT|PATCH|APPLY|DELETE)"[^}]*\} (\S+)'
)
HEARTBEATS = {"leases", "pluginreports"}
"""A control plane's PluginReport expires unless it is renewed."""


def template(name, **annotations):
    containers = [{"name": "main", "image": "bench:1", "resources": {"requests": {"cpu": "10m"}}}]
    return {"metadata": {"labels": {"app": name}, "annotations": annotations}, "spec": {"containers": containers}}


def workload(kind, name, **spec):
    if kind != "Job":
        spec["selector"] = {"matchLabels": {"app": name}}
    return {"kind": kind, "metadata": {"name": name}, "spec": {"template": template(name), **spec}}


def short_job():
    made = workload("Job", "short", completions=SHORT, parallelism=max(1, SHORT // 10))
    made["spec"]["template"] = template("short", **{"hollow.windlass.dev/run-seconds": "1"})
    made["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    return made


async def fleet(root: Path) -> None:
    """Be the nodes, in a process of their own."""
    from windlass.client import Client, load_kubeconfig
    from windlass.clock import SystemClock
    from windlass.testing.simulation import SimulatedNodes

    client = Client(load_kubeconfig(DataDir(root).kubeconfig("admin")))
    nodes = SimulatedNodes(client, SystemClock(), workers=64)
    async with asyncio.TaskGroup() as group:
        group.create_task(nodes.run())
        await nodes.join(f"node-{number}" for number in range(NODES))
        print("joined", flush=True)


@contextmanager
def process(*command, log: Path):
    """Run a process beside this one; yield it."""
    with log.open("w") as output:
        running = subprocess.Popen([sys.executable, *map(str, command)], stdout=output, stderr=output)
    try:
        yield running
    finally:
        running.terminate()
        running.wait(30)


class Bench:
    """The cluster as the measurements see it."""

    def __init__(self, server, manager: int) -> None:
        self.root = Path(server["ca"]).parent.parent
        self.manager = manager
        # One connection for all questions: a handshake costs the API server as much as three writes.
        self.connection = HTTPSConnection(
            "127.0.0.1", server["port"], context=admin_context(DataDir(self.root)), timeout=60
        )

    def ask(self, method, path, body=None):
        sent = json.dumps(body) if body else None
        self.connection.request(method, path, sent, {"Content-Type": "application/json"})
        answer = self.connection.getresponse()
        return answer.status, answer.read()

    def get(self, path):
        code, body = self.ask("GET", path)
        return json.loads(body) if code == 200 else {}

    def send(self, path, body):
        code, answer = self.ask("POST", path, body)
        if code != 201:
            raise RuntimeError(f"{path}: {answer.decode()}")

    def wait(self, claim) -> float:
        started = time.monotonic()
        while not claim():
            if time.monotonic() - started > DEADLINE_SECONDS:
                raise RuntimeError(f"not within {DEADLINE_SECONDS} s")
            time.sleep(POLL_SECONDS)
        return time.monotonic() - started

    def writes(self) -> Counter:
        """Return how many writes of each resource have been answered well so far."""
        self.connection.close()  # it may have been idle for longer than the server waits; it opens by itself
        text = self.ask("GET", "/metrics")[1].decode()
        found: Counter = Counter()
        for resource, verb, count in WRITES.findall(text):
            found[f"{verb} {resource}"] += int(float(count))
        return found

    def cpu(self) -> tuple[float, float]:
        """Return the processor seconds of the API server and of the manager."""
        servers = [pid for pid in processes(self.root) if b"apiserver" in Path(f"/proc/{pid}/cmdline").read_bytes()]
        return sum(map(cpu_seconds, servers)), cpu_seconds(self.manager)

    def measure(self, name, pods, act, claim) -> None:
        """Do something, wait until it is done, and print what it cost."""
        cpu = self.cpu()
        writes = self.writes()
        act()
        seconds = self.wait(claim)
        server, manager = (after - before for after, before in zip(self.cpu(), cpu, strict=True))
        done = {what: count for what, count in (self.writes() - writes).items() if what.split()[1] not in HEARTBEATS}
        shown = ", ".join(f"{what} {count / pods:.2f}" for what, count in sorted(done.items()) if count / pods >= 0.005)
        print(
            f"{name}: {pods / seconds:,.0f} pods/s; for each pod {server / pods * 1e3:.1f} ms of the API server and "
            f"{manager / pods * 1e3:.1f} ms of the manager, {sum(done.values()) / pods:.2f} writes ({shown}); "
            f"manager {memory_kib(self.manager, 'Rss') / 1024:.0f} MB",
            flush=True,
        )

    def wait_for_events(self) -> None:
        """Wait until the queued Events are written. Their recorders pause between writes, so they lag behind."""
        deadline = time.monotonic() + DRAIN_SECONDS
        while time.monotonic() < deadline:
            before = self.writes()["POST events"]
            time.sleep(QUIET_SECONDS)
            if self.writes()["POST events"] == before:
                return
        sys.exit(f"Events are still being written {DRAIN_SECONDS} s after the workloads settled")

    def rest(self) -> None:
        """Let a minute pass and print what was written. Exit with an error unless that is only heartbeats."""
        before = self.writes()
        cpu = self.cpu()
        time.sleep(REST_SECONDS)
        done = {what: count for what, count in (self.writes() - before).items() if what.split()[1] not in HEARTBEATS}
        server, manager = ((after - b) / REST_SECONDS for after, b in zip(self.cpu(), cpu, strict=True))
        print(
            f"idle: API server {server:.1%} and manager {manager:.1%} of a core; written beside heartbeats: "
            f"{done or 'nothing'}"
        )
        if done:
            sys.exit("the idle cluster wrote more than heartbeats")


def run(server) -> None:
    """Measure one workload after the other in one cluster."""
    root = Path(server["ca"]).parent.parent
    manager = ("-m", "windlass.cli", "manager", "--kubeconfig", root / "manager.kubeconfig", "--port", "0")
    with (
        process(*manager, log=root / "manager.log") as running,
        process(__file__, "--fleet", root, log=root / "fleet.log"),
    ):
        bench = Bench(server, running.pid)
        bench.wait(lambda: "joined" in (root / "fleet.log").read_text())
        apps = "/apis/apps/v1/namespaces/default"
        jobs = "/apis/batch/v1/namespaces/default"

        def status(path, field):
            return (bench.get(path).get("status") or {}).get(field) or 0

        def make_sets():
            for number in range(SETS):
                bench.send(
                    f"{apps}/statefulsets", workload("StatefulSet", f"set{number}", replicas=5, serviceName="set")
                )

        bench.measure(
            f"Deployment of {DEPLOYED}",
            DEPLOYED,
            lambda: bench.send(f"{apps}/deployments", workload("Deployment", "web", replicas=DEPLOYED)),
            lambda: status(f"{apps}/deployments/web", "readyReplicas") == DEPLOYED,
        )
        bench.measure(
            f"{SETS} StatefulSets of 5",
            SETS * 5,
            make_sets,
            lambda: all(
                status(f"{apps}/statefulsets/set{number}", "readyReplicas") == 5 for number in reversed(range(SETS))
            ),
        )
        bench.measure(
            f"Job of {SHORT}",
            SHORT,
            lambda: bench.send(f"{jobs}/jobs", short_job()),
            lambda: status(f"{jobs}/jobs/short", "completionTime"),
        )
        bench.wait_for_events()
        bench.rest()


if __name__ == "__main__":
    if sys.argv[1:2] == ["--fleet"]:
        asyncio.run(fleet(Path(sys.argv[2])))
    else:
        with windlass("sqlite") as found:
            run(found)

"""50 pods on Docker, from apply to Running and then idle, beside a bare loop of API calls to the same daemon.

`BENCH_PODS=200` makes it 200. The target is 95% of the bare loop's rate for the same number of containers. A pod is
two, because its sandbox holds the network; the loop's containers have no addresses. The two take turns, and their order
is reversed each round. Idle CPU time and memory are those of Windlass and the daemon, without the shims.
It needs root, dockerd and busybox-static. The daemon is private. `node.py --peers` compares Windlass with Swarm.
"""

import http.client
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import docker
from ready import processes
from servers import cpu_seconds, free_port, memory_kib

from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.dockerd import PrivateDockerd

REPLICAS = int(os.environ.get("BENCH_PODS", "50"))
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "2"))
DEADLINE_SECONDS = 300
SETTLE_SECONDS = 10
MEASURE_SECONDS = 20
BARE_THREADS = 4
POLL_SECONDS = 0.1
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
PODS = "/api/v1/namespaces/default/pods?labelSelector=app%3Dbench"


def deployment():
    container = {"name": "main", "image": "busybox:local", "command": ["sleep", "3600"]}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "bench"},
        "spec": {
            "replicas": REPLICAS,
            "selector": {"matchLabels": {"app": "bench"}},
            "template": {"metadata": {"labels": {"app": "bench"}}, "spec": spec},
        },
    }


def wait(condition) -> float:
    """Poll until it holds; return seconds."""
    started = time.perf_counter()
    while not condition():
        if time.perf_counter() - started > DEADLINE_SECONDS:
            raise RuntimeError(f"not within {DEADLINE_SECONDS} s")
        time.sleep(POLL_SECONDS)
    return time.perf_counter() - started


@dataclass
class Results:
    """What one contender did, round by round."""

    starts: list[float] = field(default_factory=list)
    removals: list[float] = field(default_factory=list)
    rests: list[tuple[float, float]] = field(default_factory=list)


def resting(pids: list[int]) -> tuple[float, float]:
    """Let things settle; return the processor time of these processes as a share of a core, and their memory in MB."""
    time.sleep(SETTLE_SECONDS)
    before = sum(map(cpu_seconds, pids))
    time.sleep(MEASURE_SECONDS)
    share = (sum(map(cpu_seconds, pids)) - before) / MEASURE_SECONDS
    return share, sum(memory_kib(pid, "Pss") for pid in pids) / 1024


class Windlass:
    """A cluster of one node on the daemon."""

    def __init__(self, root: Path, port: int, daemon: PrivateDockerd) -> None:
        self.root = root
        self.daemon = daemon
        self.connection = http.client.HTTPSConnection(
            "127.0.0.1", port, context=admin_context(DataDir(root)), timeout=30
        )

    def ask(self, method: str, path: str, body=None) -> dict:
        """Send a request; return the answer, {} when there is no such object."""
        data = json.dumps(body) if body else None
        self.connection.request(method, path, data, {"Content-Type": "application/json"})
        answer = self.connection.getresponse()
        content = answer.read()
        if answer.status >= 400 and answer.status != 404:
            raise RuntimeError(f"{method} {path}: {content.decode()}")
        return json.loads(content) if answer.status < 400 else {}

    def ready(self) -> int:
        """Return how many pods are ready."""
        return self.ask("GET", f"{DEPLOYMENTS}/bench").get("status", {}).get("readyReplicas", 0)

    def round(self, results: Results) -> None:
        """Start all, let them rest, remove them."""
        self.connection.close()  # the server does not keep it through the others' turns: the next request opens it anew
        started = time.perf_counter()
        self.ask("POST", DEPLOYMENTS, deployment())
        wait(lambda: self.ready() == REPLICAS)
        results.starts.append(time.perf_counter() - started)
        results.rests.append(resting([*processes(self.root), *daemons(self.daemon)]))
        self.ask("DELETE", f"{DEPLOYMENTS}/bench")
        # The API forgets pods without a grace period at once: what counts is the containers.
        labelled = ["ps", "-aq", "--filter", "label=io.kubernetes.pod.name"]
        results.removals.append(
            wait(lambda: not self.ask("GET", PODS)["items"] and not self.daemon.docker(*labelled).split())
        )


def daemons(daemon: PrivateDockerd) -> list[int]:
    """Return the daemon's own processes: not the shims, nor the agent, whose command names the daemon's socket too."""
    named = {pid: Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[0] for pid in processes(daemon.root)}
    return [pid for pid, program in named.items() if Path(os.fsdecode(program)).name in ("dockerd", "containerd")]


@contextmanager
def windlass(daemon: PrivateDockerd):
    """Start a cluster on a Docker daemon; remove it and all it made."""
    root = Path(tempfile.mkdtemp(prefix="windlass-bench-"))
    port = free_port()
    command = [sys.executable, "-m", "windlass.cli"]
    environment = {**os.environ, "DOCKER_HOST": daemon.endpoint}
    options = ["--port", str(port), "--node-name", "bench", "--runtime", "docker", "--max-pods", "250"]
    try:
        subprocess.run(
            [*command, "up", "--data-dir", root, *options], check=True, env=environment, stdout=subprocess.DEVNULL
        )
        yield Windlass(root, port, daemon)
    finally:
        subprocess.run(
            [*command, "down", "--purge", "--yes", "--grace=0", "--data-dir", root],
            check=True,
            env=environment,
            stdout=subprocess.DEVNULL,
        )
        shutil.rmtree(root, ignore_errors=True)


def round_bare(daemon: PrivateDockerd, results: Results) -> None:
    """Create and start as many containers as the pods have, several at a time, by the API alone; remove them."""
    client = docker.APIClient(base_url=daemon.endpoint, timeout=120)
    made: list[str] = []

    def start(_: int) -> None:
        config = client.create_host_config(network_mode="none")
        made.append(client.create_container("busybox:local", ["sleep", "3600"], host_config=config)["Id"])
        client.start(made[-1])

    with ThreadPoolExecutor(BARE_THREADS) as threads:
        started = time.perf_counter()
        list(threads.map(start, range(2 * REPLICAS)))
        results.starts.append(time.perf_counter() - started)
        started = time.perf_counter()
        list(threads.map(lambda container: client.remove_container(container, force=True), made))
        results.removals.append(time.perf_counter() - started)
    client.close()


def report(name: str, results: Results) -> float:
    """Print a contender's medians; return the one of starting."""
    median = statistics.median(results.starts)
    removal = statistics.median(results.removals)
    spread = ", ".join(f"{start:.1f}" for start in results.starts)
    line = f"{name:<20}{median:6.1f} s to start {REPLICAS} ({spread}), {removal:.1f} s to remove"
    if results.rests:
        share, megabytes = (statistics.median(figures) for figures in zip(*results.rests, strict=True))
        line += (
            f"; at rest {share:.2%} of a core, PSS {megabytes:.0f} MB, {megabytes * 1024 / REPLICAS:.0f} kB for each"
        )
    print(line)
    return median


def main() -> None:
    """Measure all in turns on one daemon."""
    if not can(Ability.NODE) or shutil.which("dockerd") is None:
        sys.exit("a node's privileges and dockerd are needed")
    ours = Results()
    bare = Results()
    with PrivateDockerd.temporary() as daemon:
        daemon.import_busybox()
        with windlass(daemon) as cluster:
            for number in range(ROUNDS):
                turns = [lambda: cluster.round(ours), lambda: round_bare(daemon, bare)]
                for turn in turns if number % 2 == 0 else reversed(turns):
                    turn()
    mine = report("windlass", ours)
    loop = report("bare loop", bare)
    print(f"{loop / mine:.0%} of the bare loop's rate")


if __name__ == "__main__":
    main()

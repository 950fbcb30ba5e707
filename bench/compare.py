"""Compare the API server's CPU time per request with that of other checkouts.

    .venv/bin/python bench/compare.py OTHER_CHECKOUT...

Each checkout needs its own `.venv`. All servers run at once, with TLS and SQLite, on the same core and under the same load,
so a busy machine affects them alike. The result is the geometric mean of the per-round ratios.
Every created object is different.
"""

import asyncio
import itertools
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import load
import uvloop
from servers import free_port

from windlass.cli.local.datadir import DataDir
from windlass_cluster.api import admin_context, fetch

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "40"))
CLIENTS = 32
NAMESPACE = "/api/v1/namespaces/default"
SERIAL = itertools.count()


def create_config_map(_number):
    serial = next(SERIAL)
    body = {"metadata": {"name": f"c{serial}", "labels": {"app": "bench"}}, "data": {"payload": f"{serial:0560}"}}
    return [load.request("POST", f"{NAMESPACE}/configmaps", load.compact(body))]


def create_pod(_number):
    serial = next(SERIAL)
    container = {"name": "main", "image": f"web:{serial}", "env": [{"name": "SERIAL", "value": str(serial)}]}
    body = {"metadata": {"name": f"p{serial}", "labels": {"app": "bench"}}, "spec": {"containers": [container]}}
    return [load.request("POST", f"{NAMESPACE}/pods", load.compact(body))]


def get(_number):
    return [load.request("GET", NAMESPACE)]


WORKLOADS = {"GET": (get, 1000), "create ConfigMap": (create_config_map, 300), "create Pod": (create_pod, 150)}


class Server:
    """A running API server."""

    def __init__(self, pid, port, tls):
        self.pid, self.port, self.tls = pid, port, tls

    def cpu_seconds(self):
        """Return the CPU time of all threads of the worker process."""
        (worker,) = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{worker}/task").glob("*/schedstat")) / 1e9

    async def measure(self, make, count):
        """Return the CPU time per request in microseconds, without the TLS handshakes."""
        start = []

        def requests(number):
            if number == 1:
                start.append(self.cpu_seconds())
            return make(number)

        result = await load.run("127.0.0.1", self.port, self.tls, requests, count, CLIENTS)
        if result["failures"]:
            raise RuntimeError(f"{result['failures']} of {count} requests failed")
        return (self.cpu_seconds() - start[0]) / count * 1e6


@contextmanager
def serve(checkout, data_dir):
    """Run a checkout's API server on a database of its own, with the certificates of `data_dir`."""
    port = free_port()
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as root:
        (Path(root) / "pki").symlink_to(data_dir.root / "pki")
        options = ["--data-dir", root, "--bind", f"127.0.0.1:{port}", "--log-level", "error"]
        process = subprocess.Popen(
            [checkout / ".venv/bin/python", "-m", "windlass.cli", "apiserver", *options],
            cwd=root,
            env={**os.environ, "PYTHONPATH": str(checkout / "core"), "PYTHONHASHSEED": "0"},
        )
        try:
            os.sched_setaffinity(process.pid, {max(os.sched_getaffinity(0))})
            tls, deadline = admin_context(data_dir), time.monotonic() + 90
            while fetch(f"https://127.0.0.1:{port}", "/readyz", tls)[0] != 200:
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"the API server of {checkout} did not start")
                time.sleep(0.2)
            yield Server(process.pid, port, tls)
        finally:
            process.terminate()
            process.wait(20)


async def measure_rounds(servers, workload):
    """Return each server's series of CPU times. The first round only warms up."""
    series = {server: [] for server in servers}
    for number in range(ROUNDS + 1):
        first = number % len(servers)  # the server that is loaded first measures up to 4% slower
        order = servers[first:] + servers[:first]
        times = await asyncio.gather(*(server.measure(*workload) for server in order))
        for server, microseconds in zip(order, times, strict=True):
            series[server].append(microseconds)
    return [times[1:] for times in series.values()]


def main(others):
    from windlass_cluster.cluster import Cluster, issue_identities

    checkouts = [Path(__file__).parent.parent.resolve(), *(Path(other).resolve() for other in others)]
    with ExitStack() as stack:
        data_dir = DataDir(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="windlass-bench-"))))
        data_dir.prepare()
        issue_identities(data_dir, Cluster("sqlite", "hollow", 6443, "bench", "127.0.0.1", "10.244.0.0/24"))
        servers = [stack.enter_context(serve(checkout, data_dir)) for checkout in checkouts]
        for name, workload in WORKLOADS.items():
            ours, *theirs = uvloop.run(measure_rounds(servers, workload))
            for checkout, other in zip(checkouts[1:], theirs, strict=True):
                ratios = [a / b for a, b in zip(ours, other, strict=True)]
                ratio, (low, _, high) = statistics.geometric_mean(ratios), statistics.quantiles(ratios)
                print(
                    f"{name:<17}{statistics.median(ours):6.0f} µs, {checkout.name} {statistics.median(other):.0f} µs: "
                    f"ratio {ratio:.3f} (quartiles {low:.2f} to {high:.2f})"
                )


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(sys.argv[1:])

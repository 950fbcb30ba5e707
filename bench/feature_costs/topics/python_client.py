"""`windlass.client` beside other Python clients. The cost is the CPU time of the client alone."""

import os
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from harness import objects

from feature_costs.row import GROWTH, Row
from windlass.testing.cluster import ClusterOptions, InProcessCluster

PROGRAM = Path(__file__).parents[1] / "python_clients.py"
PEERS = ("kubernetes", "lightkube", "lightkube, async")
PODS = 50
FEATURES = {
    "start": ("import, connect and get", 1, "requests"),
    "get": ("get a pod", PODS, "requests"),
    "patch": ("patch a pod", PODS, "requests"),
    "list": ("list", PODS, "pods"),
    "watch": ("watch", PODS, "events"),
}


def _cpu_ms(kubeconfig, client, action, size):
    command = [sys.executable, PROGRAM, kubeconfig, client, action, str(size)]
    # The setup does not compile the peers. Their first run does, into this directory.
    environment = os.environ | {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": f"{kubeconfig.parent}/bytecode"}
    return float(subprocess.run(command, stdout=subprocess.PIPE, env=environment, check=True).stdout)


@contextmanager
def _sides(kubeconfig, peer, action, size):
    yield [partial(_cpu_ms, kubeconfig, client, action, size) for client in ("windlass", peer)]


def rows():
    options = ClusterOptions(nodes=0, scheduler=False)
    with (
        tempfile.TemporaryDirectory(prefix="windlass-bench-") as directory,
        InProcessCluster(Path(directory), options) as cluster,
    ):
        for size in (PODS, PODS * GROWTH):
            cluster.apply(*(objects.pod(f"pod-{size}-{n}", n, f"of-{size}") for n in range(size)))
        cluster.apply(objects.pod("web", 0))
        for action, (title, size, items) in FEATURES.items():
            for peer in PEERS:
                sides = partial(_sides, cluster.kubeconfig, peer, action)
                yield Row(f"Python client: {title}", size, items, "ms CPU", peer, sides)

"""The in-process cluster of `windlass.testing`: until ready, 1,000 pods on hollow nodes until Running, and clients'
tests.

The first start in a process also imports Windlass; those after it are what each further test pays.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from xml.etree import ElementTree as ET

from servers import ROUNDS

PODS = 1000
NODES = 4
STARTS = 10
CLIENT_TESTS = sorted(Path(__file__).with_name("client_tests").glob("test_*.py"))


def started(root, **options):
    """Start a cluster, its files below `root`; return it and the seconds until it was ready, imports included."""
    begun = time.perf_counter()
    from windlass.testing.cluster import ClusterOptions, InProcessCluster

    cluster = InProcessCluster(Path(tempfile.mkdtemp(dir=root)), ClusterOptions(**options)).start()
    return cluster, time.perf_counter() - begun


def deployment():
    labels = {"app": "bench"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "bench:1"}]}}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "bench"},
        "spec": {"replicas": PODS, "selector": {"matchLabels": labels}, "template": template},
    }


def until_running(root: str, timer=time.perf_counter) -> float:
    """Return the seconds from applying the Deployment, in a new cluster, until it says that all its pods are ready."""
    cluster, _ = started(root, nodes=NODES, cpu="1000")
    begun = timer()
    cluster.apply(deployment())
    cluster.wait_for("deployments", "bench", lambda it: it["status"].get("readyReplicas") == PODS, seconds=120)
    seconds = timer() - begun
    cluster.stop()
    return seconds


def as_only_test(root: str, path: Path) -> float:
    """Return the seconds of a file's one test in a pytest of its own: its cluster's start and end,
    but not collection.
    """
    report = Path(root) / "report.xml"
    options = ["-c", os.devnull, "-p", "no:cacheprovider", f"--junitxml={report}"]
    subprocess.run([sys.executable, "-m", "pytest", *options, path], check=True, capture_output=True)
    (case,) = ET.parse(report).iter("testcase")
    return float(case.attrib["time"])


def spread(times: list[float]) -> str:
    return f"{statistics.median(times):.2f} s ({min(times):.2f} to {max(times):.2f})"


def main(root: str) -> None:
    times = []
    for _ in range(STARTS + 1):
        cluster, seconds = started(root)
        cluster.stop()
        times.append(seconds)
    print(f"first start, imports included: {times[0] * 1000:.0f} ms")
    print(f"ready: {statistics.median(times[1:]) * 1000:.0f} ms (at most {max(times[1:]) * 1000:.0f})")
    times = [until_running(root) for _ in range(ROUNDS)]
    print(f"{PODS} pods from apply to Running on {NODES} nodes: {spread(times)}")
    for path in CLIENT_TESTS:
        print(f"{path.stem}: {spread([as_only_test(root, path) for _ in range(ROUNDS)])}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as directory:
        main(directory)

"""The CPU time that one more idle pod costs, without probes and with an HTTP probe every 10 seconds.

It is the difference between a cluster with 101 pods and the same cluster with one, on the `process` runtime. All of
Windlass's processes count, and the containers do not. The target is 0.1 ms per second for a pod without probes.
Needs root, and takes under four minutes.
"""

import argparse
import os
import statistics
import sys
import time
from collections import Counter
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from harness.control_planes import program_of
from harness.orchestrators import orchestrator
from harness.peers import Version
from harness.usage import cluster_processes, read_each
from servers import clean_up_on_sigterm

from tests.reference.node import images

TARGET_MS = 0.1
PODS = 100
QUIET_SECONDS = 3
BASELINE_PARTS = 3
BASELINE_PART_SECONDS = 10
SECONDS = 60
"""A multiple of the intervals of the periodic work, so that each measurement has the same share of it."""
SERVE = "mkdir -p /tmp/www; echo ok >/tmp/www/index.html; httpd -p 8080 -h /tmp/www"
PROBED = {"readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 10}}


def cpu_seconds(pid):
    """Return the CPU time of a process and of its children that have exited."""
    own = time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid(3); /proc rounds to 10 ms
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return own + sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")


def wait_for_events(cluster):
    """Wait until the Events of a rollout have been written. A busy cluster delays them by half a minute."""
    counts = [-1]
    while len(counts) < 2 or counts[-1] != counts[-2]:
        time.sleep(QUIET_SECONDS)
        counts.append(cluster.request("GET", "/api/v1/events?limit=1")["metadata"].get("remainingItemCount", 0))


def cpu_ms_per_second(script, pods, seconds=SECONDS):
    """Wait, and return what each program has used meanwhile."""
    processes = cluster_processes(script, pods)
    before = read_each(cpu_seconds, processes)
    time.sleep(seconds)
    used = Counter()
    for pid, after in read_each(cpu_seconds, before).items():
        used[processes[pid].name] += 1000 * (after - before[pid]) / seconds
    return used


def baseline_ms_per_second(script):
    """Return each program's median with one pod. Rare work, such as releasing memory, would make pods look cheaper."""
    parts = [cpu_ms_per_second(script, 1, BASELINE_PART_SECONDS) for _ in range(BASELINE_PARTS)]
    return Counter({name: statistics.median(part[name] for part in parts) for name in parts[0]})


def deploy(cluster, name, replicas, script, fields):
    container = {"name": "main", "image": images.BUSYBOX, "command": ["/bin/sh", "-c", script], **fields}
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": name}},
        "strategy": {"type": "Recreate"},
        "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
    }
    cluster.apply("default", {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
    cluster.wait_rolled_out("default", name)


def report(title, used, baseline):
    """Print the cost of a pod, and each program's part of it. Return that cost."""
    cost = (used.total() - baseline.total()) / PODS
    print(f"{title}: {cost:.3f} ms of CPU time per second, and {used.total():.1f} for the whole cluster")
    for name, milliseconds in used.most_common():
        print(f"  {name:<60}{(milliseconds - baseline[name]) / PODS:7.3f}")
    return cost


def run_program(cluster, program, *arguments, check=True):
    return cluster.run(*map(str, program), *arguments, check=check)


def measure(checkout):
    """Print the figures, and return the cost of a pod without probes."""
    script = f"{SERVE}; {Version().script}"
    with orchestrator("process") as side:
        cluster = side.cluster
        if checkout:
            cluster.windlass = partial(run_program, cluster, program_of(checkout))
        side.start()
        side.load_image()
        deploy(cluster, "one", 1, script, PROBED)
        deploy(cluster, "many", PODS, script, {})
        wait_for_events(cluster)
        plain = cpu_ms_per_second(script, 1 + PODS)
        deploy(cluster, "many", PODS, script, PROBED)
        wait_for_events(cluster)
        probed = cpu_ms_per_second(script, 1 + PODS)
        side.remove("many")
        cluster.wait(lambda: len(cluster.get("pods")["items"]) == 1, 180)
        wait_for_events(cluster)
        baseline = baseline_ms_per_second(script)  # last, because a new cluster still has work to do
    print(f"the cluster with one pod: {baseline.total():.1f} ms of CPU time per second")
    cost = report("a pod without probes", plain, baseline)
    report("a pod with a probe", probed, baseline)
    return cost


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkout", nargs="?", type=Path, help="measure another checkout, which needs a .venv")
    checkout = parser.parse_args().checkout
    clean_up_on_sigterm()
    if measure(checkout) > TARGET_MS:
        sys.exit(f"a pod without probes is over the target of {TARGET_MS} ms")


if __name__ == "__main__":
    main()

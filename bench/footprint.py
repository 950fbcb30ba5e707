"""The memory of a one-node cluster with the `process` runtime: idle, with 60 pods, and five minutes after them.

The figures are the PSS of all of Windlass's processes, and `BOUNDS` has their limits. With `--limited MINUTES`, the
cluster instead serves the guestbook in a small cgroup, and fails if a request fails or a process is restarted.
Needs root.
"""

import argparse
import os
import sys
import time
import urllib.request
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from harness.orchestrators import orchestrator
from harness.peers import Version
from harness.usage import cluster_processes, idle_usage
from servers import clean_up_on_sigterm

from tests.support.containers import import_busybox
from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import Records
from windlass_runtime.linux import cgroups

BOUNDS = {"process": (260, 315), "single": (150, 190)}
"""For each of `orchestrators.SIDES`, the most MB when idle, and with or after the pods.

They are targets, and Python 3.14 misses them; docs/reference/benchmarks.md has the figures.
"""
LIMIT_MB = {"process": 400, "single": 256}
CONTAINERS_MB = 20
"""The part of the limit that is left for the guestbook's containers, which have cgroups of their own."""
PODS = 60
SETTLE_SECONDS = 10
IDLE_SECONDS = 30
AFTER_SECONDS = 300
REQUEST_PAUSE_SECONDS = 2
ROLLOUT_SECONDS = 300


def report(title, script, pods, seconds):
    cpu, megabytes = idle_usage(cluster_processes(script, pods), seconds, verbose=True)
    print(f"{title}: {megabytes:.0f} MB, {cpu:.2f}% of a core", flush=True)
    return megabytes


def measure(name):
    """Print the figures, and return the bounds that were exceeded."""
    script = Version().script
    with orchestrator(name) as side:
        side.start()
        time.sleep(SETTLE_SECONDS)
        idle = report("idle", script, 0, IDLE_SECONDS)
        side.load_image()
        side.deploy("many", PODS, script)
        side.cluster.wait_rolled_out("default", "many")
        busy = report(f"with {PODS} pods", script, PODS, SETTLE_SECONDS)
        side.remove("many")
        side.cluster.wait(lambda: not side.cluster.get("pods", "-n", "default")["items"])
        after = report("five minutes after them", script, 0, AFTER_SECONDS)
    idle_bound, busy_bound = BOUNDS[name]
    results = {"idle": (idle, idle_bound), "with the pods": (busy, busy_bound), "after the pods": (after, busy_bound)}
    return [f"{state}: over the bound of {bound} MB" for state, (used, bound) in results.items() if used > bound]


@contextmanager
def memory_cgroup(megabytes):
    """Yield a new cgroup without swap. In version 1 it is inside this process's, so that outer limits still apply."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = next((path for _, controllers, path in lines if controllers == "memory"), "/")
    group = cgroups.folder(f"{own}/windlass-bench-{os.getpid()}".lstrip("/"), "memory")
    wanted = {"memory_limit_bytes": megabytes << 20}
    group.mkdir()
    try:
        for name, value in (
            cgroups.limits_v2(wanted) if cgroups.is_unified() else cgroups.limits_v1(wanted)["memory"]
        ).items():
            if name not in cgroups.OPTIONAL or (group / name).exists():
                (group / name).write_text(value)
        yield group
    finally:
        wait_until(lambda: not (group / "cgroup.procs").read_text())  # the supervisor exits after `down`
        group.rmdir()


def serve_guestbook(cluster, minutes):
    """Write and read entries, and replace the frontend's pods every few minutes. Return the results of the requests."""
    import_busybox(cluster)
    cluster.windlass("apply", "-f", str(ROOT / "examples/guestbook"), "--wait", "--data-dir", str(cluster.data_dir))
    address = cluster.get("service", "guestbook", "-n", "default")["spec"]["clusterIP"]
    url = f"http://{address}/cgi-bin/guestbook"
    http = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    cluster.fetch(url)
    results = []
    end = time.monotonic() + 60 * minutes
    while time.monotonic() < end:
        for _ in range(ROLLOUT_SECONDS // REQUEST_PAUSE_SECONDS):
            try:
                with http.open(url, b"a visitor" if len(results) % 2 else None, timeout=30) as response:
                    results.append(response.status == 200)
            except OSError:
                results.append(False)
            time.sleep(REQUEST_PAUSE_SECONDS)
        for words in ("rollout restart", "rollout status", "logs", "why"):
            cluster.windlass(*words.split(), "deployment/guestbook-frontend", "--data-dir", str(cluster.data_dir))
    return results


def run_limited(name, minutes):
    """Print the figures, and return what failed."""
    with memory_cgroup(LIMIT_MB[name] - CONTAINERS_MB) as group, orchestrator(name) as side:
        cluster = side.cluster
        data_dir = DataDir(side.cluster.data_dir)
        up = [sys.executable, "-m", "windlass.cli", "up", "--runtime", "process", "--data-dir", str(data_dir.root)]
        cluster.run("sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs"), *up, *cluster.extra)
        results = serve_guestbook(cluster, minutes)
        restarted = [record.name for record in Records(data_dir.run, data_dir.logs).all() if record.restarts]
        peak = int((group / ("memory.peak" if cgroups.is_unified() else "memory.max_usage_in_bytes")).read_text())
        events = (group / ("memory.events" if cgroups.is_unified() else "memory.oom_control")).read_text().split()
        kills = int(events[events.index("oom_kill") + 1])
    failed = results.count(False)
    print(f"peak {peak >> 20} MB with the page cache; {kills} OOM kills; {failed} of {len(results)} requests failed")
    return [f"{process} was restarted" for process in restarted] + (["the cluster failed"] if kills or failed else [])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--limited", type=int, metavar="MINUTES")
    parser.add_argument("--single-process", action="store_true", help="start the cluster with this option")
    options = parser.parse_args()
    name = "single" if options.single_process else "process"
    clean_up_on_sigterm()
    sys.exit("; ".join(run_limited(name, options.limited) if options.limited else measure(name)) or None)


if __name__ == "__main__":
    main()

"""Check that nothing grows with time: two hours of churn on a real cluster, then what the idle cluster costs.

Prints a Markdown table, and exits with 1 if something grew in the second half. It needs root and busybox-static.

The cluster has one node, SQLite and the process runtime. Every 30 seconds the script rolls out a Deployment, runs a Job
in a new namespace, creates and deletes a Service and a CRD, runs exec, follows a log and drops ten watches. Events
expire after an hour, so memory grows until then. The soak fails if in the second hour a process restarts, a size grows
by more than 3%, or a count grows at all: descriptors, threads, metric series, other objects, mounts or links.

Memory is anonymous memory plus swap, as the median of ten minutes. Right after the soak, while its Events expire, the
cluster writes over twice as much as when it is idle.
"""

import argparse
import asyncio
import json
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import aiohttp
from harness.churn import Churn
from harness.client import ControlPlane
from servers import HOST, WINDLASS, clean_up_on_sigterm, cpu_seconds, written_bytes

from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir
from windlass.testing.netns import private_network
from windlass_cluster.images.busybox import ensure_busybox

NODE = "soak"
PORT = 6443
METRICS = {
    "apiserver": f"https://{HOST}:{PORT}/metrics",
    "manager": f"http://{HOST}:10257/metrics",
    "hostagent": f"https://{HOST}:{PORT}/api/v1/nodes/{NODE}/proxy/metrics",
}
OUTCOME = re.compile(r'(code|result|reason)="[^"]*"')
"""Labels with a closed set of values. The first conflict of a run may occur at any time, and adds a series."""
STEP_SECONDS = 120
SETTLE_SECONDS = 3
LIMITS = {"MB": 0.03, "Events": 0.03}
"""Allowed growth by the last word of a row. Events expire in batches. Other rows are counts, which must not grow."""
WINDOW = 1 / 12
"""The part of the run whose samples are compared, at each end of the second half."""
DAY_SECONDS = 86400
FAILURES = (aiohttp.ClientError, OSError, RuntimeError, LookupError)


@contextmanager
def cluster():
    """Run a cluster with the default settings in a network namespace of its own. Yield its data directory."""
    data_dir = DataDir(Path(tempfile.mkdtemp(prefix="windlass-soak-", dir="/var/tmp")) / "data")
    where = ["--data-dir", data_dir.root]
    with private_network():
        try:
            up = [*WINDLASS, "up", *where, "--runtime", "process", "--node-name", NODE]
            subprocess.run(up, check=True, stdout=sys.stderr)
            ensure_busybox(f"https://{HOST}:{PORT}", admin_context(data_dir), [NODE])
            yield data_dir
        finally:
            subprocess.run([*WINDLASS, "down", "--purge", "--yes", "--grace=0", *where], check=True, stdout=sys.stderr)
            shutil.rmtree(data_dir.root.parent, ignore_errors=True)


def fields_of(pid, file):
    """Return the `name: value` lines of a file in /proc, with the first word of each value."""
    pairs = (line.split(":", 1) for line in Path(f"/proc/{pid}/{file}").read_text().splitlines())
    return {name: value.split()[0] for name, value in pairs if value.strip()}


def children(pid):
    return [int(child) for path in Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text().split()]


def daemons(data_dir):
    """Return the process ids of the cluster's daemons by name."""
    found = {}
    for path in sorted(data_dir.run.glob("*.json")):
        if pid := json.loads(path.read_text()).get("pid"):
            found[path.stem.removesuffix(f"-{NODE}")] = pid
    found["supervisor"] = int(fields_of(found["manager"], "status")["PPid"])
    found["apiserver arbiter"], found["apiserver"] = found["apiserver"], children(found["apiserver"])[0]
    for pid in children(found["hostagent"]):
        if b"launcher" in Path(f"/proc/{pid}/cmdline").read_bytes():
            found.setdefault("launcher", pid)
    return found


async def measure(churn, data_dir, seen):
    """Return the current value of every row, and the series that are not in `seen` yet."""
    rows = {}
    series = {}
    for name, pid in daemons(data_dir).items():
        status = fields_of(pid, "status")
        # Not RSS or PSS, which change when the kernel drops or shares pages of libraries.
        rows[f"{name}: memory, MB"] = (int(status["RssAnon"]) + int(status["VmSwap"])) / 1024
        rows[f"{name}: descriptors"] = len(list(Path(f"/proc/{pid}/fd").iterdir()))
        rows[f"{name}: threads"] = int(status["Threads"])
        if name in METRICS:
            lines = (await churn.call("GET", METRICS[name])).splitlines()
            series[name] = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
            rows[f"{name}: metric series"] = len({OUTCOME.sub("", labels) for labels in series[name]})
    stored = {key: value for key, value in series["apiserver"].items() if key.startswith("apiserver_storage_objects")}
    rows["store: Events"] = float(stored.pop('apiserver_storage_objects{resource="events"}'))
    rows["store: other objects"] = sum(map(float, stored.values()))
    rows["store: files, MB"] = sum(path.stat().st_size for path in data_dir.root.glob("state.db*")) / 2**20
    rows["node: mounts"] = Path("/proc/self/mounts").read_text().count(str(data_dir.root))
    rows["node: links"] = len(Path("/proc/thread-self/net/dev").read_text().splitlines()[2:])
    new = sorted({f"{name} {labels}" for name in series for labels in series[name]} - seen)
    seen.update(new)
    return {"rows": rows, "pids": daemons(data_dir), "new_series": new}


def usage(data_dir):
    """Return the CPU seconds of all daemons, and the bytes that they have written to storage."""
    pids = daemons(data_dir).values()
    return sum(map(cpu_seconds, pids)), sum(map(written_bytes, pids))


def usage_since(data_dir, before, started):
    """Return the cores that the daemons have used and the bytes per second that they have written, since a `usage`."""
    seconds = time.monotonic() - started
    cpu, written = ((after - then) / seconds for after, then in zip(usage(data_dir), before, strict=True))
    return {"cores": cpu, "bytes_per_second": written}


async def attempt(work, failures):
    """Return the result of the work.

    A failure or a timeout is recorded, so that one slow step cannot end a long run.
    """
    try:
        return await asyncio.wait_for(work, STEP_SECONDS)
    except FAILURES as error:
        failures.append(f"{work.__name__}: {error!r}"[:300])
        return None


async def soak(data_dir, options, record):
    async with ControlPlane("Windlass", PORT, admin_context(data_dir), "", []).session() as session:
        churn = Churn(session)
        serial = 0
        seen = set()
        await churn.prepare()
        before = usage(data_dir)
        started = time.monotonic()
        while time.monotonic() - started < options.minutes * 60:
            serial += 1
            failures = []
            for step in churn.steps():
                await attempt(step(serial), failures)
            # Sample just before the next round, when the cluster has had the most time to clean up.
            await asyncio.sleep(max(SETTLE_SECONDS, started + serial * options.round_seconds - time.monotonic()))
            sample = await attempt(measure(churn, data_dir, seen), failures) or {}
            record(seconds=round(time.monotonic() - started), failures=failures, **sample)
        record(churn=usage_since(data_dir, before, started))
    await asyncio.sleep(SETTLE_SECONDS)
    before = usage(data_dir)
    started = time.monotonic()
    await asyncio.sleep(options.idle_seconds)
    record(idle=usage_since(data_dir, before, started))


def report(path):
    """Print the table of a file of samples. Return whether nothing grew."""
    records = [json.loads(line) for line in path.read_text().splitlines()]
    samples = [record for record in records if record.get("rows")]
    if not samples:
        raise SystemExit(f"{path} has no samples")
    end = samples[-1]["seconds"]
    count = max(1, round(len(samples) * WINDOW))
    second_half = [sample for sample in samples if sample["seconds"] >= end / 2]
    windows = (samples[:1], second_half[:count], second_half[-count:])
    grown = []
    print("| | First round | Halfway | End | Second half |\n|---|--:|--:|--:|--:|")
    for row in samples[-1]["rows"]:
        limit = LIMITS.get(row.split()[-1], 0)
        # Pooled connections come and go. A leak raises the lowest count.
        summary = statistics.median if limit else min
        first, half, last = (summary([sample["rows"].get(row, 0) for sample in window]) for window in windows)
        change = f"{last / half - 1:+.1%}" if limit and half else f"{last - half:+g}"
        print(f"| {row} | {round(first, 1):g} | {round(half, 1):g} | {round(last, 1):g} | {change} |")
        if last > half * (1 + limit):
            grown.append(row)
    failures = [failure for record in records for failure in record.get("failures", ())]
    restarted = [name for name, pid in samples[0]["pids"].items() if samples[-1]["pids"].get(name) != pid]
    print(f"\n{len(samples)} rounds in {end / 60:.0f} minutes. Failed steps: {len(failures)}.", *failures, sep="\n")
    for phase, title in (("churn", "During the churn"), ("idle", "Idle with two probed pods")):
        for used in (record[phase] for record in records if phase in record):
            written = used["bytes_per_second"] * DAY_SECONDS / 1e6
            print(f"{title}: {used['cores']:.1%} of a core, {written:,.0f} MB written per day.")
    problems = [f"{row} grew" for row in grown] + [f"{name} was restarted" for name in restarted]
    print(f"FAIL: {'; '.join(problems)}" if problems else "OK: nothing grew in the second half")
    return not problems


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=120, help="duration of the churn")
    parser.add_argument("--round-seconds", type=float, default=30, help="time from one round to the next")
    parser.add_argument("--idle-seconds", type=float, default=60, help="duration of the idle phase")
    parser.add_argument("--samples", type=Path, default=Path("soak.jsonl"), help="file for the samples")
    parser.add_argument("--report", action="store_true", help="only print the table of an earlier or running soak")
    options = parser.parse_args()
    if not options.report:
        clean_up_on_sigterm()
        with options.samples.open("w") as file, cluster() as data_dir:
            asyncio.run(soak(data_dir, options, lambda **record: print(json.dumps(record), file=file, flush=True)))
    return 0 if report(options.samples) else 1


if __name__ == "__main__":
    sys.exit(main())

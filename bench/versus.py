"""Compare Windlass with a Kubernetes control plane: the same requests, in turns, in one run.

Prints a Markdown table of medians. A ratio above 1 means that Windlass is ahead. Kubernetes' programs and etcd are
looked up in $KUBE_BIN, where `.ci/setup reference` installs them, and on the PATH.

- The load generator shares the cores with the servers.
- Windlass runs one API server process on SQLite, and a manager. Kubernetes runs etcd, kube-apiserver,
  kube-controller-manager and kube-scheduler, without client-side rate limits. Both use TLS, and sync every write to
  disk.
- There are 1,000 Nodes that run nothing, 1,000 objects in each row, and 32 clients. Each figure is the median of three
  rounds.
- Clients use JSON unless the row names protobuf. Windlass responds to a protobuf request in JSON.
- The bytes written while idle are those of all processes, etcd among them, before there are Nodes. Only Windlass elects
  a leader. The row needs a temporary directory on a disk, not on tmpfs.
- The start is timed from the first process until `/readyz` returns 200, with an empty store and existing certificates.
  It includes etcd, but no ZooKeeper server, controllers or scheduler.
- A Python built without `--enable-optimizations`, as pyenv does by default, is noticeably slower.
"""

import argparse
import asyncio
import statistics
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path

import uvloop
from harness import control_planes, objects
from harness.rows import ROWS, create, stall
from servers import ROUNDS, clean_up_on_sigterm

NAMES = [row.__name__ for row in ROWS]
WARM_UP_SECONDS = 15
IDLE_SECONDS = 60
DAY_SECONDS = 86400


def print_row(title, values, *, less_is_better=False, note=""):
    """Print one row and return its ratio, which is 1 without a second value."""
    ratio = values[-1] / values[0] if less_is_better else values[0] / values[-1]
    cells = [f"{value:,.{0 if value >= 20 else 1}f}" for value in values] + [f"{ratio:.2f}"] * (len(values) - 1)
    print(f"| {title} | {' | '.join(cells)} |{note}", flush=True)
    return ratio


async def prepare(plane, size):
    await plane.send(
        [plane.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", objects.WIDGETS)], 1
    )
    nodes = [objects.node(number) for number in range(size)]
    await plane.send([plane.request("POST", "/api/v1/nodes", node) for node in nodes])
    untaint = {"body": {"spec": {"taints": None}}, "content_type": "application/merge-patch+json"}
    await plane.send([plane.request("PATCH", f"/api/v1/nodes/{node['metadata']['name']}", **untaint) for node in nodes])
    for number in range(ROUNDS):
        await plane.create_namespace(f"round-{number}")
    await plane.settle()


async def measure(planes, row, size):
    """Return each control plane's median. The order changes every round, so that a drift in speed favors neither."""
    values = {plane.name: [] for plane in planes}
    for number in range(ROUNDS):
        for plane in reversed(planes) if number % 2 else planes:
            values[plane.name].append(await row(plane, f"round-{number}", size))
            await plane.settle()
    return [statistics.median(series) for series in values.values()]


def measure_starts(starters):
    """Return each control plane's median start time in milliseconds. Only one of them runs at a time."""
    values = {start: [] for start in starters}
    for number in range(ROUNDS):
        for start in reversed(starters) if number % 2 else starters:
            with start() as plane:
                values[start].append(plane.start_seconds() * 1000)
    return [statistics.median(series) for series in values.values()]


def cpu_note(count, plane, before):
    spent = zip(plane.processes, before, plane.cpu_seconds(), strict=True)
    return "".join(f" {process.name} {(end - start) / count * 1e6:.0f} µs" for process, start, end in spent)


async def idle_writes(planes):
    """Return the MB per day that each idle control plane writes."""
    await asyncio.sleep(WARM_UP_SECONDS)
    before = [plane.written_bytes() for plane in planes]
    await asyncio.sleep(IDLE_SECONDS)
    written = [plane.written_bytes() - start for plane, start in zip(planes, before, strict=True)]
    return [count / IDLE_SECONDS * DAY_SECONDS / 1e6 for count in written]


async def compare(planes, rows, size, *, shows_cpu, shows_writes):
    titles = [plane.name for plane in planes] + ["Ratio"] * (len(planes) - 1)
    print(f"| | {' | '.join(titles)} |\n|---|{'--:|' * len(titles)}")
    for plane in planes:
        await plane.wait_for("/api/v1/namespaces/default/serviceaccounts/default")
        await plane.settle()
    idle_mb = [plane.memory_mb() for plane in planes]
    written_mb = await idle_writes(planes) if shows_writes else [0]
    for plane in planes:
        await prepare(plane, size)
    ratios = []
    for row in rows:
        before = [plane.cpu_seconds() for plane in planes]
        values = await measure(planes, row, size)
        note = ";".join(map(partial(cpu_note, ROUNDS * size), planes, before, strict=False)) if shows_cpu else ""
        ratios.append(print_row(row.__doc__, values, less_is_better=row is stall, note=note))
    if len(planes) > 1:
        print(f"| Geometric mean | | | {statistics.geometric_mean(ratios):.2f} |")
    if all(written_mb):
        print_row("Written when idle, MB per day", written_mb, less_is_better=True)
    print_row("Memory when idle, MB (PSS)", idle_mb, less_is_better=True)
    print_row("Memory at the end, MB (PSS)", [plane.memory_mb() for plane in planes], less_is_better=True)


def add_row_options(parser):
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"any of {', '.join(NAMES)} (default: all)")
    parser.add_argument("--size", type=int, default=1000, help="the number of nodes, and of objects in each row")


def chosen_rows(parser, names):
    if unknown := set(names) - set(NAMES):
        parser.error(f"unknown rows: {', '.join(sorted(unknown))}")
    return [row for row in ROWS if row is create or row.__name__ in (names or NAMES)]


def chosen_starters(options):
    """Return the functions that start Windlass and what it is compared with."""
    windlass = partial(control_planes.windlass, options.store)
    if options.against:
        return [windlass, partial(windlass, program=control_planes.program_of(options.against))]
    return [windlass] if options.alone else [windlass, control_planes.kubernetes]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add_row_options(parser)
    parser.add_argument("--store", default="sqlite", help="a store's URL, or `zookeeper` to start one server")
    parser.add_argument("--alone", action="store_true", help="measure only Windlass")
    parser.add_argument("--against", type=Path, help="compare with another checkout of Windlass, which needs a .venv")
    parser.add_argument("--cpu", action="store_true", help="add each process's CPU time, divided by the size")
    options = parser.parse_args()
    rows = chosen_rows(parser, options.rows)
    clean_up_on_sigterm()
    starters = chosen_starters(options)
    start_ms = [] if options.rows else measure_starts(starters)
    with ExitStack() as stack:
        planes = [stack.enter_context(start()) for start in starters]
        if options.against:
            planes[1] = replace(planes[1], name=options.against.resolve().name)
        shows_writes = options.store == "sqlite" and not options.rows
        uvloop.run(compare(planes, rows, options.size, shows_cpu=options.cpu, shows_writes=shows_writes))
    if start_ms:
        print_row("Start until the API is ready, ms", start_ms, less_is_better=True)


if __name__ == "__main__":
    main()

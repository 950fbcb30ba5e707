"""Compare the CPU time of the rows of `versus.py` with that of another checkout.

A ratio above 1 means that this one is ahead.

Rates that are measured in turns vary by 15% on a shared machine, which hides a regression of 5%. Here both control
planes run each row at once and on one core, so whatever slows the machine down affects them alike. The result is the
median of the rounds' ratios. The script fails if a row costs over 5% more.
"""

import argparse
import asyncio
import os
import statistics
import sys
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import uvloop
from harness import control_planes
from harness.rows import apply, stall
from servers import ROUNDS, clean_up_on_sigterm
from versus import add_row_options, chosen_rows, prepare

TOLERATED_RATIO = 0.95


def threads(plane):
    return [
        task for process in plane.processes for pid in process.pids() for task in Path(f"/proc/{pid}/task").iterdir()
    ]


def cpu_ms(plane):
    """Return the CPU time of the API server and the manager. Unlike `stat`, `schedstat` is not rounded to 10 ms."""
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads(plane)) / 1e6


async def measure(planes, row, size):
    """Return the CPU time of each control plane in each round, until its controllers are idle again."""
    if row is apply:  # a manager that lags would skip first versions, and so take less CPU time
        row = partial(apply, settles=True)
    rounds = []
    for number in range(ROUNDS):
        before = [cpu_ms(plane) for plane in planes]
        order = reversed(planes) if number % 2 else planes  # the one that is loaded first measures up to 4% slower
        await asyncio.gather(*(row(plane, f"round-{number}", size) for plane in order))
        await asyncio.gather(*(plane.settle() for plane in planes))
        rounds.append([cpu_ms(plane) - start for plane, start in zip(planes, before, strict=True)])
    return rounds


async def compare(planes, rows, size):
    """Print the table, and return the lowest ratio."""
    for plane in planes:
        await plane.wait_for("/api/v1/namespaces/default/serviceaccounts/default")
    await asyncio.gather(*(prepare(plane, size) for plane in planes))
    for thread in (thread for plane in planes for thread in threads(plane)):
        os.sched_setaffinity(int(thread.name), {max(os.sched_getaffinity(0))})
    print("| CPU time per round, ms | This checkout | The other | Ratio | Range |\n|---|--:|--:|--:|--:|")
    medians = []
    for row in rows:
        rounds = await measure(planes, row, size)
        ours, theirs = map(statistics.median, zip(*rounds, strict=True))
        ratios = [other / own for own, other in rounds]
        medians.append(statistics.median(ratios))
        spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
        print(f"| {row.__name__} | {ours:,.0f} | {theirs:,.0f} | {medians[-1]:.2f} | {spread} |", flush=True)
    return min(medians)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="another checkout of Windlass, which needs a .venv")
    add_row_options(parser)
    options = parser.parse_args()
    # The number of gets in that row depends on how long the lists take, so its CPU time says nothing.
    rows = [row for row in chosen_rows(parser, options.rows) if row is not stall]
    clean_up_on_sigterm()
    with ExitStack() as stack:
        programs = (control_planes.WINDLASS, control_planes.program_of(options.other))
        planes = [stack.enter_context(control_planes.windlass("sqlite", program=program)) for program in programs]
        lowest = uvloop.run(compare(planes, rows, options.size))
    if lowest < TOLERATED_RATIO:
        sys.exit(f"a row has the ratio {lowest:.2f}, which is below {TOLERATED_RATIO}")


if __name__ == "__main__":
    main()

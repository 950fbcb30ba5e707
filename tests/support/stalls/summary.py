"""Groups the recorded stalls by their cause and their place in the code."""

import json
from collections import Counter, defaultdict
from pathlib import Path
from typing import NamedTuple

WORK = "work"
CAUSES = (WORK, "garbage collection", "imports", "start-up", "tests' own code")
STARTING = frozenset(
    {
        "windlass.gc_tuning:calm_collector",
        "windlass.plugin.loading.manager:PluginManager.load",
        "windlass.apiserver.composition:compose",
        "windlass.manager.main:build_manager",
        "windlass_hostagent.main:build_agent",
        "windlass.testing.cluster.parts:ClusterParts.__init__",
    }
)
"""Functions that a server runs once, before it is ready."""


class Stall(NamedTuple):
    ms: int
    cause: str
    stack: list[str]
    """The calls that took most of the time, outermost first."""
    test: str

    @property
    def place(self):
        """The innermost function of Windlass, or else the innermost one."""
        own = [frame for frame in self.stack if frame.startswith("windlass")]
        return function_of((own or self.stack)[-1])


def function_of(frame):
    return frame.rpartition(":")[0] or frame


def hot_stack(samples):
    """Return the longest chain of calls that has over half of the time. A sample is a stack and its seconds."""
    half = sum(seconds for _, seconds in samples) / 2
    chain = []
    while True:
        depth = len(chain)
        samples = [(stack, seconds) for stack, seconds in samples if len(stack) > depth]
        totals = Counter()
        for stack, seconds in samples:
            totals[function_of(stack[depth])] += seconds
        hottest = max(totals, key=totals.get, default=None)
        if totals[hottest] <= half:
            return chain
        samples = [(stack, seconds) for stack, seconds in samples if function_of(stack[depth]) == hottest]
        chain.append(samples[0][0][depth])


def is_mostly(samples, *prefixes):
    matching = sum(seconds for stack, seconds in samples if any(frame.startswith(prefixes) for frame in stack))
    return matching > sum(seconds for _, seconds in samples) / 2


def cause_of(record):
    samples = record["stacks"]
    if is_mostly(samples, *STARTING):
        return "start-up"
    if is_mostly(samples, "importlib._bootstrap:"):
        return "imports"
    if record["gc_ms"] > record["ms"] / 2:
        return "garbage collection"
    if is_mostly(samples, "tests.", "test_"):
        return "tests' own code"
    return WORK


def read(path):
    text = Path(path).read_text() if Path(path).exists() else ""
    records = map(json.loads, text.splitlines())
    return [
        Stall(one["ms"], cause_of(one), hot_stack(one["stacks"]) or [one["callback"]], one["test"]) for one in records
    ]


def lines(stalls, *, causes=(WORK,), with_stacks=False):
    """Yield the number of stalls of each cause, and the places of the given causes, worst first."""
    for cause in CAUSES:
        of_cause = sorted((stall for stall in stalls if stall.cause == cause), reverse=True)
        yield f"{cause}: {len(of_cause)} stalls" + (f", up to {of_cause[0].ms} ms" if of_cause else "")
        if cause not in causes:
            continue
        by_place = defaultdict(list)
        for stall in of_cause:
            by_place[stall.place].append(stall)
        for place, (worst, *others) in by_place.items():
            yield f"{worst.ms:>7} ms {1 + len(others):>4} x  {place}"
            if with_stacks:
                yield from (f"{'':19}{line}" for line in (worst.test, *worst.stack))

"""Stops a node's pods in turns, so that those which serve the others are last."""

import re
from collections import defaultdict
from collections.abc import Awaitable, Callable, Container, Iterable, Sequence
from typing import NoReturn

from windlass import Clock, Obj
from windlass.aio import every, first
from windlass.apimachinery.meta import annotations_of, key_of
from windlass.wording import shortened
from windlass_hostagent.pod_fields import SYSTEM_CRITICAL_PRIORITY, priority_of
from windlass_hostagent.pods.steps.termination import deletion_grace

STOP_ORDER = "windlass.dev/stop-order"
"""On a pod: an integer, by default 0. The pods with the highest stop first."""
SLACK_SECONDS = 30.0
"""What a turn gets beyond its longest grace period, for a busy runtime and for sidecars, which are killed last."""
FIRST_REPORT_SECONDS = 5.0
REPORT_SECONDS = 15.0
SHOWN_PODS = 5
Report = Callable[[str], None]


def turns(pods: Iterable[Obj], brokered: Container[str] = ()) -> list[list[Obj]]:
    """Group pods: first those with a `brokered` uid, whose volume drivers are pods too, and last the critical ones.

    Each of the three groups is divided by `STOP_ORDER`.
    """
    users: list[Obj] = []
    ordinary: list[Obj] = []
    critical: list[Obj] = []
    for pod in pods:
        if pod["metadata"]["uid"] in brokered:
            users.append(pod)
        elif priority_of(pod) < SYSTEM_CRITICAL_PRIORITY:
            ordinary.append(pod)
        else:
            critical.append(pod)
    return [turn for group in (users, ordinary, critical) for turn in _by_stop_order(group)]


def _by_stop_order(pods: Iterable[Obj]) -> list[list[Obj]]:
    by_order = defaultdict(list)
    for pod in pods:
        text = annotations_of(pod).get(STOP_ORDER, "")
        order = int(text) if re.fullmatch(r"-?[0-9]{1,9}", text) else 0
        by_order[order].append(pod)
    return [by_order[order] for order in sorted(by_order, reverse=True)]


def longest_grace(pods: Iterable[Obj]) -> float:
    """Return the longest grace period of some pods."""
    return max(map(deletion_grace, pods), default=0.0)


async def stop_together(
    pods: Sequence[Obj], stop: Callable[[Obj], Awaitable[None]], longest_seconds: float, clock: Clock, report: Report
) -> None:
    """Await `stop` for all pods of a turn, and report those that take long. Give up on one that outlasts SIGKILL."""
    began = clock.monotonic()
    waiting = {pod["metadata"]["uid"]: pod for pod in pods}

    async def stop_one(pod: Obj) -> None:
        await stop(pod)
        del waiting[pod["metadata"]["uid"]]

    async def report_waiting() -> NoReturn:
        await clock.sleep(FIRST_REPORT_SECONDS)
        while True:
            left = min(longest_grace(waiting.values()), longest_seconds) - (clock.monotonic() - began)
            if waiting:
                report(f"waiting up to {max(left, 1):.0f} s for {_names(waiting.values())}")
            await clock.sleep(REPORT_SECONDS)

    timeout = min(longest_grace(pods), longest_seconds) + SLACK_SECONDS
    await first(every(*map(stop_one, pods)), report_waiting(), clock.sleep(timeout))
    if waiting:
        report(f"{_names(waiting.values())} did not stop within {timeout:g} s")


def _names(pods: Iterable[Obj]) -> str:
    names = sorted(map(key_of, pods))
    noun = "pod" if len(names) == 1 else "pods"
    return f"{noun} {shortened(names, SHOWN_PODS)}"

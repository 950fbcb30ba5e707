"""Kills of a container's other processes become Events, on both versions of cgroups."""

import asyncio
from types import SimpleNamespace

import pytest

from windlass.clock import SystemClock
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats.counters import CounterReader
from windlass_hostagent.stats.memory_kills import MemoryKills

LAYOUTS = {
    "v1": (
        "4:memory:/pods/c1\n",
        "memory/pods/c1/memory.oom_control",
        "oom_kill_disable 0\nunder_oom 0\noom_kill {}\n",
    ),
    "v2": ("0::/pods/c1\n", "pods/c1/memory.events", "max 9\noom 9\noom_kill {}\n"),
}


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize(
    ("started_at", "limits", "expected"),
    [(float("inf"), {"memory": "1Gi"}, [1, 1, 2]), (0, {"memory": "1Gi"}, [0, 0, 1]), (float("inf"), {}, [1, 1, 2])],
    ids=["new", "older than the agent", "no limit"],
)
def test_each_rise_of_the_counter_is_reported(tmp_path, layout, started_at, limits, expected):
    groups, counter, text = LAYOUTS[layout]
    for path in ("proc/7/cgroup", counter):
        (tmp_path / path).parent.mkdir(parents=True)
    (tmp_path / "proc/7/cgroup").write_text(groups)
    pod = {"metadata": {"uid": "u"}, "spec": {"containers": [{"name": "web", "resources": {"limits": limits}}]}}
    events, totals = [], []

    async def list_containers():
        return [SimpleNamespace(id="c1", name="web", pid=7, labels={LABEL_UID: "u"}, started_at=started_at)]

    runtime = SimpleNamespace(list_containers=list_containers)
    context = SimpleNamespace(clock=SystemClock(), runtime=runtime, event=lambda *event: events.append(event))
    kills = MemoryKills(context, lambda: [pod], CounterReader(tmp_path, tmp_path / "proc"))
    for count in (1, 1, 3):
        (tmp_path / counter).write_text(text.format(count))
        (tmp_path / "proc/vmstat").write_text(f"oom_kill {count}\n")
        asyncio.run(kills.poll())
        totals.append(len(events))
    assert totals == expected
    assert all((event[2], event[4]) == ("ProcessOOMKilled", "web") for event in events)

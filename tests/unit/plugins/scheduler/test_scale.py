"""The scheduler's work does not grow with what is unrelated, and is done in bounded steps. Work is counted, not timed."""

import asyncio
import random
from types import SimpleNamespace

import numpy as np
import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.plugin.interfaces.scheduler import Rejection, SchedulerPluginRegistration
from windlass_scheduler import default_preemption
from windlass_scheduler.framework import loop
from windlass_scheduler.framework.batch import TIE_SPAN, BatchPlanner
from windlass_scheduler.framework.cache import labels
from windlass_scheduler.framework.cache.images import ImageColumns
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.node_resources import NodeResourcesFit


def record(monkeypatch, owner, name, note=lambda *_: None):
    """Return a list that gets `note(*arguments)` for each call of a function."""
    calls, original = [], getattr(owner, name)

    def recording(*arguments, **options):
        calls.append(note(*arguments))
        return original(*arguments, **options)

    monkeypatch.setattr(owner, name, recording)
    return calls


def with_images(node, *images):
    node["status"]["images"] = [{"names": [image], "sizeBytes": 500 << 20} for image in images]
    return node


def app_pod(build, name, image, **facts):
    pod = build.pod(name, labels={"app": name}, **facts)
    pod["spec"]["containers"][0]["image"] = image
    return pod


def test_pods_of_one_shape_share_their_evaluation(build, monkeypatch):
    core = build.core([build.node(f"n{index}") for index in range(200)])
    rows = record(monkeypatch, NodeResourcesFit, "score", lambda _plugin, _pod, nodes: nodes.size)
    nodes = {core.place(app_pod(build, f"p{index}", f"app:{index}", owner=f"o{index}")) for index in range(100)}
    assert len(nodes) == 100
    assert sum(rows) < 20 * 200


def test_labels_from_a_binding_cost_no_evaluation(build, monkeypatch):
    scored = record(monkeypatch, NodeResourcesFit, "score")

    def place_all(labels):
        scored.clear()
        core = build.core([build.node(f"n{index}") for index in range(20)])
        nodes = []
        for index in range(50):
            nodes.append(core.place(build.pod(f"p{index}")))
            core.add(build.pod(f"p{index}", labels=labels), nodes[-1])
        return nodes, len(scored)

    assert place_all({"zone": "a"}) == place_all({})


def test_a_row_local_plugin_sees_new_labels_of_placed_pods(build):
    class AvoidNoisy:
        def filter(self, _pod, nodes):
            noisy = nodes.tally("noisy", lambda: lambda other: int("noisy" in other.labels))
            return [Rejection("noisy", noisy.by_node() > 0)]

    core = build.core([build.node("n0")], [SchedulerPluginRegistration("AvoidNoisy", lambda _: AvoidNoisy())])
    assert core.place(build.pod("first"), more=20) == "n0"
    core.add(build.pod("first", labels={"noisy": "yes"}), "n0")
    assert "1 noisy" in core.place(build.pod("second"), more=19)


def test_anti_affinity_sees_new_labels_of_placed_pods(build):
    term = {"labelSelector": {"matchLabels": {"noisy": "yes"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    core = build.core([build.node("n0")])
    assert core.place(build.pod("first", affinity=affinity), more=20) == "n0"
    core.add(build.pod("first", labels={"noisy": "yes"}, affinity=affinity), "n0")
    assert "anti-affinity" in core.place(build.pod("second", affinity=affinity), more=19)
    core.add(build.pod("first", affinity=affinity), "n0")
    assert core.place(build.pod("second", affinity=affinity), more=19) == "n0"


@pytest.mark.parametrize("seed", range(15))
def test_a_shared_evaluation_chooses_a_best_node(build, seed):
    """Whatever changes between pods that differ in their owner, image, labels or shape."""
    dice, images, placed = random.Random(seed), ["a:1", "b:1", "c:1"], []

    def random_node(index):
        taints = [("busy", "", dice.choice(["NoSchedule", "PreferNoSchedule"]))] if dice.random() < 0.2 else []
        node = build.node(f"n{index}", cpu=dice.choice("48"), taints=taints, labels={"disk": dice.choice("ab")})
        return with_images(node, *dice.sample(images, dice.randint(0, 2)))

    shapes = [
        {},
        {"nodeSelector": {"disk": "a"}},
        {"tolerations": [{"operator": "Exists"}]},
        {"requests": {"cpu": "1"}},
    ]
    shapes += [{"ports": [("0.0.0.0", "TCP", 80)]}]
    core, shape = build.core([random_node(index) for index in range(12)]), {}
    for number in range(120):
        if dice.random() < 0.05:
            core.table.set_node(random_node(dice.randrange(14)))
        if placed and dice.random() < 0.05:
            core.table.remove_pod(placed.pop(dice.randrange(len(placed))))
        shape = dice.choice(shapes) if dice.random() < 0.15 else shape
        pod = core.parser.parse(app_pod(build, f"p{number}", dice.choice(images), owner=dice.choice("xy"), **shape))
        view = TableView(core.table, pod.requirements)
        skipped = core.framework.pre_filter(pod, view).skipped
        feasible, scores = core.framework.feasible(pod, view, skipped), core.framework.total_score(pod, view, skipped)
        row = core.planner.place(pod)
        assert isinstance(row, int) == feasible.any()
        if feasible.any():
            assert feasible[row]
            assert scores[row] >= scores[feasible].max() - 2 * TIE_SPAN
            placed.append(pod.uid)


def test_the_image_index_agrees_with_the_nodes():
    dice, columns, nodes = random.Random(0), ImageColumns(), {}
    for _ in range(300):
        row, name = dice.randrange(6), dice.choice(["a:1", "b:1", "c:1"])
        before = nodes.get(row, {})
        nodes[row] = {image: dice.randint(1, 2) for image in dice.sample(["a:1", "b:1", "c:1"], dice.randint(0, 3))}
        listed = [{"names": [image], "sizeBytes": size} for image, size in nodes[row].items()]
        assert columns.set_row(row, listed) == (nodes[row] != before)
        sizes = [nodes.get(index, {}).get(name, 0) for index in range(6)]
        assert columns.column(name, 6).tolist() == sizes
        assert columns.count(name) == np.count_nonzero(sizes)


async def test_placing_pods_does_not_recheck_pods_that_are_too_large(cluster, monkeypatch):
    cluster.node("n0", cpu="1")
    async with running(cluster) as scheduler:
        for index in range(20):
            cluster.pod(f"large{index}", labels={"app": str(index)}, requests={"cpu": "2"})
        await settle(scheduler)
        checks = record(monkeypatch, BatchPlanner, "fits_any")
        cluster.pod("small")
        await settle(scheduler)
        assert (cluster.where("small"), checks) == ("n0", [])


async def test_many_unschedulable_classes_are_woken_in_turns_by_priority(cluster, monkeypatch):
    monkeypatch.setattr(loop, "WAKE_STEPS_PER_TURN", 4)
    async with running(cluster) as scheduler:
        for index in range(20):
            cluster.pod(f"p{index}", labels={"app": str(index)}, requests={"cpu": "1"}, priority=index % 2)
        await settle(scheduler, 2)
        checks = record(monkeypatch, BatchPlanner, "fits_any", lambda _planner, pod, _rows: pod.priority)
        cluster.node("n0", cpu="20")
        while not checks:
            await asyncio.sleep(0)
        assert len(checks) <= 8
        await settle(scheduler)
        assert checks == [1] * 10 + [0] * 10
        assert len(cluster.bound) == 20


@pytest.mark.parametrize("victim", ["", "n9"])
async def test_a_long_search_for_victims_is_continued_in_later_turns(cluster, monkeypatch, victim):
    monkeypatch.setattr(default_preemption, "MAX_CANDIDATES", 2)
    monkeypatch.setattr(default_preemption, "MAX_NODES_PER_CALL", 2)
    for name in (f"n{index}" for index in range(10)):
        cluster.node(name, cpu="2")
        cluster.pod(f"large-{name}", node_name=name, requests={"cpu": "1500m"}, priority=0 if name == victim else 9)
        cluster.pod(f"small-{name}", node_name=name, requests={"cpu": "100m"})
    searched = record(monkeypatch, default_preemption, "choose_victims", lambda _pod, names, *_: names)
    calls = record(monkeypatch, default_preemption.DefaultPreemption, "post_filter")
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"}, priority=5)
        await settle(scheduler)
        assert sorted(name for names in searched for name in names) == [f"n{index}" for index in range(10)]
        assert len(calls) == 5
        assert cluster.pods.get("default", "p")["status"].get("nominatedNodeName", "") == victim
        assert len([name for name, condition in cluster.patches if name == "p"]) == 1


async def test_no_node_is_searched_without_pods_of_lower_priority(cluster, monkeypatch):
    cluster.node("n0", cpu="1")
    cluster.pod("first", node_name="n0", requests={"cpu": "1"})
    searched = record(monkeypatch, default_preemption, "choose_victims")
    async with running(cluster) as scheduler:
        cluster.pod("p", requests={"cpu": "1"})
        await settle(scheduler)
        assert "1 No preemption victims found" in cluster.patches[-1][1]["message"]
        assert not searched


async def test_a_slow_batch_is_split_and_loses_no_pod(cluster, monkeypatch):
    cluster.node("n0")
    async with running(cluster) as scheduler:
        record(monkeypatch, BatchPlanner, "place", lambda *_: scheduler.clock.move(0.4 * loop.TURN_SECONDS))
        for index in range(10):
            cluster.pod(f"p{index}")
        scheduler.schedule_batch()
        assert scheduler.queue.statistics()["active"] == 7
        await settle(scheduler)
        assert len(cluster.bound) == 10


async def test_slow_turns_shrink_the_batch_and_fast_ones_restore_it(cluster, monkeypatch):
    cluster.node("n0")
    async with running(cluster) as scheduler:
        slowness = SimpleNamespace(turns_per_pod=0.4)
        clock = scheduler.clock
        record(monkeypatch, BatchPlanner, "place", lambda *_: clock.move(slowness.turns_per_pod * loop.TURN_SECONDS))
        for index in range(800):
            cluster.pod(f"p{index}")
        assert [scheduler.schedule_batch() for _ in range(3)] == [256, 32, 32]
        slowness.turns_per_pod = 0
        assert [scheduler.schedule_batch() for _ in range(5)] == [32, 64, 128, 256, 256]


def test_a_new_label_column_is_not_built_row_by_row(monkeypatch):
    columns = labels.LabelColumns()
    for row, value in enumerate(["7", None, "x", "7"]):
        columns.set_row(row, {"rack": value} if value else {})
    puts, parsed = record(monkeypatch, labels._KeyColumn, "put"), record(monkeypatch, labels, "_number")
    assert (list(columns.codes("rack")), list(columns.sizes("rack"))) == ([0, -1, 1, 0], [2, 1, 0, 0])
    assert puts == parsed == []
    for row, value in ((1, 8), (2, 9)):
        columns.set_row(row, {"rack": str(value)})
        assert columns.numbers("rack", columns.codes("rack"))[row] == value
    assert (list(columns.sizes("rack")[:4]), columns.sizes("rack")[-1], len(parsed)) == ([2, 0, 1, 1], 0, 4)

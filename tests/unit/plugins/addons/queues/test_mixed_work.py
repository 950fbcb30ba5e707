"""Gangs, sweeps, pods, quotas and impossible Jobs together, with an independent check of every idle GPU."""

import asyncio
import math
import random
from collections import Counter
from dataclasses import dataclass, field
from functools import cache

import pytest

from windlass.apis.resources import JOBS, PODS
from windlass.client import Client
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.traces import TraceNode, TraceTask
from windlass.testing.cluster.parts import chosen_plugins
from windlass.testing.simulation import seeds
from windlass_queues import dispatcher
from windlass_queues.planning.plan import _Planner
from windlass_replay.cluster import Cluster
from windlass_replay.policies import find_policy
from windlass_replay.traces.objects import GPU, node_object, pod_object
from windlass_replay.virtual_time import START, VirtualLoop


@dataclass(eq=False)
class Work:
    """`width` pods at a time, until `total` have run. Only a gang needs all at once."""

    name: str
    kind: str = "gang"
    gpus: int = 1
    width: int = 1
    total: int = 0
    at: int = 0
    runs: int = 100
    deadline: float = math.inf
    queue: str = "a"
    namespace: str = "default"
    priority: int = 0
    model: str = ""
    done: int = 0
    created: int = 0
    preempted: int = 0
    first_start: float | None = None
    pods: dict = field(default_factory=dict)

    def __post_init__(self):
        self.total = self.total or self.width

    @property
    def unit(self):
        """How many pods start together."""
        return self.width if self.kind == "gang" else 1

    @property
    def bound(self):
        return [pod for pod in self.pods.values() if pod["spec"].get("nodeName")]

    @property
    def is_waiting(self):
        return len(self.bound) < min(self.width, self.total - self.done)


@cache
def default_policy():
    plugins = PluginManager(PluginsConfig(), probes_imports=False)
    plugins.load(chosen_plugins(()))
    return find_policy("default", plugins)


class Lab:
    """Plays the Job controller, the quota's admission and the nodes."""

    def __init__(self, nodes, queues, quotas=()):
        self.nodes, self.queues, self.quotas = nodes, queues, dict(quotas)
        self.work, self.jobs, self.started, self.owners = [], {}, {}, {}

    def play(self, work, check=lambda: None):
        with asyncio.Runner(loop_factory=VirtualLoop) as runner:
            runner.run(self._play(sorted(work, key=lambda one: one.at), check))
        return {one.name: one for one in work}

    async def _play(self, coming, check):
        self.cluster = cluster = Cluster(default_policy(), 0)
        for name, gpus in self.nodes.items():
            cluster.api.add(node_object(TraceNode(name, 64_000, gpus=gpus, gpu_model=f"m{gpus}")))
        for name, rules in self.queues.items():
            spec = {key: {GPU: str(value)} if key in ("guaranteed", "limit") else value for key, value in rules.items()}
            header = {"apiVersion": "scheduling.windlass.dev/v1", "kind": "Queue", "metadata": {"name": name}}
            cluster.api.add({**header, "spec": {"namespaces": ["*"], **spec}})
        for namespace, gpus in self.quotas.items():
            header = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q", "namespace": namespace}}
            cluster.api.add({**header, "spec": {"hard": {f"requests.{GPU}": str(gpus)}}})
        cluster.api.observe(PODS, self._on_pod)
        cluster.api.observe(JOBS, lambda _, new: new and self.jobs.update({new["metadata"]["name"]: new}))
        async with cluster.running():
            while True:
                for uid in [uid for uid in self.started if self.end_of(uid) <= self.now]:
                    await self._finish(uid)
                while coming and coming[0].at <= self.now:
                    self._submit(coming.pop(0))
                await cluster.settle()
                while any([self._create_pods(one) for one in self.work]):  # noqa: C419 - all of them
                    await cluster.settle()
                check()
                due = min([*map(self.end_of, self.started), *(one.at for one in coming)], default=None)
                if due is None:
                    return
                await cluster.advance(due)

    @property
    def now(self):
        return self.cluster.clock.monotonic()

    def end_of(self, uid):
        return self.started[uid] + self.owners[uid].runs

    def used(self, **same):
        chosen = [one for one in self.work if all(getattr(one, key) == value for key, value in same.items())]
        return sum(one.gpus * len(one.bound) for one in chosen)

    def _pod(self, one, name):
        estimate = one.deadline if one.kind != "gang" and one.deadline < math.inf else None
        more = {"gpu_models": (one.model,) if one.model else (), "priority": one.priority, "estimate_seconds": estimate}
        pod = pod_object(TraceTask(name, gpus=one.gpus, queue=one.queue, **more), name)
        pod["metadata"]["namespace"] = one.namespace
        return pod

    def _submit(self, one):
        self.work.append(one)
        if one.kind != "pod":
            pod = self._pod(one, one.name)
            template = {"metadata": {"labels": pod["metadata"]["labels"]}, "spec": pod["spec"]}
            spec = {"parallelism": one.width, "completions": one.total, "template": template}
            spec |= {"activeDeadlineSeconds": one.deadline} if one.kind == "gang" and one.deadline < math.inf else {}
            metadata = {**pod["metadata"], "annotations": {"windlass.dev/admitted-pods": "0"}}
            self.cluster.api.add({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})

    def _create_pods(self, one):
        wanted, before = min(one.width, one.total - one.done), one.created
        if one.kind != "pod":
            wanted = min(wanted, int(self.jobs[one.name]["metadata"]["annotations"]["windlass.dev/admitted-pods"]))
        while len(one.pods) < wanted and self.quota_left(one.namespace) >= one.gpus:
            one.created += 1
            pod = self._pod(one, f"{one.name}-{one.created}")
            if one.kind != "pod":
                owner = {"apiVersion": "batch/v1", "kind": "Job", "name": one.name, "uid": one.name, "controller": True}
                pod["metadata"]["ownerReferences"] = [owner]
            self.owners[pod["metadata"]["uid"]] = one
            self.cluster.api.add(pod)
        return one.created > before

    def quota_left(self, namespace):
        existing = sum(one.gpus * len(one.pods) for one in self.work if one.namespace == namespace)
        return self.quotas.get(namespace, math.inf) - existing

    def _on_pod(self, old, new):
        uid = (new or old)["metadata"]["uid"]
        one = self.owners[uid]
        if new is None:
            del one.pods[uid]
            one.preempted += self.started.pop(uid, None) is not None
            return
        one.pods[uid] = new
        if new["spec"].get("nodeName"):
            self.started.setdefault(uid, self.now)
            one.first_start = self.now if one.first_start is None else one.first_start

    async def _finish(self, uid):
        one = self.owners[uid]
        del self.started[uid]
        one.done += 1
        self.cluster.api.remove(one.pods[uid])
        if job := self.jobs.get(one.name):
            status = {**job.get("status", {}), "succeeded": one.done}
            await Client(self.cluster.api).update(JOBS, {**job, "status": status})


def sweep(name, width, total, **more):
    return Work(name, "sweep", width=width, total=total, **more)


def test_one_gpu_for_another_queue_costs_a_sweep_one_trial():
    lab = Lab({"n": 8}, {"a": {"guaranteed": 4}, "b": {"guaranteed": 4}})
    idle = []
    work = [sweep("sweep", 8, 40), Work("one", at=10, queue="b")]
    found = lab.play(work, lambda: idle.append(8 - lab.used()) if lab.now < 400 else None)
    assert (found["one"].first_start, found["sweep"].preempted, found["sweep"].done) == (10, 1, 40)
    assert set(idle) == {0}


def test_a_long_sweep_does_not_hold_back_another_queue():
    lab = Lab({"n": 4}, {"a": {"promoteAfterSeconds": 50}, "b": {}})
    found = lab.play([sweep("long", 16, 40), Work("gang", width=4, at=150, queue="b")])
    assert (found["gang"].first_start, found["long"].preempted) == (200, 0)


def test_a_sweep_that_is_wider_than_its_limit_runs_within_it():
    lab, widths = Lab({"n": 8}, {"a": {"limit": 2}}), set()
    found = lab.play([sweep("wide", 6, 8)], lambda: widths.add(len(lab.work[0].pods)))
    assert (found["wide"].done, widths) == (8, {2, 0})


def test_jobs_under_a_quota_run_one_after_the_other():
    lab = Lab({"n": 8}, {"a": {}}, {"default": 4})
    found = lab.play([Work("earlier", "pod", gpus=2, runs=10), *(Work(name, width=3, at=1) for name in "xyz")])
    assert [(found[name].first_start, found[name].created) for name in "xyz"] == [(10, 3), (110, 3), (210, 3)]


@pytest.mark.parametrize(
    "hopeless",
    [{"model": "none"}, {"namespace": "poor"}, {"namespace": "busy"}],
    ids=["no such node", "above its quota", "its quota is used up"],
)
@pytest.mark.parametrize("rules", [{"guaranteed": 4}, {"guaranteed": 4, "limit": 4}])
def test_a_job_that_cannot_run_takes_neither_guarantee_nor_limit(hopeless, rules):
    lab = Lab({"n": 8}, {"a": rules, "b": {}}, {"poor": 1, "busy": 4})
    work = [Work("filler", queue="b", namespace="busy", runs=1000), Work("borrower", gpus=6, queue="b", at=1)]
    work += [Work("own", runs=1000, at=2), Work("hopeless", gpus=4, at=3, **hopeless), Work("small", gpus=2, at=10)]
    assert lab.play(work)["small"].first_start == 10


def test_what_a_reservation_leaves_over_is_used_without_a_deadline():
    lab = Lab({"n": 8}, {"a": {}})
    work = [Work("running", gpus=5, deadline=100), Work("large", gpus=6, at=1)]
    found = lab.play([*work, Work("fits", gpus=2, at=2, runs=1000), Work("delays", at=3, runs=1000)])
    assert [found[name].first_start for name in ("large", "fits", "delays")] == [100, 2, 200]


@pytest.mark.parametrize("rules", [{}, {"limit": 4}, {"guaranteed": 2}])
def test_an_urgent_job_preempts_as_few_of_its_queues_lower_priorities_as_it_needs(rules):
    lab = Lab({"n": 8 if "limit" in rules else 5}, {"a": {**rules, "preemptWithinQueue": "LowerPriority"}, "b": {}})
    work = [Work("foreign", queue="b", runs=1000), Work("equal", priority=5, runs=1000), sweep("low", 3, 4, at=1)]
    found = lab.play([*work, Work("urgent", gpus=2, priority=5, at=10), Work("too-large", gpus=4, priority=5, at=11)])
    assert found["urgent"].first_start == 10
    assert [found[name].preempted for name in ("foreign", "equal", "urgent", "low")] == [0, 0, 0, 2]


def random_work(rng, number):
    kind, runs = rng.choice(["gang", "gang", "sweep", "pod"]), rng.choice([20, 90, 300])
    width = 1 if kind == "pod" else rng.choice([1, 2, 3])
    return Work(
        f"w{number}",
        kind,
        gpus=rng.choice([1, 1, 1, 2, 2, 4, 8, 16]),
        width=width,
        total=width + 3 * (kind == "sweep"),
        at=rng.randrange(600),
        runs=runs,
        deadline=rng.choice([math.inf, runs, 2 * runs, 2 * runs]),
        queue=rng.choice(["a", "a", "b", "b", "c", "closed"]),
        namespace=rng.choice(["default", "default", "team"]),
        priority=rng.choice([0, 0, 5]),
        model=rng.choice(["", "", "", "", "m8", "none"]),
    )


def can_ever_run(lab, one):
    slots = sum(gpus // one.gpus for gpus in lab.nodes.values() if one.model in ("", f"m{gpus}"))
    most = min(lab.queues[one.queue].get("limit", math.inf), lab.quotas.get(one.namespace, math.inf))
    return one.queue != "closed" and one.unit <= slots and one.unit * one.gpus <= most


def held_at(lab, time, reservations):
    """Return the GPUs in use at a time, by node, Queue and namespace, if every pod runs until its deadline."""
    held = Counter()
    for one in lab.work:
        for pod in one.pods.values():
            uid, node = pod["metadata"]["uid"], pod["spec"].get("nodeName")
            is_running = node and lab.started[uid] + one.deadline > time
            held.update(dict.fromkeys([node, one.queue] if is_running else [], one.gpus))
            held[one.namespace] += one.gpus if is_running or one.kind == "pod" else 0
    for one, nodes, _, end in reservations:
        if end > time:
            held.update(node for node in nodes for _ in range(one.gpus))
            held.update(dict.fromkeys([one.queue] + [one.namespace] * (one.kind != "pod"), one.unit * one.gpus))
    return held


def could_start(lab, one, reservations):
    """Return whether waiting work fits now, and beside each reservation that starts before its deadline."""
    limits = {one.queue: lab.queues[one.queue].get("limit", math.inf)}
    limits |= {one.namespace: lab.quotas.get(one.namespace, math.inf)} if one.kind != "pod" else {}
    hosts = {node: gpus for node, gpus in lab.nodes.items() if one.model in ("", f"m{gpus}")}
    now = held_at(lab, lab.now - 0.5, [])
    free = {place: most - now[place] for place, most in (limits | hosts).items()}
    for index, (other, nodes, start, _) in enumerate(reservations):
        if other is not one and start < lab.now + one.deadline:
            then = held_at(lab, start, reservations[: index + 1])
            for place in free.keys() & {*nodes, other.queue, other.namespace}:
                free[place] = min(free[place], (limits | hosts)[place] - then[place])
    fits = sum(max(0, free[node]) // one.gpus for node in hosts) >= one.unit
    return fits and all(free[place] >= one.unit * one.gpus for place in limits)


@pytest.mark.parametrize("seed", seeds(20))
def test_no_gpu_is_idle_while_work_waits_that_would_delay_no_reservation(seed, monkeypatch):
    rng = random.Random(seed)
    choices = {"guaranteed": [2, 4], "limit": [6, 12], "preemptWithinQueue": ["LowerPriority"]}
    queues = {name: {key: rng.choice(of) for key, of in choices.items() if rng.random() < 0.5} for name in "abc"}
    nodes = {"n0": 8, "n1": rng.choice([2, 4, 8]), "n2": rng.choice([2, 4])}
    lab = Lab(nodes, {**queues, "closed": {"namespaces": ["other"]}}, {"team": rng.choice([4, 10])})
    plan_gangs, reserved = dispatcher.plan_gangs, []

    def record(*arguments, **_):
        plan = plan_gangs(*arguments, explains=True)
        reserved[:] = plan.reserved
        return plan

    def check():
        by_uid, origin = {one.name: one for one in lab.work} | lab.owners, START.timestamp()
        reservations = [
            (by_uid[slot.gang.uid], [node for _, node in slot.placements], slot.start - origin, slot.end - origin)
            for slot in reserved
        ]
        assert all(one.is_waiting and can_ever_run(lab, one) for one, *_ in reservations)
        for one in lab.work:
            assert len(one.bound) % one.unit == 0
            assert one.kind == "pod" or len(one.pods) == len(one.bound), f"{one.name} has pods that wait"
            assert lab.used(queue=one.queue) <= lab.queues[one.queue].get("limit", math.inf)
            if one.is_waiting and can_ever_run(lab, one) and (one.pods or one.kind != "pod"):
                assert not could_start(lab, one, reservations), f"{one.name} waits at {lab.now}"

    monkeypatch.setattr(dispatcher, "plan_gangs", record)
    work = lab.play([random_work(rng, number) for number in range(24)], check).values()
    # A pod that can never run keeps its part of the quota.
    assert all(one.done == one.total for one in work if can_ever_run(lab, one) and one.namespace != "team")
    assert not any(one.done for one in work if not can_ever_run(lab, one))


def test_a_plan_tries_as_many_gangs_in_a_long_queue_as_in_a_short_one(monkeypatch):
    try_start, tries = _Planner._try_start, []
    monkeypatch.setattr(_Planner, "_try_start", lambda self, gang: tries.append(gang) or try_start(self, gang))

    def tries_per_job(count):
        tries.clear()
        Lab({"n": 4}, {"a": {}}).play([Work(f"w{n}", gpus=2 + n % 2, deadline=100) for n in range(count)])
        return len(tries) / count

    assert tries_per_job(200) < 1.3 * tries_per_job(50)

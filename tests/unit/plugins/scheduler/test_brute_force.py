"""The scheduler against a brute-force reading of all rules at once, on random clusters.

`WINDLASS_ORACLE_CLUSTERS` says how many (default 100); `WINDLASS_ORACLE_FIRST` the first seed, to repeat one that failed.
"""

import asyncio
import copy
import os
import random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.support.scheduler_cluster import FakeInformer
from tests.support.scheduler_oracle import HOST, REQUIRED, Oracle, amount, requests
from tests.support.sizes import examples
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.errors import WindlassError
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass.testing.clock import FakeClock

CLUSTERS = int(os.environ.get("WINDLASS_ORACLE_CLUSTERS", "100"))
FIRST = int(os.environ.get("WINDLASS_ORACLE_FIRST", "0"))
ZONE, DISK = "topology.kubernetes.io/zone", "disk"
TAINTS = [("gpu", "yes", "NoSchedule"), ("old", "", "NoExecute"), ("busy", "", "PreferNoSchedule")]
NAMESPACES = {"x": {"team": "a"}, "y": {"team": "a", "env": "test"}, "z": {}}


class Dice:
    """What random clusters are made of. `one_in` keeps constraints rare enough for pods to find nodes."""

    def __init__(self, source):
        self.source = source

    def one_in(self, count):
        return self.source.randrange(count) == 0

    def pick(self, options):
        return options[self.source.randrange(len(options))]

    def node(self, build, name):
        labels = {key: self.pick(values) for key, values in ((ZONE, "abc"), (DISK, "37")) if not self.one_in(5)}
        taints = [taint for taint in TAINTS if self.one_in(6)]
        amounts = {
            "cpu": self.pick(["1", "2", "4"]),
            "memory": self.pick(["1Gi", "4Gi"]),
            "pods": self.pick(["3", "9"]),
        }
        return build.node(name, labels=labels, taints=taints, unschedulable=self.one_in(9), **amounts)

    def selector(self):
        if self.one_in(4):
            return {"matchExpressions": [{"key": "app", "operator": self.pick(["Exists", "DoesNotExist"])}]}
        return {"matchLabels": {"app": self.pick("ab")}}

    def term(self):
        term = {"labelSelector": self.selector(), "topologyKey": self.pick([ZONE, HOST])}
        if self.one_in(3):
            term["namespaces"] = [self.pick("xyz")]
        if self.one_in(3):
            term["namespaceSelector"] = self.pick(
                [{}, {"matchLabels": {"team": "a"}}, {"matchLabels": {"env": "test"}}]
            )
        if self.one_in(5):
            term["matchLabelKeys"] = ["version"]
        return term

    def node_term(self, names):
        if self.one_in(4):
            return {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [self.pick(names)]}]}
        expression = self.pick([
            {"key": ZONE, "operator": "In", "values": ["a", "b"]}, {"key": ZONE, "operator": "NotIn", "values": ["a"]},
            {"key": DISK, "operator": "Gt", "values": ["4"]}, {"key": DISK, "operator": "DoesNotExist"},
        ])  # fmt: skip
        return {"matchExpressions": [expression]}

    def constraint(self):
        constraint = {
            "labelSelector": self.selector(), "topologyKey": self.pick([ZONE, ZONE, HOST]),
            "maxSkew": self.pick([1, 1, 2]), "whenUnsatisfiable": self.pick(["DoNotSchedule"] * 3 + ["ScheduleAnyway"]),
        }  # fmt: skip
        if self.one_in(4):
            constraint["minDomains"] = self.pick([2, 3, 4])
        if self.one_in(4):
            constraint["matchLabelKeys"] = ["version"]
        if self.one_in(3):
            constraint["nodeTaintsPolicy"] = "Honor"
        if self.one_in(4):
            constraint["nodeAffinityPolicy"] = "Ignore"
        return constraint

    def template(self, names):
        spec = {
            "namespace": self.pick("xyz"),
            "labels": {"app": self.pick("ab"), "version": self.pick("12")} if not self.one_in(6) else {},
            "requests": {"cpu": self.pick(["0", "250m", "1"]), "memory": self.pick(["0Mi", "300Mi"])},
        }
        affinity = {}
        for kind in ("podAffinity", "podAntiAffinity"):
            if self.one_in(4):
                affinity[kind] = {REQUIRED: [self.term() for _ in range(self.pick([1, 1, 2]))]}
        if self.one_in(4):
            terms = [self.node_term(names) for _ in range(self.pick([1, 2]))]
            affinity["nodeAffinity"] = {REQUIRED: {"nodeSelectorTerms": terms}}
        if self.one_in(3):
            spec["topologySpreadConstraints"] = [self.constraint() for _ in range(self.pick([1, 1, 2]))]
        if self.one_in(8):
            spec["nodeSelector"] = {ZONE: self.pick("ab")}
        if self.one_in(4):
            spec["tolerations"] = [
                self.pick([{"operator": "Exists"}, {"key": "gpu", "operator": "Equal", "value": "yes"}])
            ]
        if self.one_in(8):
            spec["ports"] = [(self.pick(["0.0.0.0", "10.0.0.1", "10.0.0.2"]), "TCP", 80)]
        if self.one_in(6):
            name = self.pick(["anywhere", "zoned"])
            spec["volumes"] = [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]
        return {**spec, "affinity": affinity}


VOLUMES = {"anywhere": None, "zoned": [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a", "c"]}]}]}


class Informers(dict):
    """Bound claims `anywhere` and `zoned` in every namespace."""

    def __missing__(self, resource):
        self[resource] = FakeInformer()
        return self[resource]

    def informer(self, resource):
        return self[resource]

    def fill(self):
        for name, terms in VOLUMES.items():
            affinity = {} if terms is None else {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
            self[PERSISTENTVOLUMES].put({"metadata": {"name": name}, "spec": affinity})
            for namespace in NAMESPACES:
                metadata = {
                    "name": name,
                    "namespace": namespace,
                    "annotations": {"pv.kubernetes.io/bind-completed": "yes"},
                }
                self[PERSISTENTVOLUMECLAIMS].put({"metadata": metadata, "spec": {"volumeName": name}})
        return self


class World:
    """One random cluster, twice."""

    def __init__(self, build, source):
        self.build, self.dice, self.counter = build, Dice(source), 0
        names = [f"n{index}" for index in range(self.dice.pick([2, 4, 7]))]
        self.nodes = {name: self.dice.node(build, name) for name in names}
        self.core = build.core(self.nodes.values(), seed=1)
        for name, labels in NAMESPACES.items():
            self.core.table.set_namespace(name, labels)
        self.core.table.followers.append(self.core.framework)
        informers = Informers().fill()
        for node in self.nodes.values():
            informers[NODES].put(node)
        asyncio.run(self.core.framework.start(SchedulerHandle(None, informers, FakeClock(), lambda _: None)))
        self.oracle, self.changed = Oracle(self.nodes, NAMESPACES, VOLUMES), set()
        self.templates = [self.dice.template(names) for _ in range(3)]

    def place(self, template, left):
        """Place one pod and compare; return whether it found a node."""
        self.counter += 1
        pod = self.build.pod(f"p{self.counter}", **copy.deepcopy(template))
        feasible = self.oracle.feasible(pod)
        chosen = self.core.place(pod, left)
        assert (chosen in feasible) if feasible else not chosen.startswith("n"), (chosen, feasible, pod)
        if feasible:
            self.oracle.placed.append((pod, chosen))
        return bool(feasible)

    def disturb(self):
        """Change something from outside: a pod goes, or is going; a node changes, or comes back otherwise."""
        dice, placed = self.dice, self.oracle.placed
        if placed and dice.one_in(2):
            pod, place = placed.pop(dice.source.randrange(len(placed)))
            self.core.table.remove_pod(pod["metadata"]["uid"])
            if dice.one_in(2):
                going = copy.deepcopy(pod)
                going["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
                self.core.add(going, place)
                placed.append((going, place))
        elif dice.one_in(2):
            name = dice.pick(sorted(self.nodes))
            self.changed.add(name)
            self.nodes[name] = dice.node(self.build, name)
            self.core.table.set_node(self.nodes[name])

    def run(self):
        found = 0
        for _ in range(4):
            template, count = self.dice.pick(self.templates), self.dice.pick([1, 2, 5])
            found += sum(self.place(template, left) for left in reversed(range(count)))
            self.disturb()
        return found


def test_the_scheduler_agrees_with_brute_force(build):
    """A pod goes to a node that all rules allow, and waits only when there is none."""
    placed = pods = 0
    for seed in range(FIRST, FIRST + CLUSTERS):
        world = World(build, random.Random(seed))
        try:
            placed += world.run()
        except (AssertionError, WindlassError) as error:
            pytest.fail(f"WINDLASS_ORACLE_FIRST={seed}: {error}")
        pods += world.counter
    assert pods > 3 * CLUSTERS
    assert 0.2 < placed / pods < 0.95, "the clusters test little: nearly all pods fit, or nearly none"
    print(f"{CLUSTERS} clusters, {pods} pods, {placed} placed, no difference")


@settings(max_examples=examples(25), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(source=st.randoms(use_true_random=False))
def test_no_pod_is_bound_beyond_allocatable_or_against_a_rule(build, source):
    """The same, with Hypothesis looking for the smallest cluster that goes wrong."""
    world = World(build, source)
    world.run()
    for name in world.nodes.keys() - world.changed:
        allocatable, there = world.nodes[name]["status"]["allocatable"], world.oracle.on(name)
        assert len(there) <= int(allocatable["pods"])
        for resource in ("cpu", "memory"):
            used = sum(amount(resource, requests(pod)[resource]) for pod in there)
            assert used <= amount(resource, allocatable[resource])

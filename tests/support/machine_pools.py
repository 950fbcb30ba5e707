"""A test cluster with the pools' controller, and a cloud in memory. This module is also the provider's plugin."""

import asyncio
import json
import sys
import threading
from dataclasses import dataclass, replace

from tests.support.pods import pod_manifest
from windlass import hookimpl
from windlass.aio import first
from windlass.objects import find_condition
from windlass_pools import NewMachine, ProviderRegistration, controller, plugin
from windlass_pools.names import POOLS

CLOUDS = []


@hookimpl(optionalhook=True)
def register_machine_providers():
    return [ProviderRegistration("memory", lambda context: MemoryProvider(CLOUDS[-1], context))]


@dataclass
class Instance:
    machine: NewMachine
    mark: tuple
    listed_from: float


class Cloud:
    """`errors` makes a method fail, and `after` makes it fail after its effect. `most` is the most machines at a time."""

    def __init__(self):
        self.machines = {}
        self.calls = []
        self.errors = {}
        self.after = {}
        self.extra_names = []
        self.list_delay = 0
        self.most = 0
        self.credentials = None
        self.now = lambda: 0.0
        self.on_call = lambda _method: None
        self.on_create = self.on_delete = lambda _name: None
        self._lock = threading.Lock()

    def add(self, machine, mark):
        with self._lock:
            self.machines[machine.name] = Instance(machine, mark, self.now() + self.list_delay)
            self.most = max(self.most, len(self.machines))
        self.on_create(machine.name)

    def called(self, method):
        return [name for called, name in self.calls if called == method]


class MemoryProvider:
    def __init__(self, cloud, context):
        self._cloud = cloud
        self._mark = context.cluster, context.pool, context.settings.get("region")
        cloud.credentials = context.credentials

    def _begin(self, method, name):
        self._cloud.calls.append((method, name))
        self._cloud.on_call(method)
        if method in self._cloud.errors:
            raise self._cloud.errors[method]

    def create(self, machine):
        self._begin("create", machine.name)
        self._cloud.add(machine, self._mark)
        if "create" in self._cloud.after:
            raise self._cloud.after["create"]

    def delete(self, name):
        self._begin("delete", name)
        found = self._cloud.machines.get(name)
        if found and found.mark == self._mark:
            del self._cloud.machines[name]
            self._cloud.on_delete(name)

    def list(self):
        self._begin("list", "")
        machines = dict(self._cloud.machines)
        own = [
            name for name, one in machines.items() if one.mark == self._mark and one.listed_from <= self._cloud.now()
        ]
        return own + self._cloud.extra_names


def pool_manifest(name="cpu", *, provider=None, **spec):
    spec = {"maximum": 3, "resources": {"cpu": "4", "memory": "8Gi"}, "idleSeconds": 20, **spec}
    spec["provider"] = {"name": "memory", "listDelaySeconds": 5, **(provider or {})}
    return {"apiVersion": POOLS.api_version, "kind": "MachinePool", "metadata": {"name": name}, "spec": spec}


def requesting(name, cpu="3", more=None, **fields):
    """Return a pod that requests CPUs, and `more` resources."""
    resources = {"limits": {"cpu": cpu, **(more or {})}}
    return pod_manifest(name, container={"resources": resources}, terminationGracePeriodSeconds=0, **fields)


def workload(kind, name, cpu="3", *, pod=None, metadata=None, **spec):
    """Return a Deployment, a DaemonSet or a Job. `pod` adds to the spec of its pods."""
    template = {"metadata": {"labels": {"app": name}}, "spec": requesting(name, cpu, **(pod or {}))["spec"]}
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
    else:
        spec["selector"] = {"matchLabels": {"app": name}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    metadata = {"name": name, **(metadata or {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": {"template": template, **spec}}


class Pooled:
    """The cluster, on a virtual clock. Machines boot when the test calls `boot`."""

    def __init__(self, factory, monkeypatch):
        self.cloud = Cloud()
        self.wrap_client = lambda client: client
        self.has_rival = False
        self.context = None
        self._factory = factory
        self._booted = set()
        self._death = None
        monkeypatch.setattr(f"{__name__}.CLOUDS", [self.cloud])
        run = controller.PoolController.run

        async def run_each_leader(first_one):
            self.context = first_one._context
            self.cloud.now = self.context.clock.monotonic
            while True:
                self._death = asyncio.Event()
                context = replace(self.context, client=self.wrap_client(self.context.client))
                leader = controller.PoolController(context, first_one._registrations, first_one._owners)
                await first(run(leader), self._death.wait())

        async def run_all(first_one):
            await first(run_each_leader(first_one), *([run(first_one)] if self.has_rival else []))

        monkeypatch.setattr(controller.PoolController, "run", run_all)

    def start(self, *manifests, nodes=0, **options):
        self.cluster = self._factory(
            virtual_clock=True, nodes=nodes, plugins=[plugin, sys.modules[__name__]], **options
        )
        self.cluster.wait_for("serviceaccounts", "default")
        self.apply(*manifests)
        return self.cluster

    def apply(self, *manifests, seconds=2):
        self.cluster.apply(*manifests)
        self.cluster.advance(seconds)

    def kill(self):
        """End the controller, in the cluster's loop. The next one remembers nothing."""
        self._death.set()

    def change_leader(self):
        async def kill(_client):
            self.kill()

        self.cluster.run(kill)

    def boot(self, **options):
        """Start an agent for each machine that has none, and return their names."""
        names = sorted(self.cloud.machines.keys() - self._booted)
        self._booted.update(names)
        self.cloud.on_delete = lambda name: name in self._booted and self.cluster.stop_node(name)
        for name in names:
            self.cluster.add_node({"name": name, "cpu": "4", "memory": "8Gi", "pods": 110, **options})
        for name in names:
            self.cluster.wait_for("nodes", name, lambda node: node.get("status", {}).get("allocatable"))
        self.cluster.advance(3)
        return names

    def status(self, pool="cpu"):
        return self.cluster.get(POOLS, pool).get("status", {})

    def phases(self, pool="cpu"):
        return [machine["phase"] for machine in self.status(pool).get("machines", ())]

    def wait_of(self, name, plural="pods"):
        conditions = self.cluster.get(plural, name).get("status", {}).get("conditions")
        return (find_condition(conditions, "NodeExpected") or {}).get("reason")

    def problems(self):
        response = self.cluster.run(lambda client: client.raw("GET", "/windlass.dev/diagnosis"))
        return {problem["reason"]: problem for problem in json.loads(response.body)["problems"]}

    def tokens(self):
        return [one for one in self.cluster.list("secrets", "kube-system") if one["type"].startswith("bootstrap")]


def local_volume(node, **spec):
    """Return a PersistentVolume on a node's disk, for the claim default/data."""
    rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "manual",
        "local": {"path": "/data"},
        "claimRef": {"namespace": "default", "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}},
        **spec,
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}, "spec": spec}

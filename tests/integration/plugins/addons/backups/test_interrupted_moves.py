"""A seeded property test: the controller dies at random writes, while the real controllers and the scheduler race it."""

import random
from contextlib import suppress
from types import SimpleNamespace

import pytest

from tests.support.volume_moves import CONTROLLERS, FakeTasks, claim, workload
from windlass import NotFoundError
from windlass.apis.resources import DEPLOYMENTS, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STATEFULSETS
from windlass.client import InformerFactory
from windlass.testing.clock import FakeClock
from windlass_backups.lookups import by_name, find, items
from windlass_backups.moves.controller import MoveController
from windlass_backups.moves.model import claim_names, is_old_copy
from windlass_backups.names import BACKUPS, MOVES, RESTORES
from windlass_kinds.objects.volumes import MADE_BY_NODE

pytestmark = pytest.mark.windlass(
    nodes=3, virtual_clock=True, controllers=CONTROLLERS, disabled=["admission_plugins/VolumeBackupAdmission"]
)
MAX_STEPS = 300


class Killed(BaseException):
    """The manager has died."""


class DyingClient:
    """Dies right before or right after a write."""

    def __init__(self, client, rng):
        self._client, self._rng = client, rng

    def __getattr__(self, name):
        async def write(*arguments, **options):
            if self._rng.random() < 0.2:
                raise Killed
            result = await getattr(self._client, name)(*arguments, **options)
            if self._rng.random() < 0.8:
                raise Killed
            return result

        return getattr(self._client, name) if name in ("get", "list") else write


class World:
    """An application that writes the next number to both of its volumes whenever it has a node."""

    def __init__(self, cluster, seed):
        self.cluster, self.rng, self.namespace = cluster, random.Random(seed), f"seed-{seed}"
        self.tasks = FakeTasks()
        kind = ("StatefulSet", "Deployment")[seed % 2]
        self.claims = ["data-db-0", "log-db-0"]
        own = [claim(name, labels={"own": "label"}, annotations={"own": "annotation"}) for name in self.claims]
        cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}})
        self.create(*own, workload(kind, *(["data", "log"] if kind == "StatefulSet" else self.claims)))
        cluster.wait_for(
            f"{kind.lower()}s", "db", lambda db: db["status"].get("readyReplicas"), namespace=self.namespace
        )
        self.old = [self.get("persistentvolumeclaims", name)["spec"]["volumeName"] for name in self.claims]
        self.tasks.data = dict.fromkeys(self.old, 0)
        self.written = 0

    def create(self, *objects):
        self.cluster.apply(*({**obj, "metadata": {**obj["metadata"], "namespace": self.namespace}} for obj in objects))

    def request(self, kind, name, **spec):
        self.create({"apiVersion": MOVES.api_version, "kind": kind, "metadata": {"name": name}, "spec": spec})

    def get(self, plural, name):
        return self.cluster.get(plural, name, self.namespace)

    async def run_application(self, client, *, may_lose):
        """A pod must find the last write, or after an accepted loss the backup, and never an empty volume."""
        claims = by_name(await items(client, PERSISTENTVOLUMECLAIMS, self.namespace))
        for pod in await items(client, PODS, self.namespace):
            if not claim_names(pod) or not pod["spec"].get("nodeName"):
                continue
            if claims != by_name(await items(client, PERSISTENTVOLUMECLAIMS, self.namespace)):
                return
            volumes = [claims[name]["spec"]["volumeName"] for name in self.claims]
            found = {self.tasks.data.get(volume) for volume in volumes}
            assert found == {self.written} or (may_lose and found == {0} and set(volumes).isdisjoint(self.old))
            self.written += 1
            self.tasks.data |= dict.fromkeys(volumes, self.written)

    async def reconcile(self, client):
        """Run a new controller, which remembers nothing."""
        informers = InformerFactory(client, FakeClock())
        for resource in (BACKUPS, RESTORES, NODES, PERSISTENTVOLUMES, STATEFULSETS, DEPLOYMENTS):
            cached = await items(client, resource, self.namespace if resource.namespaced else "")
            informers.informer(resource).list = lambda _namespace="", cached=cached: cached
        context = SimpleNamespace(client=DyingClient(client, self.rng), informers=informers, clock=FakeClock())
        with suppress(Killed):
            await MoveController(context).reconcile(self.namespace)

    def run_move(self, *, may_lose, cancel_in):
        """Return the last phase."""
        phase = None

        async def step(client):
            await self.reconcile(client)
            await self.run_application(client, may_lose=may_lose)
            if self.rng.random() < 0.5:
                await self.tasks.finish(client, self.namespace)
            if phase == cancel_in:
                with suppress(NotFoundError):
                    await client.delete(MOVES, "move", self.namespace)
            return await find(client, MOVES, "move", self.namespace)

        for _ in range(MAX_STEPS):
            move = self.cluster.run(step)
            phase = move.get("status", {}).get("phase", "Pending") if move else phase
            if not move or (phase in ("Succeeded", "Failed") and not move["metadata"].get("finalizers")):
                return phase
            if self.rng.random() < 0.5:
                self.cluster.advance(0.5)
        raise AssertionError(f"the move is stuck: {move.get('status')}")


@pytest.mark.parametrize("seed", [0, 2, 5, 7, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(8, 16))])
def test_no_pod_ever_gets_an_empty_or_outdated_volume(windlass_module_cluster, seed):
    world = World(windlass_module_cluster, seed)
    cluster, scenario = world.cluster, ("live", "lost", "failure", "cancel")[seed // 2 % 4]
    for name in world.claims:
        world.request("VolumeBackup", name, claimName=name)
    cluster.run(lambda client: world.tasks.finish(client, world.namespace))
    failing = world.rng.choice(["-first", "-check", "-last", "-new"])
    world.tasks.fails = lambda task: scenario == "failure" and task["metadata"]["name"].endswith(failing)
    cancel_in = world.rng.choice(["Preparing", "Stopping", "Copying", "Switching"]) if scenario == "cancel" else ""
    world.request("VolumeMove", "move", claimName="data-db-0", fromBackup=scenario == "lost")

    phase = world.run_move(may_lose=scenario == "lost", cancel_in=cancel_in)

    cluster.advance(10)
    cluster.run(lambda client: world.run_application(client, may_lose=scenario == "lost"))
    claims = cluster.list("persistentvolumeclaims", world.namespace)
    (pod,) = cluster.list("pods", world.namespace)
    volumes = [cluster.get("persistentvolumes", found["spec"]["volumeName"]) for found in claims]
    assert [found["metadata"]["name"] for found in claims] == world.claims
    assert all(found["metadata"]["labels"]["own"] and found["metadata"]["annotations"]["own"] for found in claims)
    assert pod["status"]["phase"] == "Running"
    assert {volume["metadata"]["annotations"][MADE_BY_NODE] for volume in volumes} == {pod["spec"]["nodeName"]}
    old = [cluster.get("persistentvolumes", name) for name in world.old]
    if scenario != "cancel":
        assert phase == ("Failed" if scenario == "failure" else "Succeeded")
    if phase == "Succeeded":
        assert all(map(is_old_copy, old))
        assert old[0]["metadata"]["annotations"][MADE_BY_NODE] != pod["spec"]["nodeName"]
    else:
        assert old == volumes
    all_volumes = cluster.list("persistentvolumes")
    own = [volume for volume in all_volumes if volume["spec"]["claimRef"]["namespace"] == world.namespace]
    assert len(own) == (4 if phase == "Succeeded" else 2)
    cluster.delete("namespaces", world.namespace)


def test_move_fails_without_its_admission_plugin(windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0, controllers=["volume-move"], disabled=["admission_plugins/VolumeMove"])
    common = {"apiVersion": MOVES.api_version, "metadata": {"name": "main"}}
    cluster.apply(common | {"kind": "BackupRepository", "spec": {"url": "/backups", "secretName": "main"}})
    cluster.apply(common | {"kind": "VolumeMove", "spec": {"claimName": "data"}})
    cluster.wait_for("volumemoves", "main", lambda move: move.get("status", {}).get("reason") == "NoAdmission")

"""Kills the pools' controller before or after each of its steps, which are its writes and the provider's calls.

Half of the seeds count the steps from the pool's creation, and half from its deletion. Random kills follow the first. A
seed also chooses the provider's faults, and whether a second controller runs beside the first, as if the lease had
failed. Machines are bare Node objects here.
"""

import asyncio
import random

import pytest

from tests.support.machine_pools import local_volume, pool_manifest, requesting
from windlass.apis.resources import NODES, PODS
from windlass.client import Client
from windlass_pools.names import POOLS

pytestmark = pytest.mark.filterwarnings("ignore::windlass.testing.cluster.PluginEffectWarning")
MAXIMUM = 2
STEPS_OF_WORK = 20
STEPS_OF_DELETION = 12
"""No life has fewer of either."""
LATER_KILLS = 0.08
MAX_KILLS = 4
FAULTY_TURNS = 5
MAX_TURNS = 200
IN_CI = (6, 9, 11, 55, 68)
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "cloud", "namespace": "kube-system"}}


class Killer:
    """Stands between the controller and both the API server and the cloud."""

    def __init__(self, pooled, seed):
        self.steps = 0
        self.kills = 0
        self.is_pool_deleted = False
        self._pooled = pooled
        self.counts_deletion = seed >= 50
        self._first = seed // 2 % (STEPS_OF_DELETION if self.counts_deletion else STEPS_OF_WORK)
        self._is_after = seed % 2
        self._random = random.Random(seed)
        pooled.wrap_client = self._wrap
        pooled.cloud.on_call = self._on_call

    def _moment(self):
        """Return None to let a step pass, or else whether to kill after it."""
        if self.counts_deletion and not self.is_pool_deleted:
            return None
        self.steps += 1
        if self.kills >= MAX_KILLS:
            return None
        if self.kills:
            return self._random.random() < 0.5 if self._random.random() < LATER_KILLS else None
        return bool(self._is_after) if self.steps > self._first else None

    def _kill(self):
        self.kills += 1
        self._pooled.kill()

    def _on_call(self, method):
        """The call goes on in its thread, as a request to a vendor would."""
        if method != "list" and self._moment() is not None:
            self._loop.call_soon_threadsafe(self._kill)

    def _wrap(self, client):
        self._loop = asyncio.get_running_loop()
        transport = client.transport
        killer = self

        class Mortal:
            stream = transport.stream

            async def request(self, request):
                moment = None if request.method == "GET" else killer._moment()
                response = await transport.request(request) if moment is not False else None
                if moment is not None:
                    killer._kill()
                    await asyncio.Event().wait()
                return response

        return Client(Mortal(), fence=client.fence)


def join(pooled, name):
    ready = {"type": "Ready", "status": "True"}
    status = {"conditions": [ready], "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "9"}}
    status["nodeInfo"] = {"kubeletVersion": "v1"}

    async def register(client):
        await client.create(NODES, {"metadata": {"name": name}, "status": status})
        node = await client.get(NODES, name)
        taints = [taint for taint in node["spec"].get("taints", ()) if "not-ready" not in taint["key"]]
        await client.patch(NODES, name, {"spec": {"taints": taints}})

    pooled.cluster.run(register)


def run_pods(pooled, choice):
    """Let three pods run and end, while the provider has faults. Return the machine on which one leaves a volume."""
    cluster, cloud = pooled.cluster, pooled.cloud
    cluster.apply(*(requesting(name) for name in "abc"))
    seen = set()
    with_data = ""
    for turn in range(MAX_TURNS):
        is_faulty = turn < FAULTY_TURNS and choice.random() < 0.3
        fault = choice.choice(["after", "create", "delete", "list"]) if is_faulty else ""
        cloud.after = {"create": OSError("reset")} if fault == "after" else {}
        cloud.errors = {fault: OSError("down")}
        cluster.advance(4)
        for name in sorted(cloud.machines.keys() - seen):
            seen.add(name)
            if choice.random() < 0.85:
                join(pooled, name)
        for pod in cluster.list(PODS):
            if pod["spec"].get("nodeName") and choice.random() < 0.7:
                if not with_data:
                    with_data = pod["spec"]["nodeName"]
                    cluster.apply(local_volume(with_data))
                cluster.delete(PODS, pod["metadata"]["name"])
        if not cluster.list(PODS):
            cloud.errors, cloud.after = {}, {}
            return with_data
    raise AssertionError(f"pods still wait: {pooled.status()}")


def live(pooled, seed, killer):
    """Run the pods. Then delete the pool with its Secret, and at last the volume."""
    choice = random.Random(seed)
    pooled.cloud.list_delay = choice.choice([0, 5])
    # A rival could take all of the deletion's few steps, and leave none at which to kill.
    pooled.has_rival = choice.random() < 0.25 and not killer.counts_deletion
    pool = pool_manifest(maximum=MAXIMUM, idleSeconds=5, joinTimeoutSeconds=20, provider={"secretName": "cloud"})
    cluster = pooled.start(SECRET, pool, controllers=["pools", "serviceaccount"])
    with_data = run_pods(pooled, choice)
    cluster.advance(choice.choice([0, 8, 20]))
    cluster.delete("secrets", "cloud", "kube-system")
    killer.is_pool_deleted = True
    cluster.delete(POOLS, "cpu")
    cluster.advance(15)
    assert with_data in pooled.cloud.machines
    cluster.delete("persistentvolumes", "data")
    cluster.patch("persistentvolumes", "data", {"metadata": {"finalizers": None}})
    cluster.wait_for(POOLS, "cpu", lambda found: not found, seconds=1200)


@pytest.mark.parametrize("seed", range(100), ids=lambda seed: f"{'ci' if seed in IN_CI else 'release'}-{seed}")
def test_no_machine_leaks(pooled, seed, monkeypatch):
    monkeypatch.setattr("windlass_pools.pool.CALL_SECONDS", 15)  # a dead manager's entries expire sooner
    killer = Killer(pooled, seed)
    live(pooled, seed, killer)
    cloud = pooled.cloud
    assert killer.kills
    assert cloud.machines == {}
    assert cloud.most <= MAXIMUM
    assert len(set(cloud.called("create"))) == len(cloud.called("create"))
    assert pooled.cluster.list(NODES) == pooled.cluster.list("secrets", "kube-system") == []

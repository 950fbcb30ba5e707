"""Kills the pools' controller before or after each of its steps, which are its writes and the provider's calls.

Seed N kills it at step N // 2 of a pool's life, and at random later steps. The seed also chooses the provider's faults,
and whether a second controller runs beside the first, as if the lease had failed. Machines are bare Node objects here.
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
LATER_KILLS = 0.08
IN_CI = (6, 9, 11, 26, 47)
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "cloud", "namespace": "kube-system"}}


class Killer:
    """Stands between the controller and both the API server and the cloud."""

    def __init__(self, pooled, seed):
        self.steps = 0
        self.kills = 0
        self._pooled = pooled
        self._first, self._is_after = divmod(seed, 2)
        self._random = random.Random(seed)
        pooled.wrap_client = self._wrap
        pooled.cloud.on_call = self._on_call

    def _moment(self):
        """Return None to let a step pass, or else whether to kill after it."""
        self.steps += 1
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


def live(pooled, seed):
    """Run two pods, of which one leaves a volume. Then delete the pool, and at last the volume."""
    choice = random.Random(seed)
    cloud = pooled.cloud
    cloud.list_delay = choice.choice([0, 5])
    pooled.has_rival = choice.random() < 0.25
    killer = Killer(pooled, seed)
    pool = pool_manifest(maximum=MAXIMUM, idleSeconds=5, joinTimeoutSeconds=20, provider={"secretName": "cloud"})
    cluster = pooled.start(SECRET, pool, controllers=["pools", "serviceaccount"])
    cluster.apply(*(requesting(name) for name in "abc"))
    seen = set()
    with_data = ""
    for turn in range(12):
        is_flaky = turn < 4 and choice.random() < 0.2
        cloud.after = {"create": OSError("reset")} if is_flaky else {}
        cloud.errors = {choice.choice(["create", "delete", "list"]): OSError("down")} if choice.random() < 0.1 else {}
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
    cloud.errors = {}
    for pod in cluster.list(PODS):
        cluster.delete(PODS, pod["metadata"]["name"])
    cluster.delete("secrets", "cloud", "kube-system")
    cluster.delete(POOLS, "cpu")
    cluster.advance(30)
    if with_data:
        assert with_data in cloud.machines
        cluster.delete("persistentvolumes", "data")
        cluster.patch("persistentvolumes", "data", {"metadata": {"finalizers": None}})
    cluster.wait_for(POOLS, "cpu", lambda found: not found, seconds=1200)
    return killer


@pytest.mark.parametrize("seed", range(100), ids=lambda seed: f"{'ci' if seed in IN_CI else 'release'}-{seed}")
def test_no_machine_leaks(pooled, seed):
    killer = live(pooled, seed)
    print(f"STAT steps={killer.steps} kills={killer.kills} creates={len(pooled.cloud.called('create'))}")
    cloud = pooled.cloud
    assert cloud.machines == {}
    assert cloud.most <= MAXIMUM
    assert len(set(cloud.called("create"))) == len(cloud.called("create"))
    assert pooled.cluster.list(NODES) == pooled.cluster.list("secrets", "kube-system") == []

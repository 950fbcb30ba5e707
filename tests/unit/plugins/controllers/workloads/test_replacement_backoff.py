"""Workloads whose pods keep ending because of a container's own restart policy."""

from unittest.mock import Mock

import pytest

from tests.support.workloads import workload
from windlass.apis.resources import DAEMONSETS, PODS, REPLICASETS, STATEFULSETS
from windlass.clock import rfc3339
from windlass.testing.clock import FakeClock
from windlass_controllers.daemonset.controller import DaemonSetController
from windlass_controllers.replacement_backoff import ReplacementBackoff
from windlass_controllers.replicaset.controller import ReplicaSetController
from windlass_controllers.statefulset.controller import StatefulSetController


def owner_with(**container):
    return {**workload(**container), "metadata": {"uid": "web", "generation": 1}}


def test_only_repeated_early_ends_are_delayed():
    clock = FakeClock()
    backoff = ReplacementBackoff(Mock(clock=clock))
    owner = owner_with(restartPolicy="Never")

    def end(*uids, of=owner, after=0, **status):
        metadata = {"name": "web", "creationTimestamp": rfc3339(clock.now())}
        clock.move(after)
        pods = [{"metadata": {"uid": uid, **metadata}, "status": {"phase": "Failed", **status}} for uid in uids]
        return max(backoff.delays("web", of, pods).values(), default=0)

    assert end(*"12345") == 0
    assert [end(uid) for uid in "abcdef"] == [0, 10, 20, 40, 60, 60]
    assert end("f", after=15) == 45
    assert end("evicted", reason="Evicted") == 0
    assert end("old", after=61) == 0
    assert end("ordinary", of=owner_with()) == 0
    clock.move(300)
    assert [end(uid) for uid in "ghi"] == [0, 0, 10]
    owner["metadata"]["generation"] = 2
    assert end("i") == 0


@pytest.mark.parametrize(
    ("kind", "resource", "build", "phase"),
    [
        ("ReplicaSet", REPLICASETS, ReplicaSetController, "Failed"),
        ("StatefulSet", STATEFULSETS, StatefulSetController, "Failed"),
        ("DaemonSet", DAEMONSETS, DaemonSetController, "Succeeded"),
    ],
)
async def test_a_controller_replaces_a_pod_after_its_delay(cluster, monkeypatch, kind, resource, build, phase):
    delays = {}
    syncs = []

    def delays_of(_self, _key, _workload, pods):
        syncs.extend(pod for pod in pods if pod["status"]["phase"] == phase)
        return dict(delays)

    async def running():
        return [pod["metadata"] for pod in await cluster.items(PODS) if pod["status"]["phase"] == "Running"]

    async def has_synced():
        return len(syncs) > 3

    monkeypatch.setattr(ReplacementBackoff, "delays", delays_of)
    cluster.run_controllers(build)
    await cluster.client.create(resource, workload(kind), "default")
    (first,) = await cluster.eventually(running)
    delays[first["uid"]] = 0.01
    await cluster.client.patch(PODS, first["name"], {"status": {"phase": phase}}, "default", subresource="status")
    await cluster.eventually(has_synced)
    assert [pod["metadata"]["uid"] for pod in await cluster.items(PODS)] == [first["uid"]]
    delays.clear()
    (second,) = await cluster.eventually(running)
    assert second["uid"] != first["uid"]

"""Whole clusters on a virtual clock: Events, the watch history and what belongs to a deleted CRD do not stay."""

import pytest
from prometheus_client import generate_latest

from windlass.apis.resources import CONFIGMAPS
from windlass.apiserver.controllers import retention
from windlass.errors import GoneError
from windlass.store.cache import history
from windlass.testing.cluster import ClusterOptions, InProcessCluster

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: mayflies.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {plural: mayflies, kind: Mayfly}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""
QUOTA = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {count/mayflies.example.org: '5'}}}"


def running(directory, *controllers):
    options = ClusterOptions(nodes=0, virtual_clock=True, controllers=controllers, scheduler=False)
    return InProcessCluster(directory, options)


def event(name, time):
    about = {"kind": "Pod", "namespace": "default", "name": "web"}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name},
        "involvedObject": about,
        "lastTimestamp": time,
    }


def test_events_expire_after_their_last_change_whatever_their_timestamps(tmp_path, monkeypatch):
    monkeypatch.setattr(retention, "EVENT_SECONDS", 300)
    with running(tmp_path, "podgc") as cluster:
        cluster.apply(event("future", "2999-01-01T00:00:00Z"), event("repeated", "1999-01-01T00:00:00Z"))
        cluster.advance(290)
        assert len(cluster.list("events")) == 2
        cluster.patch("events", "repeated", {"count": 2})
        cluster.advance(140)
        assert [one["metadata"]["name"] for one in cluster.list("events")] == ["repeated"]
        cluster.advance(290)
        assert not cluster.list("events")


def test_old_changes_leave_the_watch_history_except_for_the_newest(tmp_path, monkeypatch):
    monkeypatch.setattr(history, "MIN_HISTORY_CHANGES", 1)

    def next_after(obj):
        async def watch(client):
            async for found in client.watch(CONFIGMAPS, "default", resource_version=obj["metadata"]["resourceVersion"]):
                return found.object["metadata"]["name"]

        return cluster.run(watch)

    with running(tmp_path, "podgc") as cluster:
        a, b, _ = cluster.apply(*(f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}" for name in "abc"))
        cluster.advance(retention.HISTORY_SECONDS - 10)
        assert next_after(a) == "b"
        cluster.advance(2 * retention.INTERVAL_SECONDS + 10)
        assert next_after(b) == "c"
        with pytest.raises(GoneError):
            next_after(a)


def test_a_deleted_definition_leaves_no_informer_cache_or_metric_series(tmp_path, monkeypatch):
    caches = []
    monkeypatch.setattr(retention.Retention, "__init__", noting_cache(retention.Retention.__init__, caches))
    with running(tmp_path, "garbagecollector", "resourcequota") as cluster:
        for _ in range(2):  # it is followed again when it returns
            cluster.apply(DEFINITION, "{apiVersion: example.org/v1, kind: Mayfly, metadata: {name: one}}", QUOTA)
            cluster.wait_for("resourcequotas", "q", lambda found: "1" in found["status"].get("used", {}).values())
            assert b"mayflies" in generate_latest()
            cluster.delete("customresourcedefinitions", "mayflies.example.org")
            cluster.advance(400)
            assert b"mayflies" not in generate_latest()
            assert "example.org/mayflies" not in caches[0].statistics()


def noting_cache(init, caches):
    def noting(self, backend):
        caches.append(backend.cache)
        init(self, backend)

    return noting

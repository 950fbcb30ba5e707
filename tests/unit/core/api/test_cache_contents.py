"""The watch cache, which follows the store change by change, has what a server would read that starts now."""

import asyncio

from windlass.store.cache.watchcache import WatchCache
from windlass.testing.kinds import builtin_scheme

DEFAULT = "/api/v1/namespaces/default"
EVENT = {
    "metadata": {"name": "seen"}, "reportingController": "tests", "reportingInstance": "one", "action": "Look",
    "reason": "Seen", "type": "Normal", "eventTime": "2026-01-01T00:00:00.000000Z",
    "regarding": {"kind": "Pod", "name": "web", "namespace": "default"},
}  # fmt: skip
SCALER = {
    "metadata": {"name": "more"},
    "spec": {
        "maxReplicas": 3,
        "targetCPUUtilizationPercentage": 50,
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    },
}


def contents(cache):
    found = {}
    for kind in builtin_scheme():
        for one in cache.kind_cache(kind).select():
            seen = (one.encoded, one.labels, one.selectable, one.revision, one.create_revision)
            found[kind.storage_prefix, one.position] = seen
    return found


async def test_incremental_updates_equal_a_full_read(api, make):
    labelled = make.pod()
    labelled["metadata"]["labels"] = {"app": "web"}
    await api.ok("POST", f"{DEFAULT}/pods", labelled)
    await api.ok("POST", f"{DEFAULT}/pods/web/binding", {"metadata": {"name": "web"}, "target": {"name": "node1"}})
    await api.ok("POST", f"{DEFAULT}/configmaps", make.config_map())
    await api.ok("PUT", f"{DEFAULT}/configmaps/one", make.config_map(labels={"changed": "yes"}))
    await api.ok("POST", "/apis/events.k8s.io/v1/namespaces/default/events", EVENT)
    await api.ok("POST", "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", SCALER)
    await api.cache.read_barrier(5)
    read = WatchCache(api.store, builtin_scheme(), api.clock)
    follower = asyncio.create_task(read.run())
    await read.wait_synced()
    assert contents(api.cache) == contents(read)
    follower.cancel()
    await asyncio.wait((follower,))

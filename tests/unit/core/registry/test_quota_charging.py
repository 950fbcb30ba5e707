"""Quotas under concurrent creates at several API servers: the sum never passes a bound."""

import asyncio
import random
from unittest.mock import AsyncMock

import orjson
import pytest
from structlog.testing import capture_logs

from windlass.admission.chain import AdmissionChain
from windlass.errors import (
    AlreadyExistsError,
    ConflictError,
    ForbiddenError,
    RevisionMismatchError,
    StoreUnavailableError,
    UnknownOutcomeError,
)
from windlass.plugin.interfaces.authn import UserInfo
from windlass.registry.backend import Backend, CacheReader
from windlass.registry.generic.continuation import Snapshots
from windlass.registry.options import Body, Patch, RequestContext, Target
from windlass.registry.registry import Registry
from windlass.store.cache.watchcache import WatchCache
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock
from windlass.testing.kinds import builtin_scheme
from windlass_admission.limit_ranger import LimitRanger
from windlass_api.quota.charging import QuotaLedger
from windlass_kinds.rules.quota_charges import pending_charges


class Servers:
    """API servers over one store, each with a cache of its own."""

    def __init__(self, count=2):
        self.store, self.clock, self.scheme = MemoryStore(), FakeClock(), builtin_scheme()
        self.caches = [WatchCache(self.store, self.scheme, self.clock) for _ in range(count)]
        self.backends = [
            Backend(
                self.store,
                cache,
                self.scheme,
                self.clock,
                AdmissionChain([LimitRanger()]),
                CacheReader(cache, self.scheme),
            )
            for cache in self.caches
        ]
        self.ledgers = [QuotaLedger() for _ in self.backends]
        for backend, ledger in zip(self.backends, self.ledgers, strict=True):
            backend.wrappers.append(ledger)
        self.tasks = []

    async def start(self):
        self.tasks = [asyncio.create_task(cache.run()) for cache in self.caches]
        for cache in self.caches:
            await cache.wait_synced()

    async def stop(self):
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)

    def registry(self, plural, server=0):
        kind = self.scheme.by_resource("", "v1", plural)
        return Registry(kind, self.backends[server], Snapshots(self.clock))

    async def bound(self, name="q", scopes=(), **hard):
        """Make a quota as the controller would have filled it, known to every server."""
        hard = {key.replace("_", "."): bound for key, bound in hard.items()}
        spec = {"hard": hard, "scopes": list(scopes)}
        obj = {"metadata": {"name": name, "namespace": "ns", "uid": name}, "spec": spec,
               "status": {"hard": hard, "used": dict.fromkeys(hard, "0")}}  # fmt: skip
        await self.store.create(f"core/resourcequotas/ns/{name}", orjson.dumps(obj))
        for cache in self.caches:
            await cache.read_barrier(30)

    async def quota(self, name="q"):
        return orjson.loads((await self.store.get(f"core/resourcequotas/ns/{name}")).value)

    async def used(self, name="q"):
        return (await self.quota(name))["status"]["used"]

    async def make(self, plural="configmaps", server=0, dry_run=False, name="x", **body):
        said = {"metadata": {"name": name}, **body}
        return await self.registry(plural, server).create(context(dry_run), "ns", Body(said))

    async def make_pod(self, name, server=0, **requests):
        container = {"name": "c", "image": "i", "resources": {"requests": requests}}
        return await self.make("pods", server, name=name, spec={"containers": [container]})


def context(dry_run=False):
    return RequestContext(UserInfo("admin", ("system:masters",)), dry_run=dry_run)


@pytest.fixture
async def servers():
    made = Servers()
    await made.start()
    yield made
    await made.stop()


async def test_a_namespace_without_quotas_is_not_charged(servers):
    await servers.make()
    await servers.bound(configmaps="1")
    await servers.make(name="y")
    with pytest.raises(ForbiddenError) as refused:
        await servers.make(name="z")
    assert str(refused.value) == (
        'configmaps "z" is forbidden: exceeded quota: q, requested: configmaps=1, used: configmaps=1, limited: configmaps=1'
    )


@pytest.mark.parametrize("seed", range(5))
async def test_concurrent_creates_at_several_servers_never_exceed_a_quota(servers, seed):
    """The first of both bounds that is reached holds; what was charged is what there is."""
    dice = random.Random(seed)
    await servers.bound("cpu", requests_cpu="2", pods="100")
    await servers.bound("pods", pods="12")
    cpus = [dice.choice((100, 250, 700)) for _ in range(24)]
    made = await asyncio.gather(
        *(servers.make_pod(f"p{index}", index % 2, cpu=f"{cpu}m") for index, cpu in enumerate(cpus)),
        return_exceptions=True,
    )
    assert all(isinstance(one, ForbiddenError) for one in made if isinstance(one, Exception)), made
    stored = [cpu for cpu, one in zip(cpus, made, strict=True) if not isinstance(one, Exception)]
    assert sum(stored) <= 2000
    assert len(stored) <= 12
    assert len(stored) == 12 or sum(stored) > 2000 - 700
    cpu, pods = await servers.used("cpu"), await servers.used("pods")
    total = cpu["requests.cpu"]
    assert int(total.removesuffix("m")) * (1 if total.endswith("m") else 1000) == sum(stored)
    assert cpu["pods"] == pods["pods"] == str(len(stored))


async def test_a_failed_create_is_refunded_and_a_dry_run_is_not_charged(servers):
    await servers.bound(configmaps="3")
    await servers.make()
    with pytest.raises(AlreadyExistsError):
        await servers.make()
    await servers.make(name="dry", dry_run=True)
    assert await servers.used() == {"configmaps": "1"}
    assert len(pending_charges(await servers.quota())) == 1


async def test_a_rejection_by_one_quota_takes_nothing_from_the_others(servers):
    await servers.bound("a", configmaps="3")
    await servers.bound("b", configmaps="0")
    with pytest.raises(ForbiddenError, match="exceeded quota: b"):
        await servers.make()
    assert await servers.used("a") == {"configmaps": "0"}


async def test_an_unknown_outcome_keeps_its_charge(servers, monkeypatch):
    await servers.bound(configmaps="3")

    async def lost(key, value, *, guard=None):
        raise UnknownOutcomeError("no answer")

    monkeypatch.setattr(servers.store, "create", lost)
    with pytest.raises(UnknownOutcomeError):
        await servers.make()
    assert await servers.used() == {"configmaps": "1"}


async def test_lowered_usage_applies_despite_a_stale_cache(servers):
    await servers.bound(configmaps="1")
    await servers.make()
    key = "core/resourcequotas/ns/q"
    stored = await servers.store.get(key)
    freed = {**orjson.loads(stored.value), "status": {"hard": {"configmaps": "1"}, "used": {"configmaps": "0"}}}
    await servers.store.update(key, orjson.dumps(freed), revision=stored.revision)
    await servers.make(name="next")
    assert await servers.used() == {"configmaps": "1"}


async def test_updates_are_charged_for_what_they_add(servers):
    """C076."""
    await servers.bound(services="2", services_nodeports="0", services_loadbalancers="0")
    await servers.make("services", spec={"ports": [{"port": 80}]})
    registry = servers.registry("services")

    def patch(spec):
        target = Target(registry.kind, "ns", "x")
        return registry.patch(context(), target, Patch("application/merge-patch+json", Body({"spec": spec})))

    with pytest.raises(ForbiddenError, match=r"requested: services\.nodeports=1, used: services\.nodeports=0"):
        await patch({"type": "NodePort"})
    await patch({"sessionAffinity": "ClientIP"})
    assert (await servers.used())["services"] == "1"


async def test_a_growing_claim_is_charged_for_its_growth(servers):
    await servers.bound(requests_storage="3Gi")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    await servers.make("persistentvolumeclaims", spec=spec)
    registry = servers.registry("persistentvolumeclaims")

    def patch(body, subresource=""):
        target = Target(registry.kind, "ns", "x", subresource)
        return registry.patch(context(), target, Patch("application/merge-patch+json", Body(body)))

    await patch({"status": {"phase": "Bound"}}, "status")
    await patch({"spec": {"resources": {"requests": {"storage": "2Gi"}}}})
    assert await servers.used() == {"requests.storage": "2Gi"}
    with pytest.raises(ForbiddenError, match=r"requested: requests\.storage=2Gi, used: requests\.storage=2Gi"):
        await patch({"spec": {"resources": {"requests": {"storage": "4Gi"}}}})


async def test_a_pod_from_before_its_quota_can_still_be_updated(servers):
    await servers.make_pod("p")
    await servers.bound(limits_cpu="1")
    registry, labels = servers.registry("pods"), Body({"metadata": {"labels": {"a": "b"}}})
    await registry.patch(context(), Target(registry.kind, "ns", "p"), Patch("application/merge-patch+json", labels))
    assert await servers.used() == {"limits.cpu": "0"}


async def test_a_quota_that_is_not_counted_yet_blocks_no_status_update(servers):
    await servers.make("services", spec={"ports": [{"port": 80}]})
    quota = {"metadata": {"name": "q", "namespace": "ns"}, "status": {"hard": {"services": "1"}}}
    await servers.store.create("core/resourcequotas/ns/q", orjson.dumps(quota))
    await servers.caches[0].read_barrier(30)
    registry, change = servers.registry("services"), Body({"metadata": {"annotations": {"a": "b"}}})
    patch = Patch("application/merge-patch+json", change)
    with pytest.raises(ForbiddenError, match="status unknown"):
        await registry.patch(context(), Target(registry.kind, "ns", "x"), patch)
    await registry.patch(context(), Target(registry.kind, "ns", "x", "status"), patch)


async def test_a_quota_does_not_count_cluster_scoped_objects(servers):
    await servers.bound(**{"count/nodes": "0"})
    await servers.registry("nodes").create(context(), "", Body({"metadata": {"name": "n1"}}))
    assert await servers.used() == {"count/nodes": "0"}


async def test_a_dry_run_takes_no_capacity_from_the_next_write(servers):
    await servers.bound(configmaps="3")
    await servers.make(name="dry", dry_run=True)
    assert not servers.ledgers[0].written
    await servers.make()
    assert await servers.used() == {"configmaps": "1"}


@pytest.mark.parametrize("earlier_writes", [0, 1])
async def test_a_deleted_quota_rejects_nothing_despite_a_stale_cache(servers, earlier_writes, monkeypatch):
    await servers.bound(configmaps=str(earlier_writes))
    await servers.stop()  # the caches keep what they have
    monkeypatch.setattr(WatchCache, "read_barrier", AsyncMock())
    if earlier_writes:
        await servers.make(name="earlier")
    stored = await servers.store.get("core/resourcequotas/ns/q")
    await servers.store.delete(stored.key, revision=stored.revision)
    await servers.make()
    assert await servers.store.get("core/configmaps/ns/x")


async def test_a_write_whose_charge_always_conflicts_is_not_stored(servers, monkeypatch):
    await servers.bound(configmaps="3")
    monkeypatch.setattr(servers.store, "update", AsyncMock(side_effect=RevisionMismatchError("changed")))
    with pytest.raises(ConflictError):
        await servers.make()
    assert await servers.store.get("core/configmaps/ns/x") is None


async def test_a_failed_refund_is_logged_and_does_not_replace_the_error(servers, monkeypatch):
    async def exists(*_args, **_kwargs):
        monkeypatch.setattr(servers.store, "update", AsyncMock(side_effect=StoreUnavailableError("down")))
        raise AlreadyExistsError("x")

    await servers.bound(configmaps="3")
    monkeypatch.setattr(servers.store, "create", exists)
    with capture_logs() as logs, pytest.raises(AlreadyExistsError):
        await servers.make()
    assert [one["event"] for one in logs] == ["quota_not_refunded"]


async def test_containers_must_specify_resources_that_a_quota_limits(servers):
    await servers.bound(limits_cpu="4", requests_memory="1Gi")
    with pytest.raises(ForbiddenError) as refused:
        await servers.make_pod("p", cpu="1")
    assert str(refused.value) == (
        'pods "p" is forbidden: failed quota: q: must specify limits.cpu for: c; requests.memory for: c'
    )


async def patch_pod(servers, subresource, body):
    registry = servers.registry("pods")
    target = Target(registry.kind, "ns", "p", subresource)
    return await registry.patch(context(), target, Patch("application/strategic-merge-patch+json", Body(body)))


async def resize(servers, cpu):
    return await patch_pod(
        servers, "resize", {"spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]}}
    )


async def test_a_resize_is_charged_even_after_an_infeasible_one(servers):
    await servers.bound(requests_cpu="3")
    await servers.make_pod("p", cpu="1")
    await resize(servers, "2")
    assert await servers.used() == {"requests.cpu": "2"}
    status = {
        "conditions": [{"type": "PodResizePending", "status": "True", "reason": "Infeasible"}],
        "containerStatuses": [{"name": "c", "resources": {"requests": {"cpu": "1"}}}],
    }
    await patch_pod(servers, "status", {"status": status})
    with pytest.raises(ForbiddenError, match=r"exceeded quota: q, requested: requests\.cpu=3"):
        await resize(servers, "4")


async def test_a_resize_stays_within_a_limit_range(servers):
    await servers.make_pod("p", cpu="1")
    await servers.make("limitranges", spec={"limits": [{"type": "Container", "min": {"cpu": "500m"}}]})
    await servers.caches[0].read_barrier(30)
    with pytest.raises(ForbiddenError, match="minimum cpu usage per Container is 500m, but request is 100m"):
        await resize(servers, "100m")
    assert "annotations" not in (await resize(servers, "500m")).obj["metadata"]


async def test_a_pod_that_gets_a_deadline_is_charged_to_its_new_scope(servers):
    await servers.make_pod("p", cpu="1")
    await servers.bound(scopes=["Terminating"], pods="0")
    with pytest.raises(ForbiddenError, match="exceeded quota"):
        await patch_pod(servers, "", {"spec": {"activeDeadlineSeconds": 5}})


async def test_a_cancelled_commit_keeps_its_charge(servers, monkeypatch):
    await servers.bound(configmaps="1")
    monkeypatch.setattr(servers.store, "create", AsyncMock(side_effect=asyncio.CancelledError))
    with pytest.raises(asyncio.CancelledError):
        await servers.make()
    assert await servers.used() == {"configmaps": "1"}

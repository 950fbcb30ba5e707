"""Controllers in a large or busy cluster: lagging caches, backlogs, and plans that run in a thread."""

import asyncio
import threading
from contextlib import suppress
from types import SimpleNamespace

import pytest

from tests.support.pods import build_pod, pod_manifest, ready_condition
from tests.support.waiting import most_per_iteration
from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.apis.resources import (
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINTSLICES,
    JOBS,
    LEASES,
    NETWORKPOLICIES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODDISRUPTIONBUDGETS,
    PODS,
    REPLICASETS,
    SERVICES,
    STATEFULSETS,
)
from windlass.client import EventRecorder, InformerFactory, list_pages
from windlass.controllers import batches
from windlass.controllers.garbagecollector.controller import GarbageCollector
from windlass.controllers.garbagecollector.graph import FOREGROUND, node_of
from windlass.errors import ConflictError
from windlass.objects import find_condition, new_controller_ref
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.testing.clock import FakeClock
from windlass_controllers.daemonset import controller as daemonset
from windlass_controllers.deployment.annotations import REVISION
from windlass_controllers.deployment.controller import DeploymentController
from windlass_controllers.disruption.controller import DisruptionController
from windlass_controllers.endpoints.controller import EndpointsController
from windlass_controllers.endpointslice import controller as endpointslice
from windlass_controllers.horizontalpodautoscaler.controller import AutoscalerState, HorizontalPodAutoscalerController
from windlass_controllers.job.controller import JobController
from windlass_controllers.networkpolicy.controller import NetworkPolicyController
from windlass_controllers.nodelifecycle.controller import NodeLifecycleController
from windlass_controllers.nodelifecycle.plan import ready_status
from windlass_controllers.ownership import FEW_ORPHANS
from windlass_controllers.persistentvolume.controller import PersistentVolumeBinder
from windlass_controllers.replicaset.controller import ReplicaSetController
from windlass_controllers.resourcequota.monitors import Monitors
from windlass_controllers.statefulset.controller import StatefulSetController
from windlass_kinds.objects.access import peer_keys
from windlass_kinds.objects.quota import Pending


def workload(kind, name, **spec):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": "web"}]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": "default"}, "spec": spec}


async def with_frozen_caches(cluster, build, resources, clock):
    """Return a controller whose informers have listed once and receive nothing more."""
    informers = InformerFactory(cluster.client, clock)
    controller = build(ControllerContext(cluster.client, informers, EventRecorder(cluster.client, "t", clock), clock))
    running = cluster.start(informers.run())
    for resource in resources:
        await informers.informer(resource).wait_synced()
    running.cancel()
    await asyncio.wait({running})
    return controller


@pytest.mark.parametrize("renewals", [0, 3])
async def test_a_node_is_marked_only_when_the_api_server_has_no_renewal_either(cluster, renewals):
    client, clock = cluster.client, FakeClock()
    status = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    await client.patch(NODES, "n1", status, subresource="status")
    spec = {"leaseDurationSeconds": 40, "renewTime": "2026-01-01T00:00:00.000000Z"}
    await client.create(LEASES, {"metadata": {"name": "n1"}, "spec": spec}, NODE_LEASE_NAMESPACE)
    controller = await with_frozen_caches(cluster, NodeLifecycleController, (NODES, LEASES), clock)

    async def status_after(seconds):
        clock.move(seconds)
        await controller.reconcile("n1")
        return ready_status(await client.get(NODES, "n1"))

    assert await status_after(0) == "True"
    for minute in range(1, renewals + 1):
        await client.patch(
            LEASES, "n1", {"spec": {"renewTime": f"2026-01-01T00:0{minute}:00.000000Z"}}, NODE_LEASE_NAMESPACE
        )
        assert await status_after(60) == "True"
    assert await status_after(30) == "True"
    assert await status_after(11) == "Unknown"


@pytest.mark.parametrize("has_recovered", [True, False])
async def test_pods_stay_ready_if_only_the_cache_shows_their_node_as_not_ready(cluster, has_recovered):
    client = cluster.client

    async def set_ready(resource, name, is_ready):
        patch = {"status": {"conditions": [ready_condition(is_ready)]}}
        await client.patch(resource, name, patch, "default", subresource="status")

    await client.create(NODES, {"metadata": {"name": "far"}})
    await client.create(PODS, pod_manifest("web", nodeName="far"), "default")
    await set_ready(PODS, "web", True)
    await set_ready(NODES, "far", False)
    controller = await with_frozen_caches(cluster, NodeLifecycleController, (NODES, LEASES, PODS), FakeClock())
    await set_ready(NODES, "far", has_recovered)
    with suppress(ConflictError):  # a taint for the outdated Node
        await controller.reconcile("far")
    assert ready_status(await client.get(PODS, "web", "default")) == str(has_recovered)


@pytest.mark.parametrize(
    ("others", "seconds", "reason"),
    [((ReplicaSetController,), 0, "ReplicaSetUpdated"), ((), 6, "NewReplicaSetCreated")],
)
async def test_a_new_deployment_takes_one_status_write(cluster, monkeypatch, others, seconds, reason):
    """It comes with the ReplicaSet's first status, or after a delay without it."""
    clock, written, update = FakeClock(), [], cluster.client.update

    async def record(resource, obj, **options):
        written.extend([obj] if resource is DEPLOYMENTS else [])
        return await update(resource, obj, **options)

    async def is_written():
        await clock.advance(seconds)
        return written

    monkeypatch.setattr(cluster.client, "update", record)
    recorder = EventRecorder(cluster.client, "t", clock)
    cluster.start(DeploymentController(ControllerContext(cluster.client, cluster.informers, recorder, clock)).run())
    cluster.run_controllers(*others)
    cluster.image_fails.add("web")
    await cluster.client.create(DEPLOYMENTS, workload("Deployment", "web", replicas=2))
    [first] = await cluster.eventually(is_written)
    assert (first["metadata"]["annotations"][REVISION], first["status"]["unavailableReplicas"]) == ("1", 2)
    assert find_condition(first["status"]["conditions"], "Progressing")["reason"] == reason


async def test_an_orphan_is_adopted_from_among_many(cluster):
    for number in range(FEW_ORPHANS + 2):
        await cluster.client.create(
            PODS,
            build_pod(f"p{number}", labels={"app": f"web{number}"}, containers=[{"name": "main", "image": "web"}]),
            "default",
        )
    await cluster.client.create(REPLICASETS, workload("ReplicaSet", "web3"))
    cluster.run_controllers(ReplicaSetController)

    async def owned():
        return [one["metadata"]["name"] for one in await cluster.items(PODS) if one["metadata"].get("ownerReferences")]

    assert await cluster.eventually(owned) == ["p3"]


async def test_a_heartbeat_does_not_enqueue_daemon_sets(cluster):
    await cluster.client.create(DAEMONSETS, workload("DaemonSet", "agent"))
    controller = await with_frozen_caches(cluster, daemonset.DaemonSetController, (DAEMONSETS, NODES), FakeClock())
    node = await cluster.client.get(NODES, "n1")
    assert [controller._sets_of_node(node) for _ in range(2)] == [["default/agent"], []]


async def test_large_plans_give_the_same_result_in_a_thread(cluster, monkeypatch):
    monkeypatch.setattr(batches, "MANY_OBJECTS", -1)
    await cluster.client.create(DAEMONSETS, workload("DaemonSet", "agent"))
    spec = {"selector": {"app": "agent"}, "clusterIP": "None"}
    await cluster.client.create(SERVICES, {"metadata": {"name": "agent"}, "spec": spec}, "default")
    cluster.run_controllers(daemonset.DaemonSetController, endpointslice.EndpointSliceController)
    [pod] = await cluster.eventually(lambda: cluster.items(PODS, field_selector="status.phase=Running"))
    addresses = {"status": {"podIP": "10.0.0.7", "podIPs": [{"ip": "10.0.0.7"}]}}
    await cluster.client.patch(PODS, pod["metadata"]["name"], addresses, "default", subresource="status")

    async def endpoints():
        return [end["addresses"] for one in await cluster.items(ENDPOINTSLICES) for end in one.get("endpoints") or ()]

    assert await cluster.eventually(endpoints) == [["10.0.0.7"]]


# -- no controller reads all pods of a large workload in one iteration of the event loop

SIZE, MOST = 1500, 500
LABELS = {"app": "web"}
SELECTOR = {"matchLabels": LABELS}
JOB_POD = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "web"}]}


def named(**spec):
    return {"metadata": {"name": "web", "namespace": "default"}, "spec": spec}


CASES = {
    ReplicaSetController: (REPLICASETS, workload("ReplicaSet", "web", replicas=SIZE - 1)),
    StatefulSetController: (STATEFULSETS, workload("StatefulSet", "web", replicas=SIZE, serviceName="web")),
    daemonset.DaemonSetController: (DAEMONSETS, workload("DaemonSet", "web")),
    JobController: (
        JOBS,
        named(
            parallelism=SIZE,
            manualSelector=True,
            selector=SELECTOR,
            template={"metadata": {"labels": LABELS}, "spec": JOB_POD},
        ),
    ),
    EndpointsController: (SERVICES, named(selector=LABELS, clusterIP="None")),
    endpointslice.EndpointSliceController: (SERVICES, named(selector=LABELS, clusterIP="None")),
    DisruptionController: (PODDISRUPTIONBUDGETS, named(selector=SELECTOR, minAvailable=1)),
    NetworkPolicyController: (NETWORKPOLICIES, named(podSelector={}, ingress=[{"from": [{"podSelector": SELECTOR}]}])),
}


def context_of(cluster):
    """Return a context whose informers never run."""
    clock = FakeClock()
    recorder = EventRecorder(cluster.client, "test", clock)
    return ControllerContext(cluster.client, InformerFactory(cluster.client, clock), recorder, clock)


def pod_of(owner, number):
    name = f"web-{number}"
    metadata = {"name": name, "namespace": "default", "uid": name, "resourceVersion": "1", "labels": LABELS}
    return {
        "metadata": metadata | {"ownerReferences": [new_controller_ref(owner)]},
        "spec": {"nodeName": name, "containers": []},
        "status": {"phase": "Running"},
    }


@pytest.mark.parametrize("build", CASES)
async def test_reconciling_reads_few_pods_per_iteration(cluster, build):
    context, (resource, obj), read, loop_thread = context_of(cluster), CASES[build], set(), threading.get_ident()

    class Pod(dict):
        def __getitem__(self, key):
            if threading.get_ident() == loop_thread:
                read.add(id(self))
            everywhere.add(id(self))
            return super().__getitem__(key)

    controller, owner, everywhere = build(context), await cluster.client.create(resource, obj), set()
    context.informers.informer(resource)._set(owner)
    for number in range(SIZE):
        context.informers.informer(NODES)._set({"metadata": {"name": f"web-{number}", "uid": f"n{number}"}})
        context.informers.informer(PODS)._set(Pod(pod_of(owner, number)))
    everywhere.clear()
    (key,) = peer_keys(owner) if resource == NETWORKPOLICIES else ["default/web"]
    assert await most_per_iteration(controller.reconcile(key), read) <= MOST
    assert len(everywhere) == SIZE


async def test_the_dependents_of_an_owner_are_enqueued_in_slices(cluster, monkeypatch):
    collector, added = GarbageCollector(context_of(cluster)), []
    metadata = {
        "name": "web",
        "namespace": "default",
        "uid": "web",
        "deletionTimestamp": "x",
        "finalizers": [FOREGROUND],
    }
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": metadata}
    for number in range(SIZE):
        collector.graph.put(node_of(pod_of(owner, number), "v1", "Pod"))
    collector._handler("apps/v1", "ReplicaSet")("ADDED", None, owner)
    assert collector.queue.statistics()["ready"] == 2
    keys, add = [await collector.queue.get() for _ in range(2)], collector.queue.add
    monkeypatch.setattr(collector.queue, "add", lambda key: added.append(key) or add(key))
    assert await most_per_iteration(asyncio.gather(*map(collector.reconcile, keys)), added) <= MOST
    assert collector.queue.statistics()["ready"] == SIZE


def recording(read):
    """Return a dict type that adds to `read` each instance that is read in the current thread."""
    loop_thread = threading.get_ident()

    class Recording(dict):
        def __getitem__(self, key):
            if threading.get_ident() == loop_thread:
                read.add(id(self))
            return super().__getitem__(key)

    return Recording


OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "web", "uid": "web"}}


async def test_an_autoscaler_reads_few_pods_per_iteration():
    async def list_metrics(*_, **__):
        return {"items": samples}

    context, read, samples = context_of(SimpleNamespace(client=SimpleNamespace(list=list_metrics))), set(), []
    controller, recorded = HorizontalPodAutoscalerController(context), recording(read)
    usage = {
        "window": "15s",
        "timestamp": "2026-01-01T00:00:00Z",
        "containers": [{"name": "a", "usage": {"memory": "2"}}],
    }
    for number in range(SIZE):
        pod = pod_of(OWNER, number) | {
            "spec": {"containers": [{"name": "a", "resources": {"requests": {"memory": "4"}}}]}
        }
        context.informers.informer(PODS)._set(recorded(pod))
        samples.append(recorded(usage, metadata=pod["metadata"]))

    async def evaluate():
        metric = {"type": "Resource", "resource": {"name": "memory", "target": {"averageUtilization": 50}}}
        autoscaler = named(minReplicas=1, maxReplicas=2 * SIZE, metrics=[metric])
        scale = {"spec": {"replicas": SIZE}, "status": {"replicas": SIZE, "selector": "app=web"}}
        decision = await controller._recommend("default/web", autoscaler, scale, AutoscalerState("web"))
        assert decision.metrics[0]["resource"]["current"]["averageUtilization"] == 50

    assert await most_per_iteration(evaluate(), read) <= MOST


async def test_quota_charges_are_looked_up_in_slices(cluster):
    context, read, sort = context_of(cluster), set(), ("", "pods")
    monitors, recorded = Monitors(context.client, context.informers, context.clock, print), recording(read)
    pods = [recorded(pod_of(OWNER, number)) for number in range(SIZE)]
    stored, unchanged, absent = f"web-{SIZE - 1}/0/", "web-0/1/", "other/0/"
    charges = [Pending(key, sort, {}, context.clock.now().timestamp()) for key in (stored, unchanged, absent)]

    async def look_up():
        assert await monitors.settled(charges, {sort: pods}) == {stored}

    assert await most_per_iteration(look_up(), read) <= MOST


def claim(number):
    metadata = {"name": f"c{number}", "namespace": "default", "uid": f"c{number}", "resourceVersion": "1"}
    spec = {"storageClassName": "disk", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def volume(number):
    spec = {"storageClassName": "disk", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": str(SIZE - number)}}
    return {"metadata": {"name": f"v{number}", "uid": f"v{number}"}, "spec": spec, "status": {"phase": "Available"}}


async def test_a_free_volume_enqueues_waiting_claims_in_slices(cluster):
    context, read = context_of(cluster), set()
    binder, recorded = PersistentVolumeBinder(context), recording(read)
    for number in range(SIZE):
        context.informers.informer(PERSISTENTVOLUMECLAIMS)._set(recorded(claim(number)))
    _, waiting = binder._keys_of_volume(volume(0))
    assert await most_per_iteration(binder.reconcile(waiting), read) <= MOST
    assert binder.loop.queue.statistics()["ready"] == SIZE


async def test_a_claim_chooses_among_many_volumes_in_a_thread(cluster, monkeypatch):
    context, read, chosen = context_of(cluster), set(), []
    binder, recorded = PersistentVolumeBinder(context), recording(read)
    context.informers.informer(PERSISTENTVOLUMECLAIMS)._set(claim(0))
    for number in range(SIZE):
        context.informers.informer(PERSISTENTVOLUMES)._set(recorded(volume(number)))

    async def take(_key, _claim, step):
        chosen.append(step.obj["metadata"]["name"])

    monkeypatch.setattr(binder, "_take", take)
    assert await most_per_iteration(binder.reconcile("claim:default/c0"), read) <= MOST
    assert chosen == [f"v{SIZE - 1}"]


async def test_endpoint_slices_are_listed_in_small_pages(cluster):
    for number in range(11):
        await cluster.client.create(
            ENDPOINTSLICES, {"metadata": {"name": f"s{number}"}, "addressType": "IPv4", "endpoints": []}, "default"
        )
    pages = [len(page["items"]) async for page in list_pages(cluster.client, ENDPOINTSLICES, "default")]
    assert max(pages) == 10 < sum(pages)


async def test_the_responses_of_created_pods_are_freed_in_slices(cluster, monkeypatch):
    context, freed, count = context_of(cluster), [], 4 * batches.FREE_SLICE_SIZE

    class Response(dict):
        def __del__(self):
            freed.append(None)
            total.append(None)

    async def create(*_):
        return Response(pod_of(owner, 0))

    controller, total = ReplicaSetController(context), []
    owner = await cluster.client.create(REPLICASETS, workload("ReplicaSet", "web", replicas=count))
    context.informers.informer(REPLICASETS)._set(owner)
    monkeypatch.setattr(controller._writer, "create", create)
    monkeypatch.setattr(batches, "MANY_OBJECTS", count)  # a thread could drop its arguments at any time
    assert await most_per_iteration(controller.reconcile("default/web"), freed) == batches.FREE_SLICE_SIZE
    assert len(total) == count

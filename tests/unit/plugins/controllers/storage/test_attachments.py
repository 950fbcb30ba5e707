"""C407: volumes are attached to the nodes of their pods, and detached from a lost one only when that is safe."""

import asyncio

import pytest

from windlass.apis.resources import (
    CSIDRIVERS,
    EVENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTACHMENTS,
)
from windlass.errors import ConflictError, NotFoundError
from windlass_controllers.attachdetach.controller import AttachDetachController
from windlass_controllers.persistentvolume.controller import PersistentVolumeBinder

DRIVER = "disks.example.com"
UNIQUE = f"kubernetes.io/csi/{DRIVER}^disk-1"
TAINT = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}


async def attach_all(client, informers):
    """Be the driver's attacher, as Kubernetes' external-attacher is one."""
    queue = asyncio.Queue()
    informers.informer(VOLUMEATTACHMENTS).on_event(
        lambda _kind, _old, new: queue.put_nowait(new) if new else None, replay=True
    )
    while True:
        found = await queue.get()
        metadata = {**found["metadata"], "finalizers": ["external-attacher/disks"]}
        try:
            if metadata.get("deletionTimestamp"):
                await client.update(VOLUMEATTACHMENTS, {**found, "metadata": {**metadata, "finalizers": []}})
            elif not found["metadata"].get("finalizers"):
                await client.update(VOLUMEATTACHMENTS, {**found, "metadata": metadata})
            elif not found["status"]["attached"]:
                await client.update(VOLUMEATTACHMENTS, {**found, "status": {"attached": True}}, subresource="status")
        except ConflictError, NotFoundError:
            continue


@pytest.fixture
def disk(cluster, make):
    """Make the driver known, two nodes, and a claim that is bound to one of its volumes."""

    async def build(mode="ReadWriteOnce"):
        spec = {"attachRequired": True}
        await cluster.client.create(CSIDRIVERS, {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver",
                                                 "metadata": {"name": DRIVER}, "spec": spec})  # fmt: skip
        await cluster.client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n2"}})
        volume, claim = make.volume("disk", modes=(mode,)), make.claim("data", modes=(mode,))
        source = {"driver": DRIVER, "volumeHandle": "disk-1"}
        kept = {key: value for key, value in volume["spec"].items() if key != "hostPath"}
        for resource, obj, spec in (
            (PERSISTENTVOLUMES, volume, {**kept, "csi": source}),
            (PERSISTENTVOLUMECLAIMS, claim, claim["spec"]),
        ):
            metadata = {"name": obj["metadata"]["name"], "namespace": obj["metadata"].get("namespace", "")}
            await cluster.client.create(resource, {**obj, "metadata": metadata, "spec": spec})
        cluster.run_controllers(PersistentVolumeBinder, AttachDetachController)
        cluster.start(attach_all(cluster.client, cluster.informers))

    return build


@pytest.fixture
def run_on(cluster):
    async def run(node):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        spec = {"nodeName": node, "containers": [{"name": "main", "image": "i"}], "volumes": volumes}
        await cluster.client.create(
            PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"on-{node}"}, "spec": spec}, "default"
        )

    return run


@pytest.fixture
def listed(cluster):
    """Return whether the volume is on exactly these nodes' lists of attached volumes."""

    def ask(*names):
        async def claim():
            nodes = await cluster.items(NODES, "")
            return set(names) == {
                n["metadata"]["name"] for n in nodes if (n.get("status") or {}).get("volumesAttached")
            }

        return claim

    return ask


async def use(cluster, node, *names):
    """Say what a node uses, as its agent does."""
    await cluster.client.patch(NODES, node, {"status": {"volumesInUse": list(names)}}, subresource="status")


async def test_a_single_node_volume_is_attached_again_only_after_it_is_detached(cluster, disk, run_on, listed):
    await disk()
    await run_on("n1")
    await cluster.eventually(listed("n1"))
    (attachment,) = await cluster.items(VOLUMEATTACHMENTS, "")
    assert attachment["spec"] == {"attacher": DRIVER, "nodeName": "n1", "source": {"persistentVolumeName": "disk"}}
    await use(cluster, "n1", UNIQUE)
    await cluster.client.delete(PODS, "on-n1", "default", grace_period_seconds=0)
    await run_on("n2")

    async def is_told():
        return [e for e in await cluster.items(EVENTS) if e["reason"] == "FailedAttachVolume"]

    (event,) = await cluster.eventually(is_told)
    assert event["involvedObject"]["name"] == "on-n2"
    assert event["message"].startswith('Multi-Attach error for volume "disk"')
    assert await listed("n1")()
    await use(cluster, "n1")
    await cluster.eventually(listed("n2"))


async def test_an_unreachable_node_keeps_its_volume_until_it_is_out_of_service(cluster, disk, run_on, listed):
    await disk()
    await run_on("n1")
    await cluster.eventually(listed("n1"))
    await use(cluster, "n1", UNIQUE)
    await cluster.client.delete(PODS, "on-n1", "default", grace_period_seconds=0)
    await run_on("n2")
    node = await cluster.client.get(NODES, "n1")
    await cluster.client.update(NODES, {**node, "spec": {**node["spec"], "taints": [TAINT]}})
    await cluster.eventually(listed("n2"))


async def test_a_shared_volume_is_attached_to_every_node_that_uses_it(cluster, disk, run_on, listed):
    await disk("ReadWriteMany")
    await run_on("n1")
    await run_on("n2")
    await cluster.eventually(listed("n1", "n2"))
    await cluster.client.delete(NODES, "n1")
    await cluster.eventually(listed("n2"))

    async def is_alone():
        return [one["spec"]["nodeName"] for one in await cluster.items(VOLUMEATTACHMENTS, "")] == ["n2"]

    await cluster.eventually(is_alone)


async def test_third_party_attachments_are_ignored(cluster, disk, run_on, listed):
    for name, volume in (("theirs", "disk"), ("theirs-too", "no-such-volume")):
        spec = {"attacher": DRIVER, "nodeName": "n2", "source": {"persistentVolumeName": volume}}
        await cluster.client.create(VOLUMEATTACHMENTS, {"metadata": {"name": name}, "spec": spec})
    await disk()
    await run_on("n1")
    await cluster.eventually(listed("n1"))
    kept = [one["metadata"] for one in await cluster.items(VOLUMEATTACHMENTS, "")]
    assert {"theirs", "theirs-too"} < {one["name"] for one in kept if not one.get("deletionTimestamp")}


async def test_a_registered_driver_without_a_csi_driver_needs_attachments(cluster, disk, run_on, listed):
    async def register(ids):
        await cluster.client.patch(NODES, "n1", {"metadata": {"annotations": {"csi.volume.kubernetes.io/nodeid": ids}}})

    await disk()
    await cluster.client.delete(CSIDRIVERS, DRIVER)
    await run_on("n1")
    await register(f'{{"{DRIVER}": "id"}}')
    await cluster.eventually(listed("n1"))
    (attachment,) = await cluster.items(VOLUMEATTACHMENTS, "")
    await register(None)  # the driver restarts
    status = {"attachError": {"message": "no free slot"}}
    await cluster.client.patch(
        VOLUMEATTACHMENTS, attachment["metadata"]["name"], {"status": status}, subresource="status"
    )
    (event,) = await cluster.eventually(lambda: cluster.items(EVENTS, field_selector="reason=FailedAttachVolume"))
    assert event["message"] == 'AttachVolume.Attach failed for volume "disk" : no free slot'
    assert await listed("n1")()

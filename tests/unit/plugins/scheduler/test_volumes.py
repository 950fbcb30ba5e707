"""Pods with claims: where they may go, what is written for them, and how long they wait."""

import copy

import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.apis.resources import (
    CSIDRIVERS,
    CSINODES,
    CSISTORAGECAPACITIES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    VOLUMEATTACHMENTS,
)
from windlass.errors import ConflictError
from windlass_scheduler.volumes.binding import NO_SPACE, NO_VOLUME, NODE_CONFLICT, VOLUME_GONE
from windlass_scheduler.volumes.limits import TOO_MANY
from windlass_scheduler.volumes.restrictions import IN_USE

SELECTED, COMPLETED = "volume.kubernetes.io/selected-node", "pv.kubernetes.io/bind-completed"


def on(*names):
    expression = {"key": "kubernetes.io/hostname", "operator": "In", "values": list(names)}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}


def volume(name, *, where=None, size="1Gi", storage_class="fast", **spec):
    spec = {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": storage_class, **spec}
    if where:
        spec["nodeAffinity"] = on(*where)
    return {"metadata": {"name": name, "uid": name}, "spec": spec, "status": {"phase": "Available"}}


def claim(name, *, size="1Gi", bound_to="", storage_class="fast", modes=("ReadWriteOnce",), **annotations):
    spec = {"accessModes": list(modes), "storageClassName": storage_class, "resources": {"requests": {"storage": size}}}
    if bound_to:
        spec["volumeName"] = bound_to
        annotations[COMPLETED] = "yes"
    metadata = {"name": name, "namespace": "default", "uid": name, "annotations": annotations}
    return {"metadata": metadata, "spec": spec, "status": {"phase": "Bound" if bound_to else "Pending"}}


def uses(*names):
    return [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]


def pretend_binder(cluster):
    """Write to the informers what the API would show after the binder's and the provisioner's work."""

    async def update(resource, obj):
        assert resource is PERSISTENTVOLUMES
        if cluster.refuse.get(obj["metadata"]["name"]):
            raise cluster.refuse[obj["metadata"]["name"]].pop(0)
        cluster.informers[resource].put(obj)
        cluster.bind_claim(obj["spec"]["claimRef"]["name"], obj["metadata"]["name"])
        return obj

    async def patch(resource, name, patch, namespace="", **options):
        if resource is PODS:
            return await plain_patch(resource, name, patch, namespace, **options)
        changed = copy.deepcopy(cluster.informers[resource].get(namespace, name))
        changed["metadata"]["annotations"] |= patch["metadata"]["annotations"]
        cluster.informers[resource].put(changed)
        return changed

    def bind_claim(name, volume_name):
        bound = claim(name, bound_to=volume_name)
        cluster.informers[PERSISTENTVOLUMECLAIMS].put(bound)

    plain_patch = cluster.patch
    cluster.update, cluster.patch, cluster.bind_claim = update, patch, bind_claim


@pytest.fixture
def storage(cluster):
    """A cluster of three nodes with a class whose volumes wait for the first pod."""
    pretend_binder(cluster)
    for name in ("n0", "n1", "n2"):
        cluster.node(name, labels={"zone": f"z-{name}"})
    cluster.informers[STORAGECLASSES].put(a_class())
    return cluster


def a_class(name="fast", provisioner="kubernetes.io/no-provisioner", **more):
    return {
        "metadata": {"name": name}, "provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer", **more,
    }  # fmt: skip


def put(cluster, resource, *objs):
    for obj in objs:
        cluster.informers[resource].put(obj)


def why(cluster, name="p"):
    """Return the pod's last condition, without what preemption says."""
    message = next(condition["message"] for pod, condition in reversed(cluster.patches) if pod == name)
    return message.partition(" preemption: ")[0]


# -- where


async def test_a_pod_goes_where_its_bound_volume_is(storage):
    put(storage, PERSISTENTVOLUMES, volume("v", where=["n1"]))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="v"))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler)
        assert storage.where("p") == "n1"
        storage.pod("q", volumes=uses("c"), nodeSelector={"zone": "z-n2"})
        await settle(scheduler)
        assert why(storage, "q") == (
            f"0/3 nodes are available: 1 {NODE_CONFLICT}, 2 node(s) didn't match Pod's node affinity/selector."
        )


async def test_pods_that_differ_only_in_their_claims_are_distinguished(storage):
    """They are placed as one batch, for which nodes are looked at once."""
    for index in range(3):
        put(storage, PERSISTENTVOLUMES, volume(f"v{index}", where=[f"n{index}"]))
        put(storage, PERSISTENTVOLUMECLAIMS, claim(f"c{index}", bound_to=f"v{index}"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("lost", bound_to="nothing"))
    async with running(storage) as scheduler:
        for name in ("lost", "c2", "c0", "absent", "c1"):
            storage.pod(f"with-{name}", volumes=uses(name))
        await settle(scheduler)
        assert storage.bound == {("default", f"with-c{index}"): f"n{index}" for index in range(3)}
        assert why(storage, "with-lost") == f"0/3 nodes are available: 3 {VOLUME_GONE}."
        assert why(storage, "with-absent") == '0/3 nodes are available: persistentvolumeclaim "absent" not found.'


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ([], 'persistentvolumeclaim "c" not found'),
        ([claim("c", storage_class="now")], "pod has unbound immediate PersistentVolumeClaims"),
        ([claim("c", bound_to="gone")], f"3 {VOLUME_GONE}"),
        ([claim("c")], f"3 {NO_VOLUME}"),
        (
            [claim("c", bound_to="v") | {"status": {"phase": "Lost"}}],
            'persistentvolumeclaim "c" bound to non-existent persistentvolume "v"',
        ),
    ],
)
async def test_a_pod_reports_its_claim_problems_and_proceeds_once_they_are_fixed(storage, claims, reason):
    put(storage, PERSISTENTVOLUMECLAIMS, *claims)
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler)
        assert why(storage) == f"0/3 nodes are available: {reason}."
        put(storage, PERSISTENTVOLUMES, volume("v", where=["n2"]))
        put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="v"))
        await settle(scheduler, 2)
        assert storage.where("p") == "n2"


async def test_an_ephemeral_volume_waits_for_its_own_claim(storage):
    async with running(storage) as scheduler:
        storage.pod("p", volumes=[{"name": "data", "ephemeral": {"volumeClaimTemplate": {}}}])
        await settle(scheduler)
        assert "waiting for ephemeral volume controller to create the persistentvolumeclaim" in why(storage)
        put(storage, PERSISTENTVOLUMES, volume("v"))
        foreign = claim("p-data", bound_to="v")
        put(storage, PERSISTENTVOLUMECLAIMS, foreign)
        await settle(scheduler, 2)
        assert "PVC default/p-data was not created for pod default/p (pod is not owner)" in why(storage)
        foreign["metadata"]["ownerReferences"] = [{"controller": True, "uid": "default-p"}]
        put(storage, PERSISTENTVOLUMECLAIMS, foreign)
        await settle(scheduler, 5)
        assert storage.where("p")


# -- static volumes


async def test_a_claim_gets_the_smallest_volume_that_fits_and_its_pod_goes_there(storage):
    put(storage, PERSISTENTVOLUMES, volume("big", where=["n0"], size="9Gi"), volume("small", where=["n1"], size="2Gi"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("a", size="2Gi"), claim("b", size="5Gi"))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("b"))
        storage.pod("q", volumes=uses("a"))
        await settle(scheduler)
        assert (storage.where("p"), storage.where("q")) == ("n0", "n1")
        kept = storage.informers[PERSISTENTVOLUMES].get("", "small")
        assert kept["spec"]["claimRef"]["name"] == "a"
        assert kept["metadata"]["annotations"] == {"pv.kubernetes.io/bound-by-controller": "yes"}


async def test_two_claims_of_one_pod_need_two_volumes_on_one_node(storage):
    spread = [volume("v0", where=["n0"]), volume("v1", where=["n1"], size="3Gi"), volume("v2", where=["n1"])]
    put(storage, PERSISTENTVOLUMES, *spread)
    put(storage, PERSISTENTVOLUMECLAIMS, claim("a"), claim("b", size="2Gi"))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("a", "b"))
        await settle(scheduler)
        assert storage.where("p") == "n1"
        refs = {
            name: storage.informers[PERSISTENTVOLUMES].get("", name)["spec"].get("claimRef") for name in ("v1", "v2")
        }
        assert {name: ref["name"] for name, ref in refs.items()} == {"v1": "b", "v2": "a"}


async def test_a_volume_is_reserved_only_once(storage):
    """Two pods at once, one volume: the second waits, although the API does not show the first one's choice yet."""
    put(storage, PERSISTENTVOLUMES, volume("v", where=["n1"]))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("a"), claim("b"))
    async with running(storage) as scheduler:
        storage.bind_claim = lambda *_: None  # the binder takes its time
        storage.pod("p", volumes=uses("a"))
        storage.pod("q", volumes=uses("b"))
        await settle(scheduler)
        assert why(storage, "q") == f"0/3 nodes are available: 3 {NO_VOLUME}."
        assert storage.bound == {}
        put(storage, PERSISTENTVOLUMECLAIMS, claim("a", bound_to="v"))
        await settle(scheduler)
        assert storage.bound == {("default", "p"): "n1"}


async def test_pods_that_share_a_claim_go_where_the_first_one_chose(storage):
    put(storage, PERSISTENTVOLUMES, volume("v0", where=["n0"]), volume("v1", where=["n1"]))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    async with running(storage) as scheduler:
        for name in ("p", "q", "r"):
            storage.pod(name, volumes=uses("c"))
        await settle(scheduler)
        assert len(storage.bound) == 3
        assert len(set(storage.bound.values())) == 1


async def test_a_lost_race_for_a_volume_requeues_the_pod(storage):
    put(storage, PERSISTENTVOLUMES, volume("v", where=["n1"]))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    storage.refuse["v"] = [ConflictError("changed")]
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"), requests={"cpu": "1"})
        await settle(scheduler)
        assert why(storage) == 'running PreBind plugin "VolumeBinding": binding volumes: changed'
        assert not scheduler.table.requested[0].any()
        await settle(scheduler, 2)
        assert storage.where("p") == "n1"


async def test_a_volume_bound_meanwhile_is_not_taken_over(storage):
    put(storage, PERSISTENTVOLUMES, volume("v0", where=["n1"]), volume("v1", where=["n1"], size="2Gi"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("a"), claim("b", size="2Gi"))
    update, theirs = storage.update, {"namespace": "default", "name": "other", "uid": "other"}

    async def update_late(resource, obj):
        put(storage, PERSISTENTVOLUMES, volume("v1", where=["n1"], size="2Gi", claimRef=theirs))
        return await update(resource, obj)

    storage.update = update_late
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("a", "b"))
        await settle(scheduler)
        assert why(storage).endswith('persistentvolume "v1" already bound to a different claim')
        assert storage.informers[PERSISTENTVOLUMES].get("", "v1")["spec"]["claimRef"] == theirs


# -- volumes that are made


async def test_the_node_is_selected_and_the_provisioner_is_awaited(storage):
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"), nodeSelector={"zone": "z-n2"})
        storage.pod("other")
        await settle(scheduler, 300)
        asked = storage.informers[PERSISTENTVOLUMECLAIMS].get("default", "c")
        assert asked["metadata"]["annotations"][SELECTED] == "n2"
        assert set(storage.bound) == {("default", "other")}, "who waits for a volume holds up nobody"
        put(storage, PERSISTENTVOLUMES, volume("made", where=["n2"]))
        put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="made"))
        await settle(scheduler)
        assert storage.where("p") == "n2"


async def test_a_pod_with_slow_volumes_reports_what_it_waits_for(storage):
    """Kubernetes leaves such a pod without a word. Quick volumes cause no writes."""
    put(storage, STORAGECLASSES, a_class("made", provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMES, volume("v", where=["n1"]))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("there"), claim("new", storage_class="made"))
    storage.bind_claim = lambda *_: None  # the binder takes its time
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("there", "new"))
        await settle(scheduler, 1)
        assert storage.patches == []
        bound = 'waiting for persistentvolumeclaim "there" to be bound to persistentvolume "v"'
        made = (
            'waiting for example.com/disk to provision the volume for persistentvolumeclaim "new" for node n1: '
            "see the claim's events for progress"
        )
        await settle(scheduler, 60)
        assert storage.events == [("p", "Normal", "WaitingForBinding", f"{bound}; {made}")]
        put(storage, PERSISTENTVOLUMECLAIMS, claim("there", bound_to="v"))
        await settle(scheduler, 60)
        condition = {"type": "PodScheduled", "status": "False", "reason": "WaitingForBinding", "message": made}
        assert storage.patches[-1][1].items() >= condition.items()
        assert len(storage.patches) == 2
        put(storage, PERSISTENTVOLUMES, volume("w", where=["n1"]))
        put(storage, PERSISTENTVOLUMECLAIMS, claim("new", bound_to="w"))
        await settle(scheduler)
        assert storage.where("p") == "n1"


async def test_a_hundred_pods_that_wait_for_volumes_block_no_other_pod(storage):
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMECLAIMS, *(claim(f"c{index}") for index in range(100)))
    async with running(storage) as scheduler:
        for index in range(100):
            storage.pod(f"p{index}", volumes=uses(f"c{index}"))
        storage.pod("other")
        await settle(scheduler)
        assert set(storage.bound) == {("default", "other")}


async def test_a_volume_that_is_never_provisioned_times_out_and_is_retried(storage):
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    async with running(storage, plugins={"VolumeBinding": {"bind_timeout_seconds": 60}}) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler, 60)
        assert why(storage) == 'running PreBind plugin "VolumeBinding": binding volumes: context deadline exceeded'
        assert scheduler.queue.statistics()["backoff"] == 1


async def test_failed_provisioning_selects_another_node(storage):
    """It takes the annotation away, as external provisioners do when a node has no room after all."""
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler)
        put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
        await settle(scheduler)
        assert why(storage).endswith('binding volumes: provisioning failed for PVC "c"')


async def test_a_claim_that_fits_no_node_waits_for_capacity(storage):
    """Each node is asked once, the pod then waits with the reason, and nothing is written any more."""
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk"))
    put(storage, PERSISTENTVOLUMES, volume("old", where=["n1"], claimRef={"namespace": "x", "name": "y", "uid": "z"}))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    plain_patch, asked = storage.patch, []

    async def release(resource, name, patch, namespace="", **options):
        """A provisioner without room: it takes the annotation away."""
        written = await plain_patch(resource, name, patch, namespace, **options)
        if resource is PERSISTENTVOLUMECLAIMS:
            asked.append(patch["metadata"]["annotations"][SELECTED])
            put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
        return written

    storage.patch = release
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        for _ in range(100):
            await settle(scheduler, 1)
        assert sorted(asked) == ["n0", "n1", "n2"]
        assert why(storage) == f"0/3 nodes are available: 3 {NO_SPACE}."
        storage.patch = plain_patch
        storage.informers[PERSISTENTVOLUMES].remove("old")
        await settle(scheduler, 10)
        assert SELECTED in storage.informers[PERSISTENTVOLUMECLAIMS].get("default", "c")["metadata"]["annotations"]


async def test_volumes_are_provisioned_only_where_class_provisioner_and_capacity_allow(storage):
    topology = [{"matchLabelExpressions": [{"key": "zone", "values": ["z-n1", "z-n2"]}]}]
    put(storage, STORAGECLASSES, a_class(provisioner="example.com/disk", allowedTopologies=topology))
    put(storage, CSIDRIVERS, {"metadata": {"name": "example.com/disk"}, "spec": {"storageCapacity": True}})
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c", size="5Gi"))
    room = {"metadata": {"name": "room", "namespace": "x"}, "storageClassName": "fast", "capacity": "4Gi"}
    room["nodeTopology"] = {"matchLabels": {"zone": "z-n2"}}
    put(storage, CSISTORAGECAPACITIES, room)
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler)
        assert why(storage) == f"0/3 nodes are available: 1 {NO_VOLUME}, 2 {NO_SPACE}."
        put(storage, CSISTORAGECAPACITIES, room | {"capacity": "5Gi"})
        await settle(scheduler, 2)
        asked = storage.informers[PERSISTENTVOLUMECLAIMS].get("default", "c")
        assert asked["metadata"]["annotations"][SELECTED] == "n2"


async def test_a_provisioner_on_some_nodes_provisions_only_there(storage):
    put(storage, STORAGECLASSES, a_class(provisioner="windlass.dev/hostpath"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c"))
    storage.node("n1", labels={"windlass.dev/hostpath": "provisioner"})
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        await settle(scheduler)
        asked = storage.informers[PERSISTENTVOLUMECLAIMS].get("default", "c")
        assert asked["metadata"]["annotations"][SELECTED] == "n1"


# -- one pod at a time, and so many per node


async def test_read_write_once_pod_means_one_pod(storage):
    put(storage, PERSISTENTVOLUMES, volume("v"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="v", modes=["ReadWriteOncePod"]))
    async with running(storage) as scheduler:
        storage.pod("p", volumes=uses("c"))
        storage.pod("q", volumes=uses("c"))
        await settle(scheduler)
        assert set(storage.bound) == {("default", "p")}
        assert why(storage, "q").startswith(f"0/3 nodes are available: 3 {IN_USE}.")
        storage.pods.remove("p", "default")
        await settle(scheduler, 2)
        assert storage.where("q")


@pytest.mark.parametrize(("mode", "nodes"), [("ReadWriteOnce", 1), ("ReadWriteMany", 3)])
async def test_pods_of_a_remote_volume_share_a_node_if_only_one_can_mount_it(storage, mode, nodes):
    put(storage, PERSISTENTVOLUMES, volume("v"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="v", modes=[mode]))
    async with running(storage) as scheduler:
        for name in "pqr":
            storage.pod(name, volumes=uses("c"))
        await settle(scheduler)
        assert len({storage.where(name) for name in "pqr"}) == nodes


async def test_a_higher_priority_pod_preempts_the_user_of_an_exclusive_claim(storage):
    put(storage, PERSISTENTVOLUMES, volume("v"))
    put(storage, PERSISTENTVOLUMECLAIMS, claim("c", bound_to="v", modes=["ReadWriteOncePod"]))

    async def delete(_resource, name, namespace="", *, uid=""):
        storage.pods.remove(name, namespace)

    storage.delete = delete
    async with running(storage) as scheduler:
        storage.pod("low", volumes=uses("c"))
        await settle(scheduler)
        storage.pod("high", volumes=uses("c"), priority=9)
        await settle(scheduler, 2)
        assert storage.where("high")
        assert ("default", "low") not in storage.pods.objects


async def test_volume_limits_apply_per_node_and_driver(storage):
    def csi_node(name, count):
        return {"metadata": {"name": name}, "spec": {"drivers": [{"name": "d", "allocatable": {"count": count}}]}}

    put(storage, CSINODES, csi_node("n0", 2), csi_node("n1", 1), csi_node("n2", 0))
    for index in range(5):
        put(storage, PERSISTENTVOLUMES, volume(f"v{index}", csi={"driver": "d", "volumeHandle": f"{index}"}))
        put(storage, PERSISTENTVOLUMECLAIMS, claim(f"c{index}", bound_to=f"v{index}"))
    async with running(storage) as scheduler:
        for index in range(5):
            storage.pod(f"p{index}", volumes=uses(f"c{index}"))
        await settle(scheduler)
        assert sorted(storage.bound.values()) == ["n0", "n0", "n1"]
        assert why(storage, "p4").startswith(f"0/3 nodes are available: 3 {TOO_MANY}.")
        storage.pod("shares", volumes=uses("c0"))
        await settle(scheduler)
        assert storage.where("shares") == storage.where("p0")
        put(storage, CSINODES, csi_node("n2", 2))
        await settle(scheduler, 5)
        assert [storage.where(name) for name in ("p3", "p4")] == ["n2", "n2"]


async def test_a_volume_counts_against_the_limit_until_it_is_detached(storage):
    for name, count in (("n0", 2), ("n1", 0), ("n2", 0)):
        drivers = [{"name": "d", "allocatable": {"count": count}}]
        put(storage, CSINODES, {"metadata": {"name": name}, "spec": {"drivers": drivers}})
    for name in ("left", "used", "second"):
        put(
            storage,
            PERSISTENTVOLUMES,
            volume(name, csi={"driver": "d"}, claimRef={"namespace": "default", "name": name}),
        )
        put(storage, PERSISTENTVOLUMECLAIMS, claim(name, bound_to=name))
    for name in ("left", "used"):
        spec = {"attacher": "d", "nodeName": "n0", "source": {"persistentVolumeName": name}}
        put(storage, VOLUMEATTACHMENTS, {"metadata": {"name": name}, "spec": spec})
    async with running(storage) as scheduler:
        for name in ("used", "second"):
            storage.pod(name, volumes=uses(name))
        await settle(scheduler)
        assert storage.where("used") == "n0"
        assert TOO_MANY in why(storage, "second")
        storage.informers[VOLUMEATTACHMENTS].remove("left")
        await settle(scheduler, 5)
        assert storage.where("second") == "n0"

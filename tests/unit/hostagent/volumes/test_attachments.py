"""A node stages what is attached to it, and says what it uses for as long as anything of it is left."""

import asyncio

import pytest

from windlass_kinds.rules.volume_attaching import attachment_name

DRIVER = "disks.example.com"
NAME = f"kubernetes.io/csi/{DRIVER}^h"
CLAIM = {"persistentVolumeClaim": {"claimName": "data"}}


class Disks:
    """A driver that stages, and keeps what it was told."""

    sources, stages = (DRIVER,), True

    def __init__(self):
        self.staged = {}

    async def node_stage_volume(self, volume, _staging):
        self.staged[volume["metadata"]["name"]] = volume["status"]["attachmentMetadata"]

    async def node_unstage_volume(self, volume, _staging):
        self.staged.pop(volume["metadata"]["name"], None)

    async def node_publish_volume(self, request, _access):
        from windlass.plugin.interfaces.volume import Published

        return Published(request.target)

    async def node_unpublish_volume(self, target):
        pass


@pytest.fixture
def node(box):
    """A Node in the API, and a claim behind which is a volume that has to be attached."""
    box.drivers["disks"] = Disks()
    box.manager = box.make()
    put = box.client.put

    async def patch(resource, name, body, _namespace="", *, subresource):
        assert (resource.plural, name, subresource) == ("nodes", "n1", "status")
        found = box.client.objects["nodes", "", "n1"]
        put("nodes", "n1", namespace="", status={**found["status"], **body["status"]})
        return await box.client.get(resource, "n1")

    box.client.patch = patch
    put("nodes", "n1", namespace="", status={})
    box.node = box.client.objects["nodes", "", "n1"]
    put("csidrivers", DRIVER, namespace="", spec={"attachRequired": True})
    put("persistentvolumeclaims", "data", spec={"volumeName": "pv"}, status={"phase": "Bound"})
    reference = {"namespace": "default", "name": "data", "uid": "uid-data"}
    put(
        "persistentvolumes",
        "pv",
        namespace="",
        spec={"claimRef": reference, "csi": {"driver": DRIVER, "volumeHandle": "h"}},
    )

    def status(**fields):
        if fields:
            put("nodes", "n1", namespace="", status={**box.client.objects["nodes", "", "n1"]["status"], **fields})
        return box.client.objects["nodes", "", "n1"]["status"]

    return status


async def test_a_volume_is_staged_once_it_is_attached_and_in_use_until_it_is_unstaged(box, pod, node):
    staged = box.drivers["disks"].staged
    async with box.running():
        assert not (await box.mount(pod(CLAIM))).ready
        assert box.events[-1][2].endswith("Volume not attached according to node status for volume pv")
        assert (staged, node()["volumesInUse"]) == ({}, [NAME])
        box.client.put("volumeattachments", attachment_name(NAME, "n1"), namespace="",
                       status={"attached": True, "attachmentMetadata": {"lun": "4"}})  # fmt: skip
        node(volumesAttached=[{"name": NAME, "devicePath": ""}])
        await box.advance(1)
        assert (await box.mount(pod(CLAIM))).ready
        assert staged == {"pv": {"lun": "4"}}
    box.manager = box.make()  # the agent's successor knows from the disk
    async with box.running():
        assert node()["volumesInUse"] == [NAME]
        await box.manager.unmount("uid-1")
        await box.until(lambda: node()["volumesInUse"] == [])
        assert staged == {}


async def test_a_release_is_reported_once_the_api_server_is_back(box, pod, node):
    node(volumesAttached=[{"name": NAME, "devicePath": ""}])
    async with box.running():
        assert (await box.mount(pod(CLAIM))).ready
        box.client.forbidden.add("n1")
        await box.manager.unmount("uid-1")
        await box.settle()
        assert node()["volumesInUse"] == [NAME]
        box.client.forbidden.clear()
        await box.advance(5)
        assert node()["volumesInUse"] == []


async def test_volumes_without_an_attacher_are_not_waited_for(box, pod, node):
    box.client.put("csidrivers", DRIVER, namespace="", spec={"attachRequired": False})
    box.client.objects["persistentvolumes", "", "pv"]["spec"]["accessModes"] = ["ReadWriteMany"]  # needs no grant
    await asyncio.wait_for(box.mount(pod(CLAIM)), 30)
    assert box.drivers["disks"].staged == {"pv": None}
    assert "volumesInUse" not in node()


@pytest.mark.parametrize(("period", "expected"), [(10, ["VolumeAttachmentLimitExceeded"]), (None, [])])
async def test_a_pod_fails_on_a_full_node_if_its_drivers_limit_can_change(box, pod, node, period, expected):
    failures = []
    box.manager.fail_pod = lambda _uid, cause: failures.append(cause.reason)
    spec = {"attachRequired": True, "nodeAllocatableUpdatePeriodSeconds": period}
    box.client.put("csidrivers", DRIVER, namespace="", spec=spec)
    box.client.put(
        "volumeattachments", attachment_name(NAME, "n1"), namespace="", status={"attachError": {"errorCode": 8}}
    )
    async with box.running():
        assert not (await box.mount(pod(CLAIM))).ready
    assert failures == expected

"""Failures and corner cases of CSI volumes. The usual calls are compared with a kubelet's in tests/e2e."""

import base64
import stat
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
from grpc import StatusCode

from tests.support.csi_node import NAME, persistent_volume
from windlass import VolumeDriverError
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.interfaces.volume import VolumeUsage

pytestmark = pytest.mark.root
PENDING = {"type": "FileSystemResizePending", "status": "True"}
CLAIM = ("PersistentVolumeClaim", "data")


def leftovers(node):
    return [*node.root.glob("pods/*"), *node.root.glob("plugins/kubernetes.io"), *node.directory.glob("n1/records/*")]


@pytest.mark.parametrize(
    ("method", "code", "reversed_calls"),
    [
        ("NodeStageVolume", StatusCode.NOT_FOUND, []),
        ("NodeStageVolume", StatusCode.ABORTED, ["Unstage"]),
        ("NodePublishVolume", StatusCode.INVALID_ARGUMENT, ["Unstage"]),
        ("NodePublishVolume", StatusCode.DEADLINE_EXCEEDED, ["Unpublish", "Unstage"]),
    ],
)
async def test_a_failed_call_is_reversed_only_if_it_may_have_had_an_effect(node, method, code, reversed_calls):
    node.driver.failures[method], request = code, node.request()
    with pytest.raises(VolumeDriverError, match=rf"{method}: rpc error: code = \w+ desc = on request"):
        await node.publish(request)
    before = len(node.methods())
    await node.serve()
    await node.plugin.node_unpublish_volume(request.target)
    assert (node.methods()[before:], leftovers(node)) == (reversed_calls, [])


async def test_a_volume_that_a_new_agent_cannot_publish_again_is_still_unpublished(node):
    request = node.request()
    published = await node.publish(request)
    await node.serve()
    node.driver.failures["NodePublishVolume"] = StatusCode.INTERNAL
    with pytest.raises(VolumeDriverError):
        await node.publish(request)
    assert published.path in node.mounted()
    await node.plugin.node_unpublish_volume(request.target)
    assert (node.methods()[-2:], node.mounted()) == (["Unpublish", "Unstage"], [])


async def test_the_last_user_of_a_path_unmounts_it(node):
    """One pod names a claim twice, and another has a second PersistentVolume for the same handle."""
    requests = [node.request(), node.request(name="again"), node.request(persistent_volume("other"), uid="uid-2")]
    for request in requests:
        await node.publish(request)
    assert node.methods() == ["Stage", "Publish", "Publish"]
    for request, calls in zip(requests, ([], ["Unpublish"], ["Unpublish", "Unpublish", "Unstage"]), strict=True):
        await node.plugin.node_unpublish_volume(request.target)
        assert node.methods()[3:] == calls
    assert leftovers(node) == []


async def test_data_survives_a_driver_that_does_not_unmount(node):
    request = node.request()
    file = Path((await node.publish(request)).path, "file")
    file.write_text("data")
    node.driver.NodeUnpublishVolume = lambda _request: None
    with pytest.raises(VolumeDriverError, match="busy"):
        await node.plugin.node_unpublish_volume(request.target)
    assert (file.read_text(), node.methods()[-1]) == ("data", "Unpublish")


async def test_a_cleanup_unmounts_without_the_driver_which_gets_its_calls_later(node):
    request = node.request()
    await node.publish(request)
    await node.stop()
    node.driver.stop()
    cleanup = node.build()
    with pytest.raises(VolumeDriverError, match="cannot connect"):
        await cleanup.node_unpublish_volume(request.target)
    await cleanup.teardown()
    assert node.mounted() == []
    node.driver.start()
    await node.serve()
    await node.plugin.node_unpublish_volume(request.target)
    assert (node.methods(), leftovers(node)) == (["Stage", "Publish", "Unpublish", "Unstage"], [])


@pytest.mark.parametrize(("data", "words"), [(None, "does not exist"), (b"hunter2\xff", "is not UTF-8")])
async def test_an_unusable_secret_is_named_but_not_shown(node, data, words):
    if data:
        node.objects["Secret", "login"] = {"data": {"key": base64.b64encode(data).decode()}}
    request = node.request(persistent_volume(nodeStageSecretRef={"namespace": "ns", "name": "login"}))
    with pytest.raises(VolumeDriverError, match=f"^the Secret ns/login in nodeStageSecretRef .*{words}") as raised:
        await node.publish(request)
    assert ("hunter2" in str(raised.value), node.methods()) == (False, [])


@pytest.mark.parametrize(("modes", "is_inline"), [(None, True), (["Persistent"], True), (["Ephemeral"], False)])
async def test_a_driver_gets_only_the_lifecycle_modes_that_it_declares(node, modes, is_inline):
    node.objects["CSIDriver", NAME] = modes and {"spec": {"volumeLifecycleModes": modes}}
    inline = replace(node.request(), persistent_volume=None, volume={"name": "vol", "csi": {"driver": NAME}})
    with pytest.raises(VolumeDriverError, match=f"not supported by driver {NAME}"):
        await node.publish(inline if is_inline else node.request())
    assert node.methods() == []


async def test_a_volume_is_unpublished_after_the_data_directory_has_moved(node):
    target = "agent/n1/pods/uid-1/volumes/csi/vol"
    (node.directory / "old" / target).parent.mkdir(parents=True)
    await node.publish(replace(node.request(), target=str(node.directory / "old" / target)))
    (node.directory / "old").rename(node.directory / "new")
    await node.serve()
    await node.plugin.node_unpublish_volume(str(node.directory / "new" / target))
    assert node.methods() == ["Stage", "Publish", "Unpublish", "Unstage"]
    assert leftovers(node) == []


async def test_fs_group_policy(node):
    cases = [
        (None, "ext4", "ReadWriteOnce", False, True),
        (None, "ext4", "ReadWriteOncePod", False, True),
        (None, "", "ReadWriteOnce", False, False),
        ("ReadWriteOnceWithFSType", "ext4", "ReadWriteMany", False, False),
        ("File", "", "ReadWriteMany", False, True),
        ("File", "ext4", "ReadWriteOnce", True, False),
        ("None", "ext4", "ReadWriteOnce", False, False),
    ]
    for index, (policy, fs_type, mode, readonly, is_changed) in enumerate(cases):
        node.objects["CSIDriver", NAME] = policy and {"spec": {"fsGroupPolicy": policy}}
        volume = persistent_volume(f"pv-{index}", f"disk-{index}", [mode], fsType=fs_type)
        published = await node.publish(node.request(volume, name=f"vol-{index}", fs_group=2000, readonly=readonly))
        assert (Path(published.path).stat().st_gid == 2000) == is_changed, cases[index]


@pytest.mark.parametrize("requires_republish", [False, True])
async def test_fs_group_is_applied_once_for_each_mount(node, requires_republish):
    node.objects["CSIDriver", NAME] = {"spec": {"fsGroupPolicy": "File", "requiresRepublish": requires_republish}}
    request = node.request(fs_group=2000)
    volume = Path((await node.publish(request)).path)
    (volume / "data").mkdir()
    (volume / "data").chmod(0o700)
    await node.publish(request)
    await node.serve()
    await node.publish(request)
    assert stat.S_IMODE((volume / "data").stat().st_mode) == 0o700

    mounts.unmount(str(volume))  # as a reboot does
    await node.serve()
    await node.publish(request)
    assert stat.S_IMODE((volume / "data").stat().st_mode) == 0o2770


async def test_fs_group_is_applied_if_the_agent_stopped_right_after_the_mount(node, monkeypatch):
    node.objects["CSIDriver", NAME] = {"spec": {"fsGroupPolicy": "File"}}
    request = node.request(fs_group=2000)
    with monkeypatch.context() as patched:
        patched.setattr(trees, "give_to_group", Mock(side_effect=OSError("interrupted")))
        with pytest.raises(VolumeDriverError, match="interrupted"):
            await node.publish(request)
    await node.serve()
    assert Path((await node.publish(request)).path).stat().st_gid == 2000


@pytest.mark.parametrize(("is_required", "calls", "refresh"), [(False, 1, None), (True, 2, 60)])
async def test_requires_republish(node, is_required, calls, refresh):
    node.objects["CSIDriver", NAME] = {"spec": {"requiresRepublish": is_required}}
    for _ in range(2):
        assert (await node.publish(node.request())).refresh_seconds == refresh
    assert node.methods() == ["Stage", *["Publish"] * calls]


async def test_statistics_are_queried_once_a_minute(node):
    path = (await node.publish(node.request())).path
    reported = VolumeUsage(300, 1000, 2, 9, available_bytes=600)
    for seconds, calls in ((0, 1), (59, 1), (1, 2)):
        await node.clock.advance(seconds)
        assert await node.plugin.node_get_volume_stats(path) == reported
        assert len(node.driver.calls("NodeGetVolumeStats")) == calls


def resize(node, modes=("ReadWriteOnce",), **status):
    """Do what a resizer does to expand the claim from 1Gi to 2Gi."""
    metadata = {"name": "data", "namespace": "ns", "resourceVersion": "1"}
    status = {"capacity": {"storage": "1Gi"}, **status}
    node.objects[CLAIM] = {"metadata": metadata, "spec": {"accessModes": list(modes)}, "status": status}
    node.objects["PersistentVolume", "pv"] = {"spec": {"capacity": {"storage": "2Gi"}}}


def state(name):
    return {"allocatedResourceStatuses": {"storage": name}}


@pytest.mark.parametrize(
    ("status", "is_expanded"),
    [
        ({"conditions": [PENDING]}, True),
        (state("NodeResizeInProgress"), True),
        ({"conditions": [PENDING], **state("ControllerResizeInProgress")}, False),
        ({"conditions": [PENDING], **state("NodeResizeInfeasible")}, False),
    ],
)
async def test_a_claim_is_expanded_once_when_it_is_the_nodes_turn(node, status, is_expanded):
    resize(node, **status)
    for uid in ("uid-1", "uid-2"):
        await node.publish(node.request(uid=uid))
    assert node.methods().count("Expand") == is_expanded
    finished = {"capacity": {"storage": "2Gi"}, "conditions": []}
    assert (node.objects[CLAIM]["status"] == finished) == is_expanded
    assert node.events == ["FileSystemResizeSuccessful"] * is_expanded


async def test_every_node_expands_a_shared_claim(node):
    for size in ("1Gi", "2Gi", "2Gi"):
        resize(node, ["ReadWriteMany"], capacity={"storage": size})
        await node.publish(node.request())
    assert node.methods() == ["Stage", "Publish", "Expand"]


@pytest.mark.parametrize(
    ("code", "left", "expansions"),
    [(StatusCode.OUT_OF_RANGE, "NodeResizeInfeasible", 0), (StatusCode.FAILED_PRECONDITION, "NodeResizeInProgress", 1)],
)
async def test_an_impossible_expansion_does_not_keep_the_pod_from_starting(node, code, left, expansions):
    resize(node, **state("NodeResizePending"))
    node.driver.failures["NodeExpandVolume"], request = code, node.request()
    for _ in range(2):
        await node.publish(request)
    status = node.objects[CLAIM]["status"]
    assert (node.methods().count("Expand"), node.events) == (1, ["VolumeResizeFailed"])
    assert (status["allocatedResourceStatuses"]["storage"], status["conditions"][0]["type"]) == (
        left,
        "NodeResizeError",
    )
    await node.plugin.node_unpublish_volume(request.target)
    await node.publish(request)
    assert node.methods().count("Expand") == 1 + expansions


async def test_a_failed_expansion_is_repeated(node):
    resize(node, **state("NodeResizePending"))
    node.driver.failures["NodeExpandVolume"] = StatusCode.INTERNAL
    with pytest.raises(VolumeDriverError, match="cannot expand the volume"):
        await node.publish(node.request())
    node.driver.failures.clear()
    await node.publish(node.request())
    assert node.objects[CLAIM]["status"] == {"capacity": {"storage": "2Gi"}, "conditions": []}

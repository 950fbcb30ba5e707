"""Image volumes, with a runtime that writes one file for each image."""

import asyncio
from pathlib import Path

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS
from windlass_diagnosis.checks.images import explain
from windlass_diagnosis.containers import Container
from windlass_hostagent.node.status import resource_status
from windlass_hostagent.pods.volumes.image_copies import ImageCopies


@pytest.fixture
async def node(boxes):
    async def unpack_image(image_id, directory, _sandbox_id):
        node.unpacked.append(image_id)
        Path(directory, "file").write_text(image_id)
        Path(directory, "up").symlink_to("..")

    node = boxes({"missing_images": ["missing:1"]})
    node.unpacked = []
    node.runtime.unpack_image = unpack_image
    node.context.runtime_name = "toy"
    await node.start()
    return node


async def run(node, name="web", reference="files:1", policy="Always", subpath=""):
    main = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "v", "mountPath": "/v", "subPath": subpath}]}
    volumes = [{"name": "v", "image": {"reference": reference, "pullPolicy": policy}}]
    node.api.put(PODS, make_pod(name, uid=name, containers=[main], volumes=volumes))
    await node.advance(2)
    return node.api.stored("pods", name)


async def test_pods_share_a_copy_that_outlasts_the_image_and_the_agent_but_not_the_last_pod(node, boxes, tmp_path):
    await run(node, "a")
    await run(node, "b")
    await node.crash()
    await node.runtime.remove_image("files:1")
    for container in await node.runtime.list_containers():
        await node.runtime.stop_container(container.id, 0)
    successor = boxes(runtime=node.runtime, api=node.api)
    successor.context.runtime_name = "toy"
    await successor.start()
    await successor.advance(2)
    assert successor.recorder.reasons().count("Started") == 2
    assert "Pulling" not in successor.recorder.reasons()
    assert len(node.unpacked) == 1
    for name, left in (("a", 1), ("b", 0)):
        await node.api.delete(PODS, name, "default", grace_period_seconds=0)
        await successor.advance(5)
        assert len(list((tmp_path / "image-volumes").iterdir())) == left


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"reference": "missing:1"}, 'Back-off pulling image "missing:1"'),
        ({"policy": "Never"}, "pull policy of Never"),
        ({"reference": "host"}, "cannot be a volume"),
        ({"subpath": "absent"}, "No such file"),
        ({"subpath": "up"}, "outside its volume"),
    ],
)
async def test_a_container_shows_why_its_volume_is_missing(node, options, words):
    pod = await run(node, **options)
    assert words in pod["status"]["containerStatuses"][0]["state"]["waiting"]["message"]


async def test_why_names_the_volumes_image(node):
    pod = await run(node, reference="missing:1")
    container = Container(pod, pod["spec"]["containers"][0], pod["status"]["containerStatuses"][0], is_init=False)
    assert explain(container, []).cause == 'Volume "v": The registry has no image "missing:1".'


async def test_a_runtime_that_cannot_unpack_images_rejects_the_pod_unless_it_is_simulated(node):
    del node.runtime.unpack_image
    assert "ImageVolume" not in resource_status(node.context)["declaredFeatures"]
    assert (await run(node))["status"]["reason"] == "PodFeatureUnsupported"
    node.context.runtime_name = "hollow"
    assert (await run(node, "simulated"))["status"]["phase"] == "Running"


async def test_an_image_that_no_container_mounts_is_not_pulled(node):
    node.api.put(PODS, make_pod("web", volumes=[{"name": "v", "image": {"reference": "missing:1"}}]))
    await node.advance(2)
    assert node.api.stored("pods", "web")["status"]["phase"] == "Running"


async def test_a_collection_neither_removes_nor_awaits_a_copy_that_is_being_unpacked(tmp_path):
    copies = ImageCopies(tmp_path)

    async def unpack(directory):
        Path(directory, "file").touch()
        await asyncio.wait_for(copies.collect(), 30)

    assert (await copies.provide("pod", "v", "image", unpack) / "file").exists()

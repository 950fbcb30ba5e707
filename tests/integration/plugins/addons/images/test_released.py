"""The images of kept releases are not collected."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from tests.integration.plugins.addons.images.test_collection import BUILT, after, remaining
from tests.integration.plugins.addons.images.test_registry import call
from tests.support.pushed import image_of
from windlass import NotFoundError
from windlass.client.manifests import ApplySet, apply_manifests
from windlass.clock import rfc3339
from windlass.testing.clock import FakeClock
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES, PushedReference
from windlass_images.server import released
from windlass_images.server.manifests import contents_of
from windlass_images.server.repositories import Repositories

pytestmark = pytest.mark.asyncio(loop_scope="module")
START = datetime.now(UTC)


@pytest.fixture
def releases(monkeypatch):
    kept = []

    async def list_releases(_client):
        return kept

    monkeypatch.setattr(released, "list_releases", list_releases)
    return kept


def release(minute, *images):
    return {"metadata": {"creationTimestamp": rfc3339(START + timedelta(minutes=minute))}, "spec": {"images": images}}


async def collect(plane, start=100):
    for hours in (start, start + 25):
        await after(plane, hours).collect()


async def test_a_release_keeps_its_images_until_it_is_dropped(plane, admin, namespace, tmp_path, releases):
    pinned = await push_image(admin, namespace, "pinned", image_of(tmp_path, "pinned"))
    for name in ("built", "unused"):
        await push_image(admin, namespace, name, image_of(tmp_path, name), tag=BUILT)
    releases.append({"metadata": {}, "spec": {}})
    releases.append(release(1, "nginx", pinned.reference, f"windlass.internal/{namespace}/built:{BUILT}"))
    releases.append(release(1, f"windlass.internal/other/unused:{BUILT}", f"windlass.internal/{namespace}/absent:1"))
    await collect(plane)
    assert await remaining(admin, namespace) == {"pinned", "built"}
    assert (await call(admin, "DELETE", f"/v2/{namespace}/built/manifests/{BUILT}")).status == 409
    releases.clear()
    await collect(plane, 200)
    assert await remaining(admin, namespace) == set()


async def test_an_apply_protects_the_image_of_the_release_before(plane, admin, namespace, tmp_path):
    for name in ("first", "second", "unused"):
        pushed = await push_image(admin, namespace, name, image_of(tmp_path, name))
        template = {"metadata": {"labels": {"app": "web"}}}
        template["spec"] = {"containers": [{"name": "main", "image": pushed.reference}]}
        spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
        deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}
        if name != "unused":  # no controller runs, so no ReplicaSet names the first image
            await apply_manifests(admin, json.dumps(deployment), namespace=namespace, apply_set=ApplySet("shop"))
    await collect(plane)
    assert await remaining(admin, namespace) == {"first", "second"}


async def test_a_release_keeps_the_image_that_its_tag_had(plane, admin, namespace, tmp_path, releases):
    tag = PushedReference(namespace, "web", "stable")
    images = [image_of(tmp_path, f"version-{number}") for number in range(4)]

    async def move_tag(minute, image):
        await push_image(admin, namespace, "web", image)
        server = replace(plane.server, clock=FakeClock(START + timedelta(minutes=minute)))
        repositories = await Repositories.of(server, plane.root, namespace)
        await repositories.push(tag, image.manifest, contents_of(image.manifest))

    async def kept():
        digests = {record["spec"]["digest"] for record in (await admin.list(PUSHED_IMAGES, namespace))["items"]}
        return [number for number, image in enumerate(images) if image.digest in digests]

    for minute, number in ((0, 0), (10, 0), (20, 1), (30, 2), (40, 3), (50, 3)):
        await move_tag(minute, images[number])
        if minute in (0, 30):
            releases.append(release(minute + 1, str(tag)))
    await collect(plane)
    assert await kept() == [0, 2, 3]
    del releases[0]
    await collect(plane, 200)
    assert await kept() == [2, 3]
    await move_tag(60, images[3])
    annotations = (await admin.get(PUSHED_IMAGES, tag.record_name, namespace))["metadata"]["annotations"]
    assert [entry["digest"] for entry in json.loads(annotations[released.EARLIER_DIGESTS])] == [images[2].digest]


async def test_hidden_releases_stop_the_collection_but_no_push(plane, admin, namespace, tmp_path, monkeypatch):
    async def list_hidden(_client):
        raise NotFoundError("hidden")

    monkeypatch.setattr(released, "list_releases", list_hidden)
    for version in ("first", "second"):
        await push_image(admin, namespace, "web", image_of(tmp_path, version), tag=BUILT)
    await collect(plane)
    assert len((await admin.list(PUSHED_IMAGES, namespace))["items"]) == 3

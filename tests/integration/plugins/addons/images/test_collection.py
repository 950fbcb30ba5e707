"""Unused images and their files are removed, but never those of an old revision or of a running push."""

import os
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.pushed import image_of
from windlass.apis.resources import CONTROLLERREVISIONS, NAMESPACES, REPLICASETS
from windlass.testing.clock import FakeClock
from windlass_compose.naming.catalog import tag_for
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server import maintenance

pytestmark = pytest.mark.asyncio(loop_scope="module")
BUILT = tag_for("shop-web")


def after(plane, hours):
    clock = FakeClock(datetime.now(UTC) + timedelta(hours=hours))
    return maintenance.Maintenance(replace(plane.server, clock=clock), plane.root)


async def remaining(admin, namespace):
    return {item["spec"]["repository"] for item in (await admin.list(PUSHED_IMAGES, namespace))["items"]}


async def create_old_revision(admin, namespace, image):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "main", "image": image}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    await admin.create(REPLICASETS, {"metadata": {"name": "web"}, "spec": spec}, namespace)


def digests(image):
    return {image.digest, *(blob.digest for blob in image.blobs)}


async def test_only_unused_images_are_collected(plane, admin, namespace, tmp_path):
    images = {name: image_of(tmp_path, "base", name) for name in ("tagged", "pinned", "unused")}
    pushed = {name: await push_image(admin, namespace, name, image, tag=BUILT) for name, image in images.items()}
    await create_old_revision(admin, namespace, f"windlass.internal/{namespace}/tagged:{BUILT}")
    data = {"spec": {"template": {"spec": {"containers": [{"image": pushed["pinned"].reference}]}}}}
    await admin.create(CONTROLLERREVISIONS, {"metadata": {"name": "db"}, "revision": 1, "data": data}, namespace)
    for hours in (100, 123):
        await after(plane, hours).collect()
    assert await remaining(admin, namespace) == set(images)
    await after(plane, 125).collect()
    assert await remaining(admin, namespace) == {"tagged", "pinned"}
    await after(plane, 0.5).sweep()
    assert digests(images["unused"]) <= plane.files()
    await after(plane, 125).sweep()
    assert plane.files() == digests(images["tagged"]) | digests(images["pinned"])


async def test_a_tag_that_a_user_has_chosen_keeps_its_image(plane, admin, namespace, tmp_path):
    kept = {"version": ["1.2"], "default": ["latest"], "release": [BUILT, "latest", "1"], "similar": ["compose-2"]}
    for name, tags in (kept | {"built": [BUILT, "latest"], "untagged": [""]}).items():
        for tag in tags:
            await push_image(admin, namespace, name, image_of(tmp_path, name), tag=tag)
    await push_image(admin, namespace, "default", image_of(tmp_path, "newer"), tag="latest")
    for hours in (0, 1000):
        await after(plane, hours).collect()
    assert await remaining(admin, namespace) == set(kept)
    records = (await admin.list(PUSHED_IMAGES, namespace))["items"]
    digests = {record["spec"]["digest"] for record in records if record["spec"]["repository"] == "default"}
    assert digests == {image_of(tmp_path, "newer").digest}


async def test_an_image_that_is_used_again_starts_its_time_again(plane, admin, namespace, tmp_path):
    pushed = await push_image(admin, namespace, "web", image_of(tmp_path, "again"))
    await after(plane, 0).collect()
    await create_old_revision(admin, namespace, pushed.reference)
    await after(plane, 30).collect()
    await admin.delete(REPLICASETS, "web", namespace)
    await after(plane, 60).collect()
    assert await remaining(admin, namespace) == {"web"}


async def test_a_push_during_a_collection_wins(plane, admin, namespace, tmp_path, monkeypatch):
    image = image_of(tmp_path, "raced")
    await push_image(admin, namespace, "web", image)
    await after(plane, 0).collect()

    async def push_meanwhile(_client, _namespace):
        await push_image(admin, namespace, "web", image)
        return set()

    monkeypatch.setattr(maintenance, "find_references", push_meanwhile)
    await after(plane, 30).collect()
    assert await remaining(admin, namespace) == {"web"}


async def test_a_sweep_spares_a_blob_that_a_push_has_found(plane, admin, namespace, tmp_path):
    image = image_of(tmp_path, "found", "forgotten")
    await push_image(admin, namespace, "web", image)
    await admin.delete_collection(PUSHED_IMAGES, namespace)
    await admin.raw("POST", f"/v2/{namespace}/web/blobs/uploads/", body=b"abandoned")
    directory = plane.root / (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    (directory / "notes.txt").touch()
    for path in (directory, *directory.glob("sha256-*")):
        os.utime(path, (0, 0))
    await after(plane, 0).sweep()
    assert digests(image) <= plane.files(), "the upload is still running"
    for path in directory.iterdir():
        os.utime(path, (0, 0))
    await admin.raw("HEAD", f"/v2/{namespace}/web/blobs/{image.blobs[1].digest}")
    await after(plane, 0).sweep()
    assert {path.name for path in directory.iterdir()} == {image.blobs[1].path.name, "notes.txt"}


@pytest.mark.parametrize("jump_hours", [48, -48])
async def test_a_jump_of_the_clock_does_not_change_how_long_an_image_stays(
    plane, admin, namespace, tmp_path, jump_hours
):
    await push_image(admin, namespace, "web", image_of(tmp_path, "jumped"))
    clock = FakeClock(datetime.now(UTC))
    server = maintenance.Maintenance(replace(plane.server, clock=clock), plane.root)
    await server.collect()
    clock.jump(jump_hours * 3600)
    for expected in ({"web"}, set()):
        await server.collect()
        assert await remaining(admin, namespace) == expected
        clock.move(24 * 3600)


async def test_an_upload_from_the_future_does_not_stop_the_sweeps(plane, admin, namespace, tmp_path):
    image = image_of(tmp_path, "swept")
    await push_image(admin, namespace, "web", image)
    await admin.delete_collection(PUSHED_IMAGES, namespace)
    directory = plane.root / (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    next_year = (datetime.now(UTC) + timedelta(days=365)).timestamp()
    os.utime(directory, (next_year, next_year))
    await after(plane, 24).sweep()
    assert not directory.exists()

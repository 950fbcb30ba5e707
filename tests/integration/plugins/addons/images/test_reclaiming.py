"""A tag stays until space is short. Then the longest unused image is removed, and never one in use."""

import os
import random
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import pytest_asyncio

from tests.support.pushed import control_plane, image_of
from windlass import TooLargeError
from windlass.apis.resources import EVENTS, NAMESPACES, PODS
from windlass.clock import rfc3339
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES, PushedReference
from windlass_images.server import blobs, reclaiming, repositories
from windlass_images.server.maintenance import Maintenance

pytestmark = pytest.mark.asyncio(loop_scope="module")
KIB = 1024


class Shelf:
    """The images of a namespace with 350 KiB. Each has 100 KiB of its own, and a common base."""

    def __init__(self, plane, admin, namespace, directory):
        self.plane = plane
        self.admin = admin
        self.namespace = namespace
        self.directory = directory
        self.images = {}

    async def push(self, tag, *, size=100 * KIB):
        content = random.Random(tag).randbytes(size)
        self.images[tag] = image_of(self.directory, "base", content)
        await push_image(self.admin, self.namespace, "web", self.images[tag], tag=tag)

    async def store(self, **unused_days):
        for tag, days in unused_days.items():
            await self.push(tag)
            patch = {"spec": {"unusedSince": rfc3339(datetime.now(UTC) - timedelta(days=days))}}
            reference = PushedReference(self.namespace, "web", tag)
            for name in (reference, reference.pinned(self.images[tag].digest)):
                await self.admin.patch(PUSHED_IMAGES, name.record_name, patch, self.namespace)
        for path in self.plane.root.glob("*/sha256-*"):
            os.utime(path, (0, 0))

    async def use(self, tag):
        spec = {"containers": [{"name": "main", "image": f"windlass.internal/{self.namespace}/web:{tag}"}]}
        await self.admin.create(PODS, {"metadata": {"name": tag}, "spec": spec}, self.namespace)

    async def tags(self):
        """Return the tags, after checking that their images are whole."""
        records = (await self.admin.list(PUSHED_IMAGES, self.namespace))["items"]
        assert {digest for record in records for digest in record["spec"]["blobs"]} <= self.plane.files()
        return {record["spec"]["tag"] for record in records if "tag" in record["spec"]}

    async def reports(self):
        events = (await self.admin.list(EVENTS, self.namespace))["items"]
        return [event["message"] for event in events if event["reason"] == "ImageRemoved"]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def plane(tmp_path_factory):
    async with control_plane(tmp_path_factory.mktemp("cluster"), "one", max_namespace_bytes=350 * KIB) as running:
        yield running


@pytest_asyncio.fixture(loop_scope="module")
async def shelf(plane, admin, namespace, tmp_path):
    yield Shelf(plane, admin, namespace, tmp_path)
    await admin.delete_collection(PUSHED_IMAGES, namespace)


async def test_the_disk_gets_its_reserve_back_only_if_that_is_possible(shelf, plane, monkeypatch):
    await shelf.store(a=3, b=5, c=0.5)
    server = replace(plane.server, config={**plane.server.config, "reserve_bytes": 1000 * KIB})
    for free, expected in ((1000, "abc"), (700, "abc"), (950, "ac")):
        monkeypatch.setattr(blobs.shutil, "disk_usage", lambda _path, free=free: SimpleNamespace(free=free * KIB))
        await Maintenance(server, plane.root).restore_reserve()
        assert await shelf.tags() == set(expected)
    (report,) = await shelf.reports()
    assert "reserve_bytes" in report


async def test_a_push_removes_the_longest_unused_image_and_reports_it(shelf):
    await shelf.store(a=3, b=5, c=9)
    await shelf.use("c")
    await shelf.push("d")
    assert await shelf.tags() == {"a", "c", "d"}
    (report,) = await shelf.reports()
    assert report.startswith(f"Removed windlass.internal/{shelf.namespace}/web:b, ")


async def test_nothing_is_removed_for_a_push_that_would_not_fit_anyway(shelf):
    await shelf.store(a=3, b=0.5, c=0.5)
    with pytest.raises(TooLargeError, match="max_namespace_bytes"):
        await shelf.push("d", size=200 * KIB)
    assert (await shelf.tags(), await shelf.reports()) == ({"a", "b", "c"}, [])


async def test_nothing_is_removed_if_the_next_sweep_frees_enough(shelf, admin):
    await shelf.store(a=3, b=3, c=3)
    await admin.raw("DELETE", f"/v2/{shelf.namespace}/web/manifests/c")
    with pytest.raises(TooLargeError):
        await shelf.push("d")
    assert await shelf.tags() == {"a", "b"}


@pytest.mark.parametrize("change", [Shelf.use, Shelf.push])
async def test_an_image_that_is_used_or_pushed_meanwhile_stays(shelf, monkeypatch, change):
    await shelf.store(a=3, b=0.5, c=0.5)
    remove = reclaiming.Reclaimer._remove

    async def change_first(*arguments):
        await change(shelf, "a")
        return await remove(*arguments)

    monkeypatch.setattr(reclaiming.Reclaimer, "_remove", change_first)
    with pytest.raises(TooLargeError):
        await shelf.push("d")
    assert await shelf.tags() == {"a", "b", "c"}


async def test_a_layer_that_another_push_has_found_stays(shelf, admin, plane, monkeypatch):
    await shelf.store(a=9, b=5, c=3)
    found = {tag: shelf.images[tag].blobs[-1].digest for tag in "ab"}
    await admin.raw("HEAD", f"/v2/{shelf.namespace}/web/blobs/{found['a']}")
    remove = reclaiming.Reclaimer._remove

    async def find_first(*arguments):
        await admin.raw("HEAD", f"/v2/{shelf.namespace}/web/blobs/{found['b']}")
        return await remove(*arguments)

    monkeypatch.setattr(reclaiming.Reclaimer, "_remove", find_first)
    await shelf.push("d")
    owner = (await admin.get(NAMESPACES, shelf.namespace))["metadata"]["uid"]
    assert blobs.Blobs(plane.root, owner, {}).missing(found.values()) == []
    assert "a" in await shelf.tags(), "removing it would have freed too little"


async def test_the_limit_on_tags_removes_an_unused_image_too(shelf, monkeypatch):
    await shelf.store(a=3, b=5)
    monkeypatch.setattr(repositories, "MAX_RECORDS", 3)
    await shelf.push("c")
    assert await shelf.tags() == {"a", "c"}

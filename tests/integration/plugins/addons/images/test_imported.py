"""Imported images: the cluster's copies, and how nodes follow them on each runtime."""

import gzip
import json
import platform
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.integration.plugins.addons.images.test_nodes import runtime  # noqa: F401 - a fixture
from tests.support.pushed import image_of
from tests.support.saved_images import ARCHITECTURE, Saved, docker_archive, entry, layer, oci_archive
from windlass import ConfigError, ConflictError, ForbiddenError, NotFoundError, RuntimeDriverError
from windlass.apis.resources import PODS, ROLEBINDINGS
from windlass.boundary.calls import Boundary
from windlass.client import HttpRequest
from windlass.clock import SystemClock
from windlass.testing.clock import FakeClock
from windlass_hostagent.eviction.image_gc import MIN_AGE_SECONDS, ImageGarbageCollector, ImageGcPolicy
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.imported_images import ImportedImages, ImportParts
from windlass_hostagent.pods.providers import ImageProviders
from windlass_images.imported import deleting
from windlass_images.imported.deleting import delete_import
from windlass_images.imported.listing import list_imports
from windlass_images.imported.names import NAMESPACE, repository_of
from windlass_images.imported.storing import store_archive, with_name
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server.maintenance import Maintenance
from windlass_oci.archive import ImageArchive

pytestmark = pytest.mark.asyncio(loop_scope="module")
NODE = ("system:node:node1", "system:nodes")
OTHER = "arm64" if ARCHITECTURE == "amd64" else "amd64"


@pytest.fixture
def name(namespace):
    return f"site.invalid:5000/{namespace}:1"


def saved(name, version, architecture=ARCHITECTURE):
    """Return an image that a runtime tells from others by its user."""
    config = {"User": str(version), "Labels": {"name": name}}
    return Saved([layer(entry(f"{version}-{architecture}"))], [name], config, architecture)


@pytest.fixture
def store(admin, tmp_path):
    async def store(archive):
        path = tmp_path / "archive.tar"
        path.write_bytes(archive)
        await store_archive(admin, path, lambda _line: None)
        await admin.list(PUSHED_IMAGES)  # it waits until the server's cache is current
        return path

    return store


async def platforms_of(client, name):
    await client.list(PUSHED_IMAGES)
    return [platform for stored in await list_imports(client.transport, name) for platform in sorted(stored.digests)]


@pytest.mark.root
class TestOnNodes:
    @pytest.fixture
    def node(self, plane, provider, runtime, tmp_path):  # noqa: F811 - the fixture
        def start():
            providers = ImageProviders([Extension("pushed", provider, Boundary("images", is_built_in=True))])
            parts = ImportParts(runtime, runtime, providers, plane.client(*NODE), SystemClock())
            return ImportedImages(parts, tmp_path)

        async def version_of(name):
            found = await runtime.image_status(name)
            return found and int(found.user)

        async def receive(imported, archive):
            (tmp_path / "sent.tar").write_bytes(archive)
            names = await runtime.import_images(str(tmp_path / "sent.tar"))
            if imported:
                await imported.add(names)

        async def collect(imported):
            clock = FakeClock()
            collector = ImageGarbageCollector(runtime, clock, lambda: None, ImageGcPolicy(), imported)
            await collector.collect(0)
            await clock.advance(MIN_AGE_SECONDS)
            await collector.collect(1 << 40)

        return SimpleNamespace(start=start, version_of=version_of, receive=receive, collect=collect, runtime=runtime)

    async def test_a_node_follows_an_image_from_its_import_to_its_deletion(self, admin, node, store, name):
        await store(docker_archive(saved(name, 1)))
        await store(docker_archive(saved(name, 9, OTHER)))
        await node.start().sync()
        await node.collect(node.start())
        assert await node.version_of(name) == 1

        await node.runtime.remove_image(name)
        await node.start().prepare(name, node.runtime)
        assert await node.version_of(name) == 1

        await store(docker_archive(saved(name, 2)))
        await node.start().prepare(name, node.runtime)
        assert await node.version_of(name) == 2

        await delete_import(admin, name, force=False)
        assert await platforms_of(admin, name) == []
        await node.start().sync()
        assert await node.version_of(name) is None

    async def test_an_archive_for_one_node_outlives_older_copies_and_deletions(self, admin, node, store, name):
        await store(docker_archive(saved(name, 1)))
        await node.receive(node.start(), docker_archive(saved(name, 2)))
        await node.start().sync()
        assert await node.version_of(name) == 2

        await delete_import(admin, name, force=False)
        await admin.list(PUSHED_IMAGES)
        await node.receive(node.start(), docker_archive(saved(name, 3)))
        await node.start().sync()
        await node.collect(node.start())
        assert await node.version_of(name) == 3

        assert await node.start().delete(name)
        assert await node.version_of(name) is None

    async def test_an_image_is_removed_with_its_last_imported_name(self, node, name):
        second = f"{name}-second"
        image = saved(name, 1)
        await node.receive(node.start(), docker_archive(replace(image, names=[name, second])))
        assert (await node.start().delete(name)).other_names == [second]
        assert await node.version_of(second) == 1

        assert (await node.start().delete(second)).kept_because == ""
        assert await node.version_of(name) is None
        assert await node.version_of(second) is None

    async def test_a_name_that_is_imported_again_keeps_its_image(self, node, name):
        second = f"{name}-second"
        image = saved(name, 1)
        await node.receive(node.start(), docker_archive(replace(image, names=[name, second])))
        await node.start().delete(name)
        await node.receive(node.start(), docker_archive(image))
        assert (await node.start().delete(second)).other_names == [name]
        assert await node.version_of(name) == 1

    async def test_only_imports_of_an_earlier_release_escape_the_collection(self, node, name):
        await node.receive(None, docker_archive(saved(name, 1)))
        await node.collect(node.start())
        await node.receive(None, docker_archive(saved(f"{name}-pulled", 2)))
        await node.collect(node.start())
        assert [await node.version_of(name), await node.version_of(f"{name}-pulled")] == [1, None]

    async def test_an_image_that_took_the_name_is_not_the_imported_one(self, node, store, name):
        await store(docker_archive(saved(name, 1)))
        imported = node.start()
        await imported.prepare(name, node.runtime)
        await node.receive(None, docker_archive(saved(name, 2)))
        await imported.prepare(name, node.runtime)
        assert await node.version_of(name) == 2
        assert (await imported.original(name, node.runtime)).user == "1"


def recording_runtime():
    """Return a runtime that keeps the names and the architecture of what it imports."""
    seen = []

    async def import_images(path):
        with open(path, "rb") as file:
            archive = ImageArchive(file, 1 << 20).scan()
            seen.extend((image.names, image.platform["architecture"]) for image in archive.images())

    return SimpleNamespace(import_images=import_images, seen=seen)


@pytest.mark.parametrize("form", ["two archives", "index", "manifest.json"])
async def test_each_architecture_gets_its_own_image(plane, provider, store, name, monkeypatch, form):
    images = [saved(name, 1, OTHER), saved(name, 2)]
    archives = {
        "two archives": [gzip.compress(docker_archive(images[0])), oci_archive(images[1])],
        "index": [oci_archive(*images)],
        "manifest.json": [docker_archive(*images)],
    }
    for archive in archives[form]:
        await store(archive)
    assert await platforms_of(plane.client(), name) == ["linux/amd64", "linux/arm64"]
    client = plane.client(*NODE)
    recorder = recording_runtime()
    for machine in ("x86_64", "aarch64"):
        monkeypatch.setattr(platform, "machine", lambda machine=machine: machine)
        (offered,) = await provider.imported_images(client, name)
        await provider.load_imported(offered, client, recorder)
    assert recorder.seen == [([name], "amd64"), ([name], "arm64")]
    monkeypatch.setattr(platform, "machine", lambda: "riscv64")
    assert [offered.version for offered in await provider.imported_images(client, name)] == [""]


async def test_an_image_without_a_platform_replaces_all(admin, store, name):
    await store(docker_archive(saved(name, 1)))
    await store(docker_archive(saved(name, 2, "")))
    assert await platforms_of(admin, name) == ["any"]


async def test_a_damaged_or_unnamed_image_is_not_stored(admin, store, name):
    with pytest.raises(RuntimeDriverError, match="digest mismatch"):
        await store(docker_archive(Saved([layer(entry("a"))], [name], wrong_digest=True)))
    with pytest.raises(ConfigError, match="has no name"):
        await store(docker_archive(Saved([layer(entry("a"))], [])))
    assert await platforms_of(admin, name) == []


async def test_the_registry_collects_only_replaced_versions(plane, admin, store, name):
    for version in (1, 2):
        await store(docker_archive(saved(name, version)))
    await Maintenance(plane.server, plane.root).collect()
    (stored,) = await list_imports(admin.transport, name)
    specs = [record["spec"] for record in (await admin.list(PUSHED_IMAGES, NAMESPACE))["items"]]
    own = [spec for spec in specs if spec["repository"] == repository_of(name)]
    assert len(own) == 3
    assert {spec["digest"] for spec in own if "unusedSince" not in spec} == set(stored.digests.values())


@pytest.mark.parametrize(
    ("reason", "other_names", "warns"),
    [
        ("", [], False),
        ("it is used", [], True),
        ("it has names", ["b:1"], False),
        ("it has names", ["b:1", "c:1"], True),
    ],
)
async def test_a_node_that_keeps_a_deleted_image_is_reported(admin, monkeypatch, reason, other_names, warns):
    result = {"keptBecause": reason, "otherNames": other_names}
    monkeypatch.setattr(deleting, "_delete_on_nodes", AsyncMock(return_value=({"node1": result}, [])))
    warnings = await delete_import(admin, "a:1", force=False, later=["docker.io/library/b:1"])
    assert warnings == ([f"node node1 keeps a:1 in its runtime, because {reason}"] if warns else [])


async def test_a_used_or_unknown_image_is_not_deleted(admin, store, name, namespace):
    await store(docker_archive(saved(name, 1)))
    await admin.create(
        PODS, {"metadata": {"name": "a"}, "spec": {"containers": [{"name": "a", "image": name}]}}, namespace
    )
    with pytest.raises(ConflictError, match="--force"):
        await delete_import(admin, name, force=False)
    with pytest.raises(NotFoundError, match="list --imported"):
        await delete_import(admin, "unknown:1", force=False)
    assert await platforms_of(admin, name) == [f"linux/{ARCHITECTURE}"]


async def test_neither_an_editor_nor_a_node_shadows_a_name(plane, admin, name, namespace, tmp_path):
    binding = {
        "metadata": {"name": namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "windlass:images:edit"},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "ann"}],
    }
    for place in (namespace, NAMESPACE):
        await admin.create(ROLEBINDINGS, binding, place)
    await admin.list(ROLEBINDINGS)
    image = with_name(image_of(tmp_path, "shadow"), name)
    editor = plane.client("ann")
    for client in (editor, plane.client(*NODE)):
        with pytest.raises(ForbiddenError):
            await push_image(client, NAMESPACE, repository_of(name), image, tag="any")
    await push_image(editor, namespace, repository_of(name), image, tag="any")
    await push_image(editor, NAMESPACE, "elsewhere", image, tag="any")
    assert await platforms_of(admin, name) == []
    with pytest.raises(ForbiddenError):
        await list_imports(plane.client("stranger").transport)


async def test_an_import_opens_no_other_blob_to_a_node(plane, admin, store, name, tmp_path):
    await store(docker_archive(saved(name, 1)))
    private = image_of(tmp_path, "private")
    await push_image(admin, NAMESPACE, "private", private, tag="1")
    path = f"/v2/{NAMESPACE}/{repository_of(name)}/blobs/{private.blobs[1].digest}"
    response = await plane.client(*NODE).transport.request(HttpRequest("GET", path))
    assert (response.status, json.loads(response.body)["reason"]) == (403, "Forbidden")

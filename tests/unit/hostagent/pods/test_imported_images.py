"""Which image a pod gets for an imported name, and what the node does while the cluster does not respond."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.agent import Node
from windlass import RuntimeDriverError
from windlass.boundary.calls import Boundary
from windlass.plugin.interfaces.pulls import ImportedImage
from windlass.plugin.interfaces.runtime import Image
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.imported_images import FILE, ImportedImages, ImportParts
from windlass_hostagent.pods.providers import ImageProviders
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.steps.images import ensure_image

NAME = "app:latest"
POD = {"metadata": {"name": "web", "namespace": "shop", "uid": "1"}, "spec": {}}
OFFLINE = "dial tcp: lookup registry-1.docker.io: no such host"


class Site:
    """A runtime whose pulls fail, and the cluster's copies."""

    registry = "cluster.invalid"

    def __init__(self):
        self.local = {}
        self.offered = [ImportedImage(NAME, "v1", ["linux/amd64"])]
        self.pull_error = OFFLINE
        self.lookups = 0

    async def imported_images(self, _client, _name):
        self.lookups += 1
        if self.offered is None:
            raise RuntimeDriverError("the API server is down")
        return self.offered

    async def load_imported(self, image, _client, _runtime):
        self.local[image.name] = image.version

    async def image_status(self, name):
        return Image(self.local[name], (name,), 1) if name in self.local else None

    async def list_images(self):
        return [await self.image_status(name) for name in self.local]

    async def list_containers(self):
        return []

    async def remove_image(self, name):
        del self.local[name]

    async def pull(self, _name, _auths):
        raise RuntimeDriverError(self.pull_error, reason="ErrImagePull")

    status = image_status


@pytest.fixture
def site():
    return Site()


@pytest.fixture
def context(site, tmp_path):
    context = Node(data_dir=tmp_path).context
    providers = ImageProviders([Extension("site", site, Boundary("site", is_built_in=True))])
    context.runtime = context.images = site
    site.records = PullRecords(site, tmp_path)
    context.imported_images = ImportedImages(ImportParts(site, site, providers, None, context.clock), tmp_path)
    return context


async def version_for(context, policy, *, is_restart=False):
    container = {"name": "main", "image": NAME, "imagePullPolicy": policy}
    _, image = await ensure_image(context, POD, container, is_restart=is_restart)
    return image.id


@pytest.mark.parametrize("policy", ["Never", "IfNotPresent", "Always"])
async def test_every_policy_gets_the_latest_import_without_a_registry(context, site, policy):
    assert await version_for(context, policy) == "v1"
    site.offered = [ImportedImage(NAME, "v2")]
    assert await version_for(context, policy) == "v2"
    site.offered = None
    assert await version_for(context, policy) == "v2"


async def test_a_restart_does_not_query_the_cluster(context, site):
    await version_for(context, "IfNotPresent")
    site.lookups = 0
    assert await version_for(context, "IfNotPresent", is_restart=True) == "v1"
    assert site.lookups == 0


@pytest.mark.parametrize("message", ["pull access denied for app", "401 Unauthorized", "status: 403 Forbidden"])
async def test_a_registry_that_denies_a_pull_is_obeyed(context, site, message):
    site.pull_error = message
    with pytest.raises(RuntimeDriverError, match=message):
        await version_for(context, "Always")


async def test_a_failed_pull_gives_no_image_that_another_pod_has_pulled(context, site):
    site.offered = []
    site.local[NAME] = "imported"
    await context.imported_images.add([NAME])
    site.local[NAME] = "private"
    with pytest.raises(RuntimeDriverError, match="no such host"):
        await version_for(context, "Always")


async def test_an_import_for_another_platform_is_named(context, site):
    site.offered = [ImportedImage(NAME, "", ["linux/riscv64"])]
    with pytest.raises(RuntimeDriverError, match="no such host; the image was imported only for linux/riscv64"):
        await version_for(context, "IfNotPresent")


@pytest.mark.parametrize("earlier", [[], [ImportedImage(NAME, "v1")], [ImportedImage(NAME, "d1", is_deleted=True)]])
async def test_an_archive_that_arrives_during_an_outage_stays_until_the_next_import(context, site, earlier):
    site.offered = None
    site.local[NAME] = "own"
    await context.imported_images.add([NAME])
    site.offered = earlier
    await context.imported_images.sync()
    assert site.local == {NAME: "own"}
    site.offered = [ImportedImage(NAME, "v2")]
    await context.imported_images.sync()
    assert site.local == {NAME: "v2"}


async def test_a_cluster_that_has_forgotten_an_image_does_not_release_it(context, site):
    await context.imported_images.sync()
    site.offered = []
    await context.imported_images.sync()
    assert await context.imported_images.ids_among(await site.list_images()) == {"v1"}


async def test_a_damaged_record_is_written_again(context, tmp_path):
    (tmp_path / FILE).write_text("[")
    await context.imported_images.sync()
    assert NAME in (tmp_path / FILE).read_text()


async def test_a_deletion_removes_only_that_imported_image(context, site):
    site.local["other:1"] = "pulled"
    await context.imported_images.sync()
    assert not await context.imported_images.delete("other:1")
    assert await context.imported_images.delete(NAME)
    assert site.local == {"other:1": "pulled"}


@pytest.mark.parametrize(
    ("image", "used", "reason"),
    [
        (Image("v1", (NAME, "mine:1"), 1), "other", "the image is also called mine:1"),
        (Image("v1", (NAME,), 1, pinned=True), "other", "the runtime had it before the import"),
        (Image("v1", (NAME,), 1), "v1", "a container uses it"),
    ],
)
async def test_a_deletion_says_why_an_image_stays(context, site, image, used, reason):
    await context.imported_images.sync()
    site.list_images = AsyncMock(return_value=[image])
    site.list_containers = AsyncMock(return_value=[SimpleNamespace(image="other", image_id=used)])
    deletion = await context.imported_images.delete(NAME)
    assert deletion.kept_because == reason
    assert site.local == {NAME: "v1"}


async def test_an_image_that_was_pulled_in_an_imports_place_is_not_deleted(context, site):
    site.local["other:1"] = "pulled"
    await context.imported_images.sync()
    site.local[NAME] = "pulled"
    await context.imported_images.delete(NAME)
    assert site.local == {"other:1": "pulled", NAME: "pulled"}


async def test_a_failed_pull_gives_no_local_image_that_was_never_imported(context, site):
    site.offered = []
    await context.imported_images.sync()
    site.local[NAME] = "private"
    with pytest.raises(RuntimeDriverError, match="no such host"):
        await version_for(context, "Always")


async def test_a_node_without_the_clusters_copies_still_records_an_import(site, context, tmp_path):
    imported = ImportedImages(ImportParts(site, site, ImageProviders(), None, context.clock), tmp_path)
    site.local[NAME] = "own"
    await imported.add([NAME])
    assert await imported.names() == {NAME}

"""An image is copied to another namespace by its digest, inside the cluster, and with the caller's permissions."""

import pytest
import pytest_asyncio

from tests.integration.plugins.addons.images.test_registry import call, member, noise
from tests.support.pushed import image_of
from windlass import ForbiddenError, NotFoundError, TooLargeError, WindlassError
from windlass.apis.resources import NAMESPACES
from windlass_images.promoting import promote_image
from windlass_images.pulling import PushedRepository
from windlass_images.pushing import push_image, push_platforms
from windlass_images.references import PUSHED_IMAGES, PushedReference
from windlass_images.server import routes

pytestmark = pytest.mark.asyncio(loop_scope="module")


@pytest_asyncio.fixture(loop_scope="module")
async def target(admin, namespace):
    await admin.create(NAMESPACES, {"metadata": {"name": f"{namespace}-live"}})
    return f"{namespace}-live"


async def records(admin, namespace):
    return [record["spec"] for record in (await admin.list(PUSHED_IMAGES, namespace))["items"]]


async def test_all_platforms_are_copied_without_a_download(admin, namespace, target, tmp_path, monkeypatch):
    images = [image_of(tmp_path, noise(1_500_000), name) for name in ("amd64", "arm64")]
    source = PushedReference(namespace, "team/web", "1")
    pushed = await push_platforms(admin, source, images)
    with monkeypatch.context() as patched:
        patched.delitem(routes.OPERATIONS, ("GET", "blob"))
        promoted = await promote_image(admin, source, target)
        assert await promote_image(admin, PushedReference.parse(pushed.reference), target) == promoted
    assert str(promoted) == pushed.reference.replace(namespace, target)
    assert not any("tag" in spec for spec in await records(admin, target))

    await admin.delete_collection(PUSHED_IMAGES, namespace)
    assert (await PushedRepository(admin.transport, target, "team/web").manifest(promoted.digest)).digest
    for blob in (blob for image in images for blob in image.blobs):
        with blob.open() as file:
            assert (await call(admin, "GET", f"/v2/{target}/team/web/blobs/{blob.digest}")).body == file.read()


async def test_the_caller_needs_both_namespaces(plane, admin, namespace, target, tmp_path):
    image = image_of(tmp_path, "private")
    await push_image(admin, namespace, "web", image, tag="1")
    source = PushedReference(namespace, "web", "1")
    receiver = await member(plane, target, "edit")
    for client in (receiver, await member(plane, namespace, "edit")):
        with pytest.raises(ForbiddenError):
            await promote_image(client, source, target)
    layer = image.blobs[1].digest
    uploads = f"/v2/{target}/web/blobs/uploads/"
    for client, origin in ((receiver, f"{namespace}/web"), (admin, "absent/web"), (admin, "a b/web"), (admin, "")):
        assert (await call(client, "POST", uploads, **{"mount": layer, "from": origin})).status == 202
    assert (await call(admin, "HEAD", f"/v2/{target}/web/blobs/{layer}")).status == 404


async def test_a_failed_promotion_publishes_nothing(admin, namespace, target, tmp_path, monkeypatch):
    await push_image(admin, namespace, "web", image_of(tmp_path, noise(3_500_000)), tag="1")
    await push_image(admin, target, "other", image_of(tmp_path, noise(3_500_000, seed=1)))
    source = PushedReference(namespace, "web", "1")
    with pytest.raises(TooLargeError, match="max_namespace_bytes"):
        await promote_image(admin, source, target)
    with pytest.raises(NotFoundError, match="absent"):
        await promote_image(admin, source, "absent")
    with pytest.raises(NotFoundError, match="web:2 not found"):
        await promote_image(admin, PushedReference(namespace, "web", "2"), "absent", create_namespace=True)
    with pytest.raises(NotFoundError):
        await admin.get(NAMESPACES, "absent")

    async def find_nothing(*_):
        return None

    monkeypatch.setattr(routes, "_file_to_mount", find_nothing)
    with pytest.raises(WindlassError, match="did not copy blob"):
        await promote_image(admin, source, target)
    assert {spec["repository"] for spec in await records(admin, target)} == {"other"}

"""Three API servers with one store and a disk each."""

from contextlib import AsyncExitStack

import pytest

from tests.support.pushed import control_plane, image_of
from tests.support.waiting import eventually
from windlass import UnavailableError
from windlass.apis.resources import NODES
from windlass_images.pulling import PushedRepository
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server.replicas import CONTROL_PLANE_LABEL


async def wait_for_peer(plane, other):
    async def knows_it():
        async with plane.server.peers() as peers:
            return f"https://127.0.0.1:{other.server.settings.port}" in peers

    await eventually(knows_it)


async def read(plane, tag):
    repository = PushedRepository(plane.client().transport, "default", "web")
    return (await repository.resolve(await repository.manifest(tag))).configuration


async def test_an_image_survives_the_loss_of_a_control_plane(tmp_path):
    first, second = image_of(tmp_path, "base", "first"), image_of(tmp_path, "base", "second")
    blobs_of_first = {first.digest, *(blob.digest for blob in first.blobs)}
    async with AsyncExitStack() as survivors:
        async with control_plane(tmp_path, "one") as one:
            for name in ("one", "two", "three"):
                await one.client().create(NODES, {"metadata": {"name": name, "labels": {CONTROL_PLANE_LABEL: ""}}})
            with pytest.raises(UnavailableError, match="only 1 of 3 control planes stored the image, and 2 must"):
                await push_image(one.client(), "default", "web", first, tag="1")
            assert (await one.client().list(PUSHED_IMAGES))["items"] == []

            two = await survivors.enter_async_context(control_plane(tmp_path, "two"))
            await wait_for_peer(one, two)
            await push_image(one.client(), "default", "web", first, tag="1")
            assert two.files() == blobs_of_first

        three = await survivors.enter_async_context(control_plane(tmp_path, "three"))
        await wait_for_peer(three, two)
        await wait_for_peer(two, three)
        assert await read(three, "1") == first.blobs[0].path.read_bytes()
        await push_image(three.client(), "default", "web", second, tag="2")
        assert second.blobs[2].digest in two.files()

        async with control_plane(tmp_path, "one") as one:
            await eventually(lambda: one.files() == two.files())

"""Pushed images on each runtime."""

import gzip
import json
from dataclasses import replace

import pytest
import pytest_asyncio

from tests.support.containerd import running_containerd, started_driver
from tests.support.pushed import image_of
from windlass import NodeContext, RuntimeDriverError
from windlass.boundary.calls import Boundary
from windlass.plugin.interfaces.pulls import ImageRequest
from windlass.testing.conformance.images import ImageProviderConformance
from windlass.testing.conformance.runtime_subject import RuntimeSubject
from windlass.testing.dockerd import PrivateDockerd, busybox_layer
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.providers import ImageProviders
from windlass_images.node.provider import PushedImages
from windlass_images.pulling import PushedRepository
from windlass_images.pushing import push_image
from windlass_runtime.docker import driver as docker
from windlass_runtime.process import driver as process

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.root, pytest.mark.busybox]
RUNTIMES = [
    "process",
    pytest.param("docker", marks=[pytest.mark.docker, pytest.mark.long]),
    pytest.param("containerd", marks=[pytest.mark.containerd, pytest.mark.long]),
]


@pytest_asyncio.fixture(scope="module", loop_scope="module", params=RUNTIMES)
async def runtime(request, tmp_path_factory):
    if request.param == "containerd":
        with running_containerd() as daemon:
            async with started_driver(daemon) as driver:
                yield driver
    elif request.param == "docker":
        with PrivateDockerd.temporary() as daemon:
            driver = docker.build({"endpoint": daemon.endpoint, "node_name": "pushed"})
            await driver.start()
            yield driver
            await driver.close()
    else:
        driver = process.build({"state_dir": tmp_path_factory.mktemp("process")})
        await driver.start()
        yield driver
        await driver.close()


@pytest_asyncio.fixture(loop_scope="module")
async def image_request(admin, namespace, runtime, tmp_path):
    await push_image(admin, namespace, "web", image_of(tmp_path, namespace), tag="1")
    return ImageRequest(f"windlass.internal/{namespace}/web:1", namespace, admin, runtime)


@pytest.fixture
def downloads(monkeypatch):
    digests, download = [], PushedRepository.download

    async def recording(repository, blob):
        digests.append(blob.blob.digest)
        await download(repository, blob)

    monkeypatch.setattr(PushedRepository, "download", recording)
    return digests


class TestConformance(ImageProviderConformance):
    pass


async def provide(provider, request, image):
    await push_image(request.client, request.namespace, "web", image, tag="1")
    return await provider.provide(request)


async def exit_code_of(runtime, image, *command):
    pods = RuntimeSubject()
    pods.image = image
    sandbox_id = await runtime.run_pod_sandbox(pods.sandbox())
    try:
        container_id = await runtime.create_container(sandbox_id, pods.container())
        await runtime.start_container(container_id)
        return (await runtime.exec_sync(container_id, command, timeout_seconds=60)).exit_code
    finally:
        await runtime.stop_pod_sandbox(sandbox_id)
        await runtime.remove_pod_sandbox(sandbox_id)


async def test_a_node_downloads_only_new_layers(provider, image_request, downloads, tmp_path):
    first, second = (image_of(tmp_path, busybox_layer(), "library", code) for code in ("first", "second"))
    await provide(provider, image_request, first)
    downloads.clear()
    restarted = PushedImages(NodeContext(state_dir=tmp_path / "provider"))
    name = await provide(restarted, image_request, second)
    assert downloads == [second.blobs[0].digest, second.blobs[3].digest]
    assert await exit_code_of(image_request.runtime, name, "cat", "/library", "/second") == 0


async def test_layers_that_the_runtime_lacks_after_all_are_downloaded(provider, image_request, tmp_path):
    base = await provide(provider, image_request, image_of(tmp_path, "unrelated"))
    wanted = image_of(tmp_path, busybox_layer(), "lost", "code")
    record = tmp_path / "provider" / "layers.json"
    owner = json.loads(record.read_text())[base][0]
    diff_ids = json.loads(wanted.blobs[0].path.read_bytes())["rootfs"]["diff_ids"]
    record.write_text(json.dumps({base: [owner, *diff_ids[:2]]}))
    name = await provide(PushedImages(NodeContext(state_dir=tmp_path / "provider")), image_request, wanted)
    assert await exit_code_of(image_request.runtime, name, "cat", "/lost", "/code") == 0


async def test_another_namespace_cannot_use_the_cache(provider, image_request, tmp_path):
    secret = image_of(tmp_path, "secret")
    name = await provide(provider, image_request, secret)
    for image in (image_request.image, name):
        with pytest.raises(RuntimeDriverError, match="belongs to the namespace"):
            await provider.provide(replace(image_request, image=image, namespace="default"))

    forged = image_of(tmp_path, "guess", claims=[gzip.decompress(secret.blobs[1].path.read_bytes())])
    thief = replace(image_request, image="windlass.internal/default/web:1", namespace="default")
    with pytest.raises(RuntimeDriverError, match="digest mismatch"):
        await provide(provider, thief, forged)

    providers = ImageProviders([Extension("image_providers/pushed", provider, Boundary("images", is_built_in=True))])
    image_id = (await image_request.runtime.image_status(name)).id
    spellings = (
        image_id,
        image_id[7:],
        image_id[7:19],
        f"docker.io/{name}",
        f"other@{image_id}",
        f"other@{secret.digest}",
    )
    found = {spelling: await image_request.runtime.image_status(spelling) for spelling in spellings}
    assert found[image_id]
    for spelling in filter(found.get, spellings):
        with pytest.raises(RuntimeDriverError, match="access denied"):
            providers.check_not_provided(spelling, found[spelling])

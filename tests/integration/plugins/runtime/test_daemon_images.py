"""Images in a real Docker and containerd: when they are synced, where they are, and how a container names them."""

from pathlib import Path

import pytest

from tests.support.containerd import running_containerd, started_driver
from tests.support.registries import fake_registry
from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass.testing.conformance.runtime_subject import RuntimeSubject
from windlass.testing.dockerd import PrivateDockerd, busybox_layer
from windlass_oci import disk
from windlass_runtime.docker.driver import build
from windlass_runtime.docker.image_store import image_directory

pytestmark = pytest.mark.busybox


@pytest.fixture(scope="module")
def containerd():
    with running_containerd() as daemon:
        yield daemon


@pytest.fixture
def dockerd():
    with PrivateDockerd.temporary() as daemon:
        yield daemon


@pytest.fixture
async def registry():
    async with fake_registry() as registry:
        registry.intercept = registry.serve_with_type
        yield registry


@pytest.fixture
def synced(monkeypatch):
    directories = []
    monkeypatch.setattr(disk, "sync_file_system", directories.append)
    return directories


async def check_images(driver, registry, synced, archive):
    images = Path((await driver.status()).image_filesystem)
    pods = RuntimeSubject()
    pods.image = f"{registry.host}/app:1"
    digest, _ = registry.push(Saved([busybox_layer(), layer(entry("pulled"))], architecture="s390x"))
    for is_new in (True, False):
        synced.clear()
        image_id = await driver.pull_image(pods.image)
        assert (images in synced) == is_new

    sandbox_id = await driver.run_pod_sandbox(pods.sandbox())
    try:
        status = await driver.container_status(await driver.create_container(sandbox_id, pods.container()))
        assert (status.image_id, status.image_ref) == (image_id, f"{registry.host}/app@{digest}")
    finally:
        await driver.remove_pod_sandbox(sandbox_id)

    for number, write in enumerate((docker_archive, oci_archive)):
        synced.clear()
        repeated = layer(entry(f"imported-{number}"))
        archive.write_bytes(write(Saved([repeated, repeated], ["imported:1"])))
        assert await driver.import_images(str(archive)) == ["imported:1"]
        assert images in synced


@pytest.mark.containerd
async def test_containerd(containerd, registry, synced, tmp_path):
    async with started_driver(containerd, image_registries={"plain_http": [registry.host]}) as driver:
        await check_images(driver, registry, synced, tmp_path / "image.tar")


@pytest.mark.docker
async def test_docker(dockerd, registry, synced, tmp_path):
    driver = build({"endpoint": dockerd.endpoint, "node_name": "images"})
    try:
        await driver.start()
        await check_images(driver, registry, synced, tmp_path / "image.tar")
        assert "labelled linux/s390x" in (await driver.image_status(f"{registry.host}/app:1")).warning
    finally:
        await driver.close()


@pytest.mark.containerd
def test_dockers_containerd_image_store_is_found(containerd):
    info = {
        "DockerRootDir": "/var/lib/docker",
        "Driver": "overlayfs",
        "DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]],
        "Containerd": {"Address": containerd.socket},
    }
    assert Path(image_directory(info)).is_relative_to(containerd.root)

"""windlass.dev/loop on real devices: block volumes keep their bytes, and no dead agent holds up a file system."""

import os

import pytest

from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume import CreateVolumeRequest, PublishRequest, VolumeAccess
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_storage import images
from windlass_storage.loop import LoopDriver, build

pytestmark = [pytest.mark.root, pytest.mark.loop]
MI = 1 << 20


def device_bytes(path):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.lseek(descriptor, 0, os.SEEK_END)
    finally:
        os.close(descriptor)


async def test_a_block_volume_is_a_device_that_keeps_its_bytes_and_grows(tmp_path):
    driver = LoopDriver(str(tmp_path))
    made = await driver.create_volume(CreateVolumeRequest("pvc-1", 4 * MI, volume_mode="Block"))
    volume = persistent_volume_of("pvc-1", made)
    volume["spec"]["volumeMode"] = "Block"
    request = PublishRequest({"spec": {}}, {"name": "v"}, str(tmp_path / "target"), persistent_volume=volume)

    async def used():
        await driver.node_stage_volume(volume, "")
        await driver.node_stage_volume(volume, "")
        return await driver.node_publish_volume(request, VolumeAccess(None, None))

    with pytest.raises(VolumeDriverError, match="not staged"):
        await driver.node_publish_volume(request, VolumeAccess(None, None))
    published = await used()
    try:
        assert (published.is_device, device_bytes(published.path)) == (True, 4 * MI)
        with open(published.path, "r+b") as device:
            device.write(b"kept")
        with pytest.raises(VolumeDriverError, match="in use"):
            await driver.delete_volume(volume)
        assert await driver.expand_volume(volume, 8 * MI) == 8 * MI
        await driver.node_expand_volume(volume, "")
        assert device_bytes(published.path) == 8 * MI
    finally:
        await driver.node_unpublish_volume(request.target)
        await driver.node_unstage_volume(volume, "")
    await driver.node_unstage_volume(volume, "")
    again = await used()
    with open(again.path, "rb") as device:
        assert device.read(4) == b"kept"
    await driver.node_unstage_volume(volume, "")
    await driver.delete_volume(volume)


async def test_a_volume_left_frozen_is_thawed_at_the_next_start(tmp_path):
    """Before any pod is looked at: one that is to end could not."""
    driver, staging = LoopDriver(str(tmp_path / "volumes")), str(tmp_path / "staging")
    volume = persistent_volume_of("pvc-1", await driver.create_volume(CreateVolumeRequest("pvc-1", 4 * MI)))
    await driver.node_stage_volume(volume, staging)
    dead = images.frozen(staging)
    try:
        dead.__enter__()
        with pytest.raises(OSError, match="busy"), images.frozen(staging):
            pass
        build(str(tmp_path / "volumes"))
        with images.frozen(staging):
            pass
    finally:
        dead.__exit__(None, None, None)
        await driver.node_unstage_volume(volume, staging)

"""What a driver has called ready outlives a power loss: the disk is an image, and a copy of it has only what was written out."""

import shutil
import subprocess
from contextlib import contextmanager

import pytest

from windlass.plugin.interfaces.volume import CreateVolumeRequest
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_storage.local import LocalDriver
from windlass_storage.loop import LoopDriver

pytestmark = [pytest.mark.root, pytest.mark.loop]
DATA = b"precious" * (1 << 17)


@pytest.fixture
def disk(tmp_path):
    subprocess.run(["/usr/sbin/mkfs.ext4", "-q", tmp_path / "disk.img", "32M"], check=True)
    return tmp_path / "disk.img"


@contextmanager
def mounted(image):
    place = image.with_suffix("")
    place.mkdir()
    subprocess.run(["mount", "-o", "loop,commit=600", image, place], check=True)
    try:
        yield place
    finally:
        subprocess.run(["umount", place], check=True)


@pytest.mark.parametrize("copy", [".snapshots/snap", "restored"])
@pytest.mark.parametrize(("build", "file"), [(LocalDriver, "{}/file"), (LoopDriver, "{}.img")])
async def test_a_copy_is_durable_when_the_driver_returns(disk, build, file, copy):
    with mounted(disk) as root:
        driver = build(str(root))
        volume = persistent_volume_of("data", await driver.create_volume(CreateVolumeRequest("data", len(DATA))))
        (root / file.format("data")).write_bytes(DATA)
        made = await driver.create_snapshot("snap", volume)
        if copy == "restored":
            await driver.create_volume(CreateVolumeRequest(copy, len(DATA), snapshot=made.handle))
        left = shutil.copy(disk, disk.with_name("left.img"))
    with mounted(left) as root:
        assert (root / file.format(copy)).read_bytes() == DATA

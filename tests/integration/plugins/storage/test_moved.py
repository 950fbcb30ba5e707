"""Provisioned volumes and snapshots after `mv` and `cp -a` of the data directory."""

import os
import subprocess
from pathlib import Path

import pytest

from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume import CreateVolumeRequest, PublishRequest, VolumeAccess
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_storage.local import LocalDriver

pytestmark = pytest.mark.root
STATE = "agent/n1/volumes/local"


async def create(driver, name, **source):
    return persistent_volume_of(name, await driver.create_volume(CreateVolumeRequest(name, 1024, **source)))


async def append(driver, volume, target, text):
    """Add to the volume's file as a pod would, and return the file's text."""
    request = PublishRequest({"spec": {}}, {}, str(target), persistent_volume=volume)
    file = Path((await driver.node_publish_volume(request, VolumeAccess(None, None))).path, "file")
    try:
        with file.open("a") as opened:
            opened.write(text)
        return file.read_text()
    finally:
        await driver.node_unpublish_volume(str(target))


def contents(root):
    return {path: path.is_file() and path.read_bytes() for path in root.rglob("*")}


@pytest.mark.parametrize("command", [["mv"], ["cp", "-a"]])
async def test_every_operation_uses_the_new_directory(tmp_path, command):
    old, new, target = (tmp_path / name for name in ("old", "new", "target"))
    driver = LocalDriver(str(old / STATE))
    volume = await create(driver, "pvc-1")
    await append(driver, volume, target, "a")
    await driver.create_snapshot("before", volume)
    subprocess.run([*command, old, new], check=True)
    left = contents(old)

    driver = LocalDriver(str(new / STATE))
    assert await append(driver, volume, target, "b") == "ab"
    await driver.create_snapshot("after", volume)
    for name, source, text in (
        ("clone", {"source": volume}, "ab"),
        ("earlier", {"snapshot": "before"}, "a"),
        ("later", {"snapshot": "after"}, "ab"),
    ):
        assert await append(driver, await create(driver, name, **source), target, "") == text
    assert await driver.expand_volume(volume, 2048) == 2048
    await driver.delete_snapshot("before")
    await driver.delete_volume(volume)
    assert not (new / STATE / "pvc-1").exists()
    assert contents(old) == left


async def test_a_volume_that_was_left_behind_is_reported_and_not_used(tmp_path):
    volume = await create(LocalDriver(str(tmp_path / "old" / STATE)), "pvc-1")
    with pytest.raises(VolumeDriverError, match=f"was created at {tmp_path}/old/{STATE}/pvc-1"):
        await append(LocalDriver(str(tmp_path / "new" / STATE)), volume, tmp_path / "target", "a")


async def test_an_administrators_volume_in_another_copy_keeps_its_path(tmp_path):
    driver = LocalDriver(str(tmp_path / "live" / STATE))
    volume = await create(driver, "pvc-1")
    await append(driver, volume, tmp_path / "target", "saved")
    subprocess.run(["cp", "-a", tmp_path / "live", tmp_path / "backup"], check=True)
    await append(driver, volume, tmp_path / "target", " and damaged")
    rescue = {"metadata": {"name": "rescue"}, "spec": {"local": {"path": f"{tmp_path}/backup/{STATE}/pvc-1"}}}
    assert await append(driver, rescue, tmp_path / "target", "") == "saved"


async def test_a_copy_that_is_older_than_the_data_is_not_used(tmp_path):
    """Version 0.2.0 kept writing to the directory that was copied."""
    old, new, target = (tmp_path / name for name in ("old", "new", "target"))
    volume = await create(LocalDriver(str(old / STATE)), "pvc-1")
    subprocess.run(["cp", "-a", old, new], check=True)
    written = old / STATE / "pvc-1/file"
    written.write_text("later")
    os.utime(written, (4e9, 4e9))

    driver = LocalDriver(str(new / STATE))
    with pytest.raises(VolumeDriverError, match="has newer files than its copy"):
        await append(driver, volume, target, "")
    subprocess.run(["cp", "-a", written, new / STATE / "pvc-1"], check=True)
    assert await append(driver, volume, target, "") == "later"

    os.utime(written, (4.1e9, 4.1e9))  # the original has become a cluster of its own
    assert await append(driver, volume, target, "") == "later"
    await driver.delete_volume(volume)
    assert list(new.rglob("pvc-1")) == []

"""An image is on the disk when its import or pull returns, and unpacking waits for the disk only once."""

import fcntl
import os
import shutil
import struct
import subprocess
from contextlib import contextmanager

import pytest

from tests.support.needs import unavailable
from tests.support.saved_images import Saved, docker_archive, entry, layer
from windlass_runtime.linux import syscalls
from windlass_runtime.process.images import store as stores
from windlass_runtime.process.images.store import ImageStore

pytestmark = pytest.mark.root
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)
IMAGE = Saved([layer(entry(f"f{number}", b"content")) for number in range(3)])


@contextmanager
def mounted(disk, directory):
    if subprocess.run(["mount", "-o", "loop", disk, directory], check=False).returncode:
        unavailable("this machine has no loop device")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)


def test_imported_image_survives_a_power_failure(tmp_path):
    disk = tmp_path / "disk.img"
    state = tmp_path / "state"
    state.mkdir()
    subprocess.run(["mkfs.ext4", "-q", disk, "16M"], check=True, capture_output=True)
    (tmp_path / "image.tar").write_bytes(docker_archive(IMAGE))
    with mounted(disk, state):
        store = ImageStore(state)
        store.prepare()
        store.load(tmp_path / "image.tar")
        descriptor = os.open(state, os.O_RDONLY)
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        os.close(descriptor)
        shutil.copy(disk, tmp_path / "rebooted.img")
    with mounted(tmp_path / "rebooted.img", state):
        store = ImageStore(state)
        store.prepare()
        store.prune(())
        layers = store.find("app:1").layers
        contents = [(store.layers_dir / name / f"f{number}").read_bytes() for number, name in enumerate(layers)]
        assert (contents, store.layers.total_size(layers)) == ([b"content"] * 3, 21)


def test_layers_are_synced_once_and_before_the_image_has_a_name(tmp_path, monkeypatch):
    store = ImageStore(tmp_path / "state")
    store.prepare()
    syncs, options, mount = [], [], syscalls.mount

    def recording_mount(*arguments, data):
        options.append(data)
        mount(*arguments, data=data)

    monkeypatch.setattr(syscalls, "mount", recording_mount)
    monkeypatch.setattr(stores, "sync_file_system", lambda _: syncs.append(store.find("app:1")))
    (tmp_path / "image.tar").write_bytes(docker_archive(IMAGE))
    store.load(tmp_path / "image.tar")
    assert syncs == [None]
    assert [data.rpartition(",")[2] for data in options] == ["volatile"] * 2  # any other unmount syncs

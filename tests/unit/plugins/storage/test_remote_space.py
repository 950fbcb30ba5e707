"""A remote volume's file that does not fit gets ENOSPC before its node is short of space."""

import errno
import os
from types import SimpleNamespace

import pytest

from tests.unit.plugins.storage.test_remote_uploads import Mount
from windlass_hostlib.disk_use import LocalData
from windlass_storage.remote.driver import RemoteDriver
from windlass_storage.remote.filesystem.inodes import ROOT

MIB = 1 << 20


@pytest.fixture
def disk(monkeypatch):
    """100 MiB and 10,000 inodes."""
    found = SimpleNamespace(f_frsize=MIB, f_blocks=100, f_bavail=50, f_files=10_000, f_favail=5000)
    monkeypatch.setattr(os, "statvfs", lambda _path: found)
    return found


@pytest.fixture
def mount(tmp_path, disk):
    directory = tmp_path / "rclone" / "handle_pv"
    directory.mkdir(parents=True)
    RemoteDriver(tmp_path, "n1").keep_free(15 * MIB, 500)
    return Mount(directory)


def write(mount, size):
    mount.operations.write(mount.handle, None, memoryview(b"x" * size))


def is_rejected(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno == errno.ENOSPC
    return False


def test_a_write_stops_above_the_floor_and_keeps_what_was_written(mount, disk):
    disk.f_bavail = 19
    write(mount, 2 * MIB)
    disk.f_bavail = 17
    assert is_rejected(write, mount, 1)
    mount.operations.flush(mount.handle)
    assert len(mount.server.files["log"]) == 2 * MIB


@pytest.mark.parametrize(
    ("size", "free", "expected"), [(2 * MIB, 18, True), (2 * MIB, 19, False), (MIB // 2, 5, False)]
)
def test_a_large_spool_near_the_floor_is_reported(mount, disk, size, free, expected):
    write(mount, size)
    disk.f_bavail = free
    assert mount.uploads.space.is_exhausted() == expected


def test_small_files_work_on_a_disk_that_others_have_filled(mount, disk):
    disk.f_bavail = 5
    write(mount, MIB // 2)
    assert is_rejected(write, mount, MIB)


def test_a_change_does_not_download_a_file_that_does_not_fit(mount, disk):
    write(mount, 3 * MIB)
    file = mount.operations._files[mount.handle].file
    mount.operations.flush(mount.handle)
    mount.operations.release(mount.handle)
    disk.f_bavail = 19
    assert is_rejected(mount.uploads.fetch, file)
    assert os.listdir(mount.spool.directory) == []  # noqa: PTH208


def test_new_files_stop_above_the_floor_of_inodes(mount, disk):
    disk.f_favail = 700
    created = [not is_rejected(mount.operations.create, ROOT, f"f{n}", os.O_WRONLY, 0) for n in range(55)]
    assert created == [True] * 49 + [False] * 6


@pytest.mark.usefixtures("mount")
def test_the_driver_lists_its_spools_and_writes_nothing_without_one(tmp_path):
    spool = LocalData("pv", str(tmp_path / "rclone" / "handle_pv"), is_spool=True)
    assert RemoteDriver(tmp_path, "n1").local_data() == [spool]
    RemoteDriver(tmp_path / "unused", "n1").keep_free(1, 1)
    assert not (tmp_path / "unused").exists()

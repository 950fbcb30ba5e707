"""Reads of a remote volume beside renames, and from a server that ignores `Range`. The server is in memory."""

import errno
import io
import os
import random
from pathlib import Path
from unittest.mock import Mock

import pytest

from windlass_storage.remote.filesystem.inodes import ROOT
from windlass_storage.remote.filesystem.operations import Operations
from windlass_storage.remote.filesystem.server import Entry, Version
from windlass_storage.remote.filesystem.spool import Spool
from windlass_storage.remote.filesystem.tree import Tree
from windlass_storage.remote.filesystem.uploads import Uploads

LARGE = random.Random(0).randbytes(1 << 20)


class Download(io.BytesIO):
    def getheader(self, _name):
        return None


class Server:
    """As rclone does, it announces the length of a range whatever it sends. `before_stream` runs once."""

    is_bucket = False

    def __init__(self):
        self.files = {"state": b"old", "first": b"one", "second": b"two", "large": LARGE}
        self.has_shortcut = False
        self.ignores_range = False
        self.failing_ranges = 0
        self.max_bytes = None
        self.offsets = []
        self.before_stream = []

    def list(self, _path):
        return {name: Entry(False, *self.version(name)) for name in self.files}

    def version(self, path):
        return Version(len(self.files[path]), hash(self.files[path])) if path in self.files else None

    def stream(self, path, offset):
        while self.before_stream:
            self.before_stream.pop()()
        self.offsets.append(offset)
        if path not in self.files:
            raise FileNotFoundError
        if offset and self.failing_ranges:
            self.failing_ranges -= 1
            raise OSError(errno.EIO, "it is busy")
        download = Download(self.files[path][0 if self.ignores_range else offset :][: self.max_bytes])
        download.length = len(self.files[path]) - offset
        return download

    def read_if_small(self, path, version):
        return self.files[path] if self.has_shortcut and version == self.version(path) else None

    def download(self, path, local):
        Path(local).write_bytes(self.files[path])

    def move_file(self, path, new_path):
        self.files[new_path] = self.files.pop(path)


class Mount(Operations):
    def __init__(self, directory):
        self.server = Server()
        tree = Tree(self.server)
        super().__init__(tree, Uploads(Spool(str(directory), ""), tree, self.server), self.server)

    def find(self, name):
        return self.lookup(ROOT, name).inode

    def open_name(self, name):
        return self.open(self.find(name), os.O_RDONLY, 0)

    def move(self, name, new_name):
        self.rename(ROOT, name, ROOT, new_name)


@pytest.fixture
def mount(tmp_path):
    return Mount(tmp_path)


@pytest.mark.parametrize("ignores_range", [False, True])
@pytest.mark.parametrize("offset", [1, 500_000, len(LARGE) - 1])
def test_seek_gets_the_right_bytes(mount, ignores_range, offset):
    mount.server.ignores_range = ignores_range
    assert mount.read(mount.open_name("large"), offset, 4096) == LARGE[offset : offset + 4096]


def test_one_failed_range_does_not_download_the_file(mount):
    mount.server.failing_ranges = 1
    assert mount.read(mount.open_name("large"), 500_000, 10) == LARGE[500_000:500_010]
    assert mount.server.offsets.count(0) == 1


def test_short_download_is_an_error(mount):
    handle = mount.open_name("large")
    mount.server.max_bytes = 100
    with pytest.raises(OSError, match="was cut"):
        mount.read(handle, 0, 4096)


def test_shortcut_serves_every_read_of_an_open_file(mount):
    mount.server.has_shortcut = True
    handle = mount.open_name("state")
    assert [mount.read(handle, offset, 2) for offset in (1, 0, 2, 3)] == [b"ld", b"ol", b"d", b""]
    assert mount.server.offsets == []


def test_shortcut_hides_no_change_of_this_node(mount):
    mount.server.has_shortcut = True
    reader = mount.open_name("state")
    writer = mount.open(mount.find("state"), os.O_WRONLY, 0)
    mount.write(writer, 0, memoryview(b"new"))
    assert mount.read(reader, 0, 10) == b"new"
    mount.server.read_if_small = Mock()
    assert mount.read(mount.open_name("state"), 0, 10) == b"new"
    mount.server.read_if_small.assert_not_called()


def test_shortcut_hides_no_change_of_another_node(mount):
    mount.server.has_shortcut = True
    earlier = mount.open_name("state")
    mount.server.files["state"] = b"new"
    with pytest.raises(OSError, match="replaced"):  # the kernel then repeats the lookup
        mount.open_name("state")
    assert mount.read(mount.open_name("state"), 0, 10) == b"new"
    assert mount.read(earlier, 0, 10) == b"old"


def test_read_that_a_replacement_overtakes_gets_its_own_version(mount):
    inode = mount.find("state")
    handle = mount.open(inode, os.O_RDONLY, 0)
    mount.server.before_stream.append(lambda: mount.move("first", "state"))
    assert mount.read(handle, 0, 10) == b"old"
    mount.release(handle)
    mount.forget(inode, 1)


def test_read_follows_a_rename_of_its_file(mount):
    def rotate():
        mount.move("state", "state.1")
        mount.move("first", "state")

    handle = mount.open_name("state")
    mount.server.before_stream.append(rotate)
    assert mount.read(handle, 0, 10) == b"old"


def test_overtaken_open_is_repeated_and_then_cannot_be_overtaken(mount, tmp_path):
    inode = mount.find("state")
    mount.move("first", "state")
    assert not list(tmp_path.iterdir())  # nothing is downloaded for a name that no program reads
    with pytest.raises(OSError, match="replaced") as raised:
        mount.open(inode, os.O_RDONLY, 0)
    assert raised.value.errno == errno.ESTALE

    inode = mount.find("state")
    mount.move("second", "state")
    handle = mount.open(inode, os.O_RDONLY, 0)
    assert mount.read(handle, 0, 10) == b"one"
    mount.release(handle)
    mount.forget(inode, 1)
    assert not list(tmp_path.iterdir())

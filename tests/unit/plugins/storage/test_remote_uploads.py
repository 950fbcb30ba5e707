"""What a remote volume's file system sends without a program that waits, with a server in memory."""

import errno
import os
from pathlib import Path

import pytest

from windlass_storage.remote.filesystem import uploads as uploads_module
from windlass_storage.remote.filesystem.inodes import ROOT, Directory
from windlass_storage.remote.filesystem.operations import Operations
from windlass_storage.remote.filesystem.server import Entry, Version
from windlass_storage.remote.filesystem.spool import Spool
from windlass_storage.remote.filesystem.tree import Tree
from windlass_storage.remote.filesystem.uploads import Uploads


class Server:
    is_bucket = False

    def __init__(self):
        self.files = {}
        self.is_full = False

    def list(self, _path):
        return {}

    def version(self, path):
        return Version(len(self.files[path]), hash(self.files[path])) if path in self.files else None

    def download(self, path, local):
        Path(local).write_bytes(self.files[path])

    def upload(self, local, path, **_):
        if self.is_full:
            raise OSError(errno.ENOSPC, "it is full")
        self.files[path] = Path(local).read_bytes()


class Mount:
    """It has one file open, `log`."""

    def __init__(self, directory):
        self.server = Server()
        self.spool = Spool(str(directory / "spool"), str(directory / "aside"))
        Path(self.spool.directory).mkdir()
        tree = Tree(self.server)
        self.uploads = Uploads(self.spool, tree, self.server)
        self.operations = Operations(tree, self.uploads, self.server)
        _, self.handle = self.operations.create(ROOT, "log", os.O_WRONLY, 0)
        self.file = tree.root.children["log"]

    def write(self, data, offset=0):
        self.operations.write(self.handle, offset, memoryview(data))

    def records(self):
        return list(self.spool.records().values())


@pytest.fixture
def mount(tmp_path, monkeypatch):
    for name in ("WRITE_BACK_SECONDS", "RETRY_SECONDS", "REPLACE_SECONDS"):
        monkeypatch.setattr(uploads_module, name, 0.0)
    created = Mount(tmp_path)
    yield created
    if created.file.content:
        os.close(created.file.descriptor)


def test_open_file_is_written_back(mount):
    for line in (b"one", b"two"):
        mount.write(line, None)
        mount.uploads.send_due()
    assert mount.server.files == {"log": b"onetwo"}
    assert mount.records() == []


def test_open_file_is_not_written_back_early(mount, monkeypatch):
    mount.uploads.send_due()
    monkeypatch.setattr(uploads_module, "WRITE_BACK_SECONDS", 3600.0)
    mount.write(b"text")
    mount.uploads.send_due()
    assert mount.server.files == {"log": b""}


def test_large_file_is_written_back_only_once_it_is_idle(mount, monkeypatch):
    monkeypatch.setattr(uploads_module, "SMALL_BYTES", 1)
    monkeypatch.setattr(uploads_module, "WRITE_BACK_SECONDS", 3600.0)
    mount.write(b"text")
    mount.uploads.send_due()
    assert mount.server.files == {}
    mount.file.mtime_ns = 0
    mount.uploads.send_due()
    assert mount.server.files == {"log": b"text"}


def test_only_the_close_replaces_the_version_of_another_node(mount):
    mount.write(b"ours")
    mount.server.files["log"] = b"theirs"
    mount.uploads.send_due()
    assert mount.server.files == {"log": b"theirs"}
    mount.operations.flush(mount.handle)
    assert mount.server.files == {"log": b"ours"}


def test_failed_write_back_is_reported(mount):
    mount.server.is_full = True
    mount.uploads.send_due()
    (record,) = mount.records()
    assert record.is_waiting
    assert record.error == "it is full"


def test_file_that_was_set_aside_takes_no_more_writes(mount):
    mount.operations.sync(mount.handle)
    mount.write(b"text")
    del mount.server.files["log"]
    for call in (mount.operations.sync, mount.operations.flush, lambda _: mount.write(b"more")):
        with pytest.raises(OSError, match="another node") as raised:
            call(mount.handle)
        assert raised.value.errno == errno.ESTALE
    assert mount.spool.paths_set_aside() == ["log"]


def test_lookup_finds_the_servers_version_of_a_file_that_is_set_aside_meanwhile(mount):
    mount.server.is_full = True
    mount.write(b"ours")
    mount.operations.release(mount.handle)
    mount.server.files["log"] = b"theirs"

    def list_and_set_aside(_path):
        mount.uploads.send_due()
        return {"log": Entry(False, *mount.server.version("log"))}

    mount.server.list = list_and_set_aside
    found = mount.operations.lookup(ROOT, "log")
    assert mount.spool.paths_set_aside() == ["log"]
    assert found.size == len(b"theirs")


def test_directory_of_another_node_takes_the_name_of_a_file_that_is_set_aside(mount):
    def reject(*_, **__):
        raise IsADirectoryError(errno.EISDIR, "another node has created a directory")

    root = mount.file.parent
    mount.server.upload = reject
    with pytest.raises(IsADirectoryError):
        mount.operations.flush(mount.handle)
    assert mount.spool.paths_set_aside() == ["log"]
    assert isinstance(root.children["log"], Directory)


def test_file_that_is_missing_only_while_it_is_replaced_is_not_set_aside(mount, monkeypatch):
    mount.operations.sync(mount.handle)
    mount.write(b"ours")
    del mount.server.files["log"]
    monkeypatch.setattr(uploads_module.time, "sleep", lambda _: mount.server.files.update(log=b"theirs"))
    mount.operations.flush(mount.handle)
    assert mount.server.files == {"log": b"ours"}


def test_copy_is_kept_until_the_file_is_closed_and_sent(mount):
    mount.write(b"text")
    mount.operations.release(mount.handle)
    assert [record.is_waiting for record in mount.records()] == [True]
    mount.uploads.send_due()
    assert mount.server.files == {"log": b"text"}
    assert list(Path(mount.spool.directory).iterdir()) == []

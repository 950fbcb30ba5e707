"""A mount that no other node shares trusts its listings, except where that could lose a file."""

import errno
import os

import pytest

from windlass_storage.remote.filesystem.inodes import ROOT
from windlass_storage.remote.filesystem.operations import Operations
from windlass_storage.remote.filesystem.server import Entry, Version
from windlass_storage.remote.filesystem.spool import Spool
from windlass_storage.remote.filesystem.tree import Tree
from windlass_storage.remote.filesystem.uploads import Uploads


class Server:
    """It makes each change, but the response is lost."""

    is_bucket = False

    def __init__(self):
        self.entries = {"old": Entry(False, 1, 1)}
        self.listings = 0

    def list(self, _path):
        self.listings += 1
        return dict(self.entries)

    def version(self, path):
        return Version(1, 1) if path in self.entries else None

    def make_directory(self, path):
        self.entries[path] = Entry(True, 0, 1)
        raise OSError(errno.EIO, "timed out")

    def move_file(self, path, new_path):
        self.entries[new_path] = self.entries.pop(path)
        raise OSError(errno.EIO, "timed out")


@pytest.fixture
def server():
    return Server()


@pytest.fixture
def mount(server, tmp_path):
    """It has a listing that lacks the name `new`."""
    tree = Tree(server, lambda: True)
    tree.children(tree.root)
    tree.root.valid_until = float("inf")
    return Operations(tree, Uploads(Spool(str(tmp_path), ""), tree, server), server)


@pytest.mark.parametrize(
    ("flags", "code"),
    [(os.O_EXCL, errno.EEXIST), (os.O_EXCL | os.O_TRUNC, errno.EEXIST), (os.O_APPEND, errno.ESTALE), (0, errno.ESTALE)],
)
def test_file_of_an_administrator_is_not_created_again(server, mount, flags, code):
    server.entries["new"] = Entry(False, 7, 1)
    with pytest.raises(OSError, match="has created it") as raised:
        mount.create(ROOT, "new", os.O_WRONLY | flags, 0)
    assert raised.value.errno == code
    assert mount.lookup(ROOT, "new").size == 7


def test_directory_does_not_take_the_name_of_such_a_file(server, mount):
    server.entries["new"] = Entry(False, 7, 1)
    with pytest.raises(FileExistsError):
        mount.make_directory(ROOT, "new")


def test_rename_does_not_replace_such_a_file(server, mount):
    server.entries["new"] = Entry(False, 7, 1)
    with pytest.raises(FileExistsError):
        mount.rename(ROOT, "old", ROOT, "new")
    assert mount.lookup(ROOT, "old").size == 1
    assert mount.lookup(ROOT, "new").size == 7


def test_file_that_would_replace_any_other_is_created_without_a_request(server, mount):
    mount.create(ROOT, "new", os.O_WRONLY | os.O_TRUNC, 0)
    assert server.listings == 1


@pytest.mark.parametrize(
    "change", [lambda mount: mount.make_directory(ROOT, "new"), lambda mount: mount.rename(ROOT, "old", ROOT, "new")]
)
def test_name_from_a_failed_change_is_found(mount, change):
    with pytest.raises(OSError, match="timed out"):
        change(mount)
    assert mount.lookup(ROOT, "new")

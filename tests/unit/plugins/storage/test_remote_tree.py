"""The cached names of a remote volume, with a server in memory and a clock that the test sets."""

from types import SimpleNamespace

import pytest

from windlass_storage.remote.filesystem import tree as tree_module
from windlass_storage.remote.filesystem.inodes import Directory, File
from windlass_storage.remote.filesystem.server import Entry, Version
from windlass_storage.remote.filesystem.spool import Record
from windlass_storage.remote.filesystem.tree import Tree

FILE = Entry(False, 1, 1)
DIRECTORY = Entry(True, 0, 1)


class Server:
    """Every directory has the same entries. `during_listing` runs after they were read."""

    is_bucket = False

    def __init__(self):
        self.now = 100.0
        self.entries = {}
        self.with_files = set()
        self.listings = 0
        self.lookups = 0
        self.listing_seconds = 0.0
        self.during_listing = lambda: None

    def tick(self):
        self.now += 0.001
        return self.now

    def list(self, _path):
        self.listings += 1
        entries = dict(self.entries)
        self.during_listing()
        self.now += self.listing_seconds
        return entries

    def has_files(self, path):
        return path in self.with_files

    def version(self, path):
        self.lookups += 1
        entry = self.entries.get(path)
        return None if entry is None or entry.is_directory else Version(entry.size, entry.mtime_ns)


@pytest.fixture
def server(monkeypatch):
    created = Server()
    monkeypatch.setattr(tree_module, "time", SimpleNamespace(monotonic=created.tick, time_ns=lambda: 0))
    return created


@pytest.fixture
def tree(server):
    return Tree(server)


def test_slow_directory_is_not_listed_again_for_each_file(server, tree):
    server.entries = dict.fromkeys(map(str, range(1000)), FILE)
    server.listing_seconds = 3.0
    for name in map(str, range(20)):
        assert tree.find(tree.root, name) is not None
        server.now += 1
    assert server.listings == 1


def test_new_file_in_a_slow_directory_is_found_and_listed(server, tree):
    server.entries = dict.fromkeys(map(str, range(1000)), FILE)
    server.listing_seconds = 3.0
    tree.children(tree.root)
    server.entries |= {"found": FILE, "listed": FILE}
    server.now += 3
    assert tree.find(tree.root, "found") is not None
    assert server.listings == 1
    assert "listed" in tree.children(tree.root)


@pytest.mark.parametrize("entry", [FILE, DIRECTORY])
def test_name_that_another_node_has_just_created_is_found(server, tree, entry):
    assert tree.find(tree.root, "new") is None
    assert server.listings == 1
    server.entries["new"] = entry
    assert tree.find(tree.root, "new") is not None


@pytest.mark.parametrize("files", [0, 100])
def test_one_listing_of_an_exclusive_volume_shows_all_missing_names(server, files):
    server.entries = dict.fromkeys(map(str, range(files)), FILE)
    tree = Tree(server, lambda: True)
    for number in range(200):
        assert tree.find(tree.root, f"missing{number}") is None
    assert (server.listings, server.lookups) == (1, 0)
    server.entries["new"] = FILE
    server.now += 2
    assert tree.find(tree.root, "new") is not None


def test_shared_volume_is_not_queried_twice_for_a_new_name(server, tree):
    server.entries = dict.fromkeys(map(str, range(100)), FILE)
    assert tree.find(tree.root, "new") is None
    assert not tree.was_overlooked(tree.root, "new")
    assert (server.listings, server.lookups) == (1, 0)


def test_hang_does_not_prolong_a_small_listing(server, tree):
    server.listing_seconds = 60.0
    tree.children(tree.root)
    server.entries["new"] = DIRECTORY
    server.now += 3
    assert "new" in tree.children(tree.root)


def test_listing_does_not_undo_what_this_node_did_meanwhile(server, tree):
    server.entries = {"old": FILE}
    file = tree.find(tree.root, "old")
    server.during_listing = lambda: tree.attach(file, tree.root, "new")
    assert tree.children(tree.root, fresh=True) == {"new": file}


def test_listing_keeps_what_the_server_cannot_have(tree):
    directory = Directory()
    tree.attach(directory, tree.root, "has unsent")
    tree.attach(File(record=Record("has unsent/file")), directory, "file")
    tree.attach(Directory(is_only_here=True), tree.root, "empty")
    tree.attach(File(writers=1), tree.root, "open")
    tree.attach(File(), tree.root, "deleted")
    assert set(tree.children(tree.root)) == {"has unsent", "empty", "open"}


def test_removed_directory_that_s3_still_lists_is_hidden_until_it_has_files(server, tree):
    server.is_bucket = True
    server.entries = {"part": DIRECTORY}
    tree.detach(tree.find(tree.root, "part"))
    assert tree.children(tree.root, fresh=True) == {}
    server.with_files = {"part"}
    assert list(tree.children(tree.root, fresh=True)) == ["part"]


def test_directory_that_is_created_again_on_s3_is_empty(server, tree):
    server.is_bucket = True
    server.entries = {"part": DIRECTORY}
    tree.detach(tree.find(tree.root, "part"))
    again = Directory(is_only_here=True)
    tree.attach(again, tree.root, "part")
    assert tree.children(again) == {}


@pytest.mark.parametrize(
    ("is_bucket", "entry", "with_files", "is_empty"),
    [
        (True, DIRECTORY, set(), True),
        (True, DIRECTORY, {"name"}, False),
        (True, FILE, set(), False),
        (False, DIRECTORY, set(), False),
    ],
)
def test_only_s3_has_directories_that_do_not_count(server, tree, is_bucket, entry, with_files, is_empty):
    server.is_bucket = is_bucket
    server.entries = {"name": entry}
    server.with_files = with_files
    assert tree.is_empty(tree.root) == is_empty


def test_file_that_became_a_directory_gets_a_new_inode(server, tree):
    server.entries = {"name": FILE}
    tree.children(tree.root)
    server.entries = {"name": DIRECTORY}
    assert isinstance(tree.children(tree.root, fresh=True)["name"], Directory)


def test_forgotten_directory_keeps_only_its_unsent_files(server, tree):
    server.entries = {"part": DIRECTORY, "stored": FILE}
    directory = tree.find(tree.root, "part")
    tree.children(directory)
    tree.attach(File(record=Record("part/unsent")), directory, "unsent")
    tree.remember(directory)
    tree.remember(directory)
    tree.forget(directory.number, 1)
    assert "stored" in directory.children
    tree.forget(directory.number, 1)
    assert list(directory.children) == ["unsent"]


def test_recovered_files_do_not_replace_each_other(tree):
    assert tree.add_at(File(), "part/file")
    assert not tree.add_at(File(), "part/file")
    assert not tree.add_at(File(), "part/file/below")

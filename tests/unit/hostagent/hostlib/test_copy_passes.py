"""What a pass does when the volume changes under it, or its file system fails."""

import errno
import os
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from windlass.plugin.hostfs import trees
from windlass_hostlib.copying import passes as passes_module
from windlass_hostlib.copying import program
from windlass_hostlib.copying.baseline import UNSETTLED, Baseline, Stored
from windlass_hostlib.copying.passes import Listing, Passes, key_of


@pytest.fixture
def file(tmp_path):
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume/file").write_text("text")
    return tmp_path / "volume/file"


@pytest.fixture
def passes(file, tmp_path):
    (tmp_path / "store").mkdir()
    return Passes(str(file.parent), tmp_path / "store")


def run_paused(passes):
    with ThreadPoolExecutor(1) as threads:
        passes.run_paused(threads)


def change_after_listing(monkeypatch, change):
    """Call `change` between the moments in which a pass finds an entry and reads it."""
    walk = trees.walk

    def racing_walk(source):
        for entry in walk(source):
            change()
            yield entry

    monkeypatch.setattr(trees, "walk", racing_walk)


def replace(file):
    other = file.parent.with_name("other")
    other.write_text("other")
    other.replace(file)


@pytest.mark.parametrize("change", [os.unlink, replace])
def test_a_file_may_vanish_during_a_live_pass_but_not_in_the_pause(passes, file, monkeypatch, change):
    change_after_listing(monkeypatch, lambda: change(file))
    passes.run_live()
    assert passes.listing.entries == []
    file.write_text("text")
    with pytest.raises(OSError, match="'file' changed during the pause"):
        run_paused(passes)


def test_two_files_with_one_inode_number_are_not_taken_for_hard_links(passes, file, monkeypatch):
    walk = trees.walk
    monkeypatch.setattr(trees, "walk", lambda source: (entry for entry in walk(source) for _ in range(2)))
    passes.run_live()
    with pytest.raises(OSError, match="has the inode number of another file"):
        run_paused(passes)


def test_an_unreadable_file_is_an_error_and_not_left_out(passes, monkeypatch):
    monkeypatch.setattr(passes_module.content, "clone", Mock(side_effect=OSError(errno.EIO, "Input/output error")))
    with pytest.raises(OSError, match="Input/output error: 'file'"):
        passes.run_live()


def test_only_portable_attributes_are_kept(passes, file, monkeypatch):
    monkeypatch.setattr(os, "listxattr", lambda _path: ["user.note", "btrfs.compression"])
    monkeypatch.setattr(os, "getxattr", lambda _path, _name: b"value")
    passes.run_live()
    assert passes.listing.inodes[key_of(file.stat())].attributes == {"user.note": b"value"}


def test_a_file_system_may_lack_attributes(passes, file, monkeypatch):
    monkeypatch.setattr(os, "listxattr", Mock(side_effect=OSError(errno.ENOTSUP, "Operation not supported")))
    passes.run_live()
    assert passes.listing.inodes[key_of(file.stat())].attributes == {}


@pytest.mark.parametrize(
    ("seconds", "expected"), [([0.01], 1), ([10, 5, 4.5], 3), ([64, 32, 16, 8, 4, 2], program.MAX_LIVE_PASSES)]
)
def test_live_passes_stop_when_they_are_short_or_get_no_shorter(monkeypatch, seconds, expected):
    readings = [reading for duration in seconds for reading in (0, duration)]
    monkeypatch.setattr(program, "time", SimpleNamespace(monotonic=Mock(side_effect=readings)))
    program._converge(passes := Mock(), Baseline({}))
    assert passes.run_live.call_count == expected


def test_live_passes_stop_after_one_that_finds_no_change(passes, monkeypatch):
    monkeypatch.setattr(program, "time", SimpleNamespace(monotonic=Mock(side_effect=[0, 64, 0, 32])))
    monkeypatch.setattr(Passes, "_unchanged", lambda self, key, _: self.listing.inodes.get(key))
    program._converge(passes, Baseline({}))
    assert program.time.monotonic.call_count == 4


def test_a_baseline_vouches_only_for_settled_files():
    files = {"old": Stored("settled", 5, 0, 0, 0), "new": Stored("fresh", UNSETTLED, 0, 0, 0)}
    assert Baseline(files).settled_ctimes() == {"settled": 5}


def test_what_has_vanished_during_a_live_pass_has_not_moved(passes):
    passes.run_live()
    listing = passes.listing
    ((root, _, key),) = listing.entries
    entries = [("deleted directory", "file", key), (root, "deleted", "unknown key"), *listing.entries]
    baseline = Baseline({"place": Stored(key, 5, 0, 0, 0)})
    assert baseline.find_moved(Listing(root, listing.inodes, entries)) == set()

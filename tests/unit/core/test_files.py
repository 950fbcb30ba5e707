"""Atomic writes leave the old or the new file, and nothing else."""

import errno
import os

import pytest

from windlass.files import atomic_file, shift_backups, write_atomically


def contents(directory):
    return {path.name: path.read_text() for path in directory.iterdir()}


def test_a_write_sets_the_mode_and_accepts_the_longest_name(tmp_path):
    path = tmp_path / "new" / ("n" * 255)
    write_atomically(path, "first", mode=0o644)
    assert path.stat().st_mode & 0o777 == 0o644
    write_atomically(path, b"second", sync=True)
    assert path.stat().st_mode & 0o777 == 0o600
    assert contents(path.parent) == {path.name: "second"}


def test_a_full_disk_keeps_the_old_file_and_fails_only_a_change(tmp_path, monkeypatch):
    def full(_descriptor):
        raise OSError(errno.ENOSPC, "No space left on device")

    write_atomically(tmp_path / "key", "old")
    monkeypatch.setattr(os, "fsync", full)
    write_atomically(tmp_path / "key", "old", sync=True)
    with pytest.raises(OSError, match="No space"):
        write_atomically(tmp_path / "key", "new", sync=True)
    assert contents(tmp_path) == {"key": "old"}


def test_the_first_of_two_exclusive_writers_to_finish_wins(tmp_path):
    with pytest.raises(FileExistsError), atomic_file(tmp_path / "key", exclusive=True) as slow:  # noqa: PT012 - on exit
        slow.write(b"slow")
        with atomic_file(tmp_path / "key", exclusive=True) as quick:
            quick.write(b"quick")
    assert contents(tmp_path) == {"key": "quick"}


def test_the_oldest_backup_is_dropped(tmp_path):
    for text in "abc":
        shift_backups(tmp_path / "log", 2).write_text(text)
    assert contents(tmp_path) == {"log.1": "c", "log.2": "b"}


def test_the_new_file_has_a_path_while_it_is_written(tmp_path):
    with atomic_file(tmp_path / "config") as file:
        assert [str(path) for path in tmp_path.iterdir()] == [file.name]


def test_a_synced_write_also_syncs_the_names_of_its_new_directories(tmp_path, monkeypatch):
    synced = set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    path = tmp_path / "pki" / "zookeeper" / "ca.key"
    write_atomically(path, "key", sync=True)
    assert synced == {entry.stat().st_ino for entry in (path, *path.parents[:3])}

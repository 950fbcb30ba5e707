"""The SQLite file among other processes."""

import asyncio
import sqlite3
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from windlass.store.sqlite import SqliteStore, compaction
from windlass.store.sqlite.writer import CHECKPOINT_BYTES

READ = """
import sqlite3, sys
connection = sqlite3.connect(sys.argv[1])
print(*(key for key, in connection.execute("SELECT key FROM objects")))
connection.close()
"""


def keys_seen_by_another_process(path):
    return subprocess.run([sys.executable, "-c", READ, path], check=True, capture_output=True, text=True).stdout.split()


@pytest.mark.parametrize("shared", [False, True])
async def test_commits_reach_the_disk_after_another_process_has_closed_the_file(tmp_path, shared):
    """Who takes himself for the last one removes the log: a backup, a worker that ends, the `sqlite3` command."""
    path = tmp_path / "state.db"
    store = SqliteStore(path, shared=shared)
    await store.start()
    try:
        await store.create("early", b"{}")
        assert keys_seen_by_another_process(path) == ["early"]
        await store.create("late", b"{}")
        assert keys_seen_by_another_process(path) == ["early", "late"]
    finally:
        await store.close()


@pytest.mark.parametrize("shared", [False, True])
async def test_only_a_lone_writer_makes_checkpoints_of_its_own(tmp_path, shared):
    path = tmp_path / "state.db"
    store = SqliteStore(path, shared=shared)
    await store.start()
    try:
        await store.create("large", bytes(CHECKPOINT_BYTES))
        await store.create("after the checkpoint", b"{}")
        assert (path.stat().st_size < CHECKPOINT_BYTES) is shared
    finally:
        await store.close()


async def test_a_commit_just_before_close_is_kept(tmp_path):
    store = SqliteStore(tmp_path / "state.db")
    await store.start()
    await asyncio.gather(store.create("last", b"{}"), store.close())
    assert keys_seen_by_another_process(tmp_path / "state.db") == ["last"]


async def test_a_quiet_store_keeps_only_the_changes_of_the_last_two_periods(tmp_path, monkeypatch):
    now = SimpleNamespace(seconds=0.0)
    monkeypatch.setattr(compaction, "time", SimpleNamespace(monotonic=lambda: now.seconds))
    store = SqliteStore(tmp_path / "state.db")
    await store.start()
    try:
        for key in "abcde":
            await store.create(key, b"{}")
            now.seconds += compaction.KEEP_SECONDS / 2
    finally:
        await store.close()
    with closing(sqlite3.connect(tmp_path / "state.db")) as connection:
        assert connection.execute("SELECT key FROM changes").fetchall() == [("d",), ("e",)]
        assert connection.execute("SELECT count(*) FROM objects").fetchone() == (5,)

"""Secrets in the SQLite store: new files, `windlass encrypt-secrets`, and the key's way through other commands."""

import asyncio
import resource
import signal
import sqlite3
import subprocess
import sys
from contextlib import aclosing, closing
from dataclasses import replace
from types import SimpleNamespace

import click
import pytest

from tests.support import stored
from tests.unit.plugins.cluster.test_backup import in_store, run
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.purge import purge_data_dir
from windlass.client.kubeconfig import Kubeconfig
from windlass.commands import Connection
from windlass.errors import ConfigError, StoreUnavailableError, UnusableStoreError
from windlass.plugin.interfaces.prerequisites import Level
from windlass.store.backup import encryption as backups
from windlass.store.sqlite import SqliteStore
from windlass.store.sqlite.group import Probe
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.cluster_wide import upgrade
from windlass_cluster.rollouts.upgrade.installation import Installation
from windlass_cluster.store.encryption import check_encryption, key_in_use

MARKER = b"marker-of-a-secret"
SECRET = "core/secrets/ns/kept"
VALUE = b'{"data":"' + MARKER * 500 + b'"}'
REWRITE = (
    "import pathlib, signal, sys; from windlass_cluster.store.encryption import rewrite; "
    "signal.signal(signal.SIGXFSZ, int(sys.argv[2]) and signal.SIG_IGN or signal.SIG_DFL); "
    "rewrite(pathlib.Path(sys.argv[1]), encrypt=True)"
)


@pytest.fixture(autouse=True)
def _fast_passphrases(monkeypatch):
    monkeypatch.setattr(backups, "SCRYPT_COST", 2)


async def fill(store):
    """Leave the marker in an object, in the history and in free pages."""
    for name in ("compacted", "deleted"):
        await store.compact(0)
        key = f"core/secrets/ns/{name}"
        await store.delete(key, revision=await store.create(key, VALUE * 10))
    await store.update(SECRET, VALUE, revision=await store.create(SECRET, MARKER))


@pytest.fixture
def new(tmp_path):
    in_store(tmp_path / "new", fill)
    return tmp_path / "new"


@pytest.fixture
def old(tmp_path):
    """A store of release 0.3.0."""
    (root := tmp_path / "old").mkdir()
    stored.unpack(stored.RELEASE_0_3_0 / "state.db.gz", root / "state.db")
    in_store(root, fill)
    assert files_with_marker(root) == ["state.db"]
    assert not (root / "state.key").exists()
    return root


def files_with_marker(root):
    return [path.name for path in root.rglob("*") if path.is_file() and MARKER in path.read_bytes()]


def contents(root):
    return in_store(root, lambda store: store.list(""))


def execute(root, statement):
    with closing(sqlite3.connect(root / "state.db", isolation_level=None)) as connection:
        return connection.execute(statement).fetchall()


def dump(root):
    tables = ("objects ORDER BY key", "changes", "compaction", "sqlite_sequence", "pragma_user_version")
    return [execute(root, f"SELECT * FROM {table}") for table in tables]


async def test_a_new_store_encrypts_for_all_its_readers(tmp_path):
    writer, other, later = (SqliteStore(tmp_path / "state.db", shared=True) for _ in range(3))
    await writer.start()
    await other.start()
    revision = await writer.create(SECRET, VALUE)
    await later.start()
    assert (await other.get(SECRET)).value == (await other.list("")).items[0].value == VALUE
    await writer.delete(SECRET, revision=revision)
    for store in (writer, other, later):
        async with aclosing(store.watch(0)) as changes:
            assert [(await anext(changes)).value for _ in range(2)] == [VALUE, VALUE]
    await asyncio.gather(writer.close(), other.close(), later.close())
    assert files_with_marker(tmp_path) == []
    assert (tmp_path / "state.key").stat().st_mode & 0o077 == 0


def test_encrypt_leaves_no_clear_text_and_undo_restores_every_row(old):
    objects, rows = contents(old), dump(old)
    assert check_encryption(DataDir(old)).fix == "run `windlass encrypt-secrets`"
    for _ in range(2):
        assert "Secrets are encrypted with" in run("encrypt-secrets", "--data-dir", old).output
        assert files_with_marker(old) == []
        assert contents(old) == objects
    assert "in clear text" in run("encrypt-secrets", "--undo", "--data-dir", old).output
    assert dump(old) == rows
    execute(old, "INSERT OR IGNORE INTO compaction VALUES (1, 0)")


def test_earlier_releases_reject_the_file_also_after_a_write_probe(new):
    in_store(new, lambda store: store._started().commit(Probe()))
    assert execute(new, "PRAGMA user_version") == [(2,)]
    with pytest.raises(sqlite3.Error, match="encrypt-secrets --undo"):
        execute(new, "INSERT OR IGNORE INTO compaction VALUES (1, 0)")  # as 0.1.0 does at its start


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda key: None, "state.key is missing"),
        (lambda key: key.write_text("x" * 40), "state.key is not the key"),
        (lambda key: key.touch(), "too short"),
        (lambda key: key.write_bytes(b"\xff" * 40), "cannot use .*state.key"),
        (lambda key: key.symlink_to("unmounted/key"), "cannot use .*state.key"),
    ],
)
def test_a_bad_key_is_an_error_that_changes_nothing(new, damage, message):
    key, before = new / "state.key", (new / "state.db").read_bytes()
    saved = key.rename(new / "saved")
    damage(key)
    with pytest.raises(UnusableStoreError, match=message):
        contents(new)
    with pytest.raises(UnusableStoreError, match=message):
        run("encrypt-secrets", "--undo", "--data-dir", new)
    assert check_encryption(DataDir(new)).level is Level.FAILED
    assert (new / "state.db").read_bytes() == before
    saved.replace(key)
    assert contents(new).items[0].value == VALUE


def test_a_backup_replaces_a_store_whose_key_is_lost(new, tmp_path):
    run("backup", tmp_path / "backup", "--data-dir", new)
    (new / "state.key").unlink()
    run("restore", tmp_path / "backup", "--force", "--data-dir", new)
    assert contents(new).items[0].value == VALUE
    assert len(list(new.glob("state.db.corrupt-*Z"))) == 1
    assert check_encryption(DataDir(new)).level is Level.OK


def test_a_damaged_secret_does_not_hide_the_others(new):
    execute(new, "INSERT INTO objects VALUES ('core/secrets/ns/torn', 1, 1, x'0102')")
    run("encrypt-secrets", "--data-dir", new)
    assert [item.value for item in contents(new).items] == [VALUE, b"\x01\x02"]


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "full-disk"])
def test_a_rewrite_that_stops_in_the_middle_loses_nothing(old, is_killed):
    """The limit lets the journal be written, and is reached while the file itself is overwritten and grows."""
    with closing(sqlite3.connect(old / "state.db")) as connection, connection:
        connection.executemany(
            "INSERT INTO objects VALUES (?, 1, 1, ?)", [(f"core/secrets/a/{n}", MARKER) for n in range(3000)]
        )
    execute(old, "VACUUM")
    rows, before = dump(old), (old / "state.db").read_bytes()
    limit = int(len(before) * 1.03)
    result = subprocess.run(
        [sys.executable, "-Bc", REWRITE, old / "state.db", "0" if is_killed else "1"],
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (limit, limit)),
        capture_output=True,
        text=True,
        cwd=old.parent,
        check=False,
    )
    if is_killed:
        assert result.returncode == -signal.SIGXFSZ
        assert (old / "state.db").stat().st_size > len(before)
    else:
        assert "which is unchanged" in result.stderr
    assert dump(old) == rows
    run("encrypt-secrets", "--data-dir", old)
    assert files_with_marker(old) == []


def test_a_file_in_use_is_not_rewritten(old, monkeypatch):
    monkeypatch.setattr("windlass.store.sqlite.database.BUSY_TIMEOUT_MS", 1)

    async def encrypt(_store):
        with pytest.raises(StoreUnavailableError, match=r"database is locked.*no API server"):
            run("encrypt-secrets", "--data-dir", old)

    in_store(old, encrypt)
    assert key_in_use(DataDir(old)) is None


def test_the_backups_of_upgrades_are_encrypted_and_still_restore(old):
    earlier, own = old / "before-upgrade-1.backup", old / "before-upgrade-2.backup"
    run("backup", earlier, "--data-dir", old)
    (passphrase := old.parent / "passphrase").write_text("mine")
    run("backup", own, "--data-dir", old, "--passphrase-file", passphrase)
    assert run("encrypt-secrets", "--data-dir", old).output.count("Encrypted") == 1
    run("restore", own, "--force", "--data-dir", old, "--passphrase-file", passphrase)

    cluster = Cluster.load(DataDir(stored.RELEASE_0_3_0))
    cluster.save(DataDir(old))
    with click.Context(upgrade.upgrade):
        upgrade._back_up(connection_to(cluster, old), DataDir(old), None, None)
        with pytest.raises(ConfigError, match="not a control plane of this cluster"):
            upgrade._back_up(connection_to(cluster, old.parent / "other"), DataDir(old), None, None)
    (later,) = old.glob("before-upgrade-*Z.backup")
    for file in (earlier, later):
        assert file.read_bytes().startswith(backups.MAGIC)
        result = run("restore", file, "--force", "--data-dir", old, "--passphrase-file", old / "state.key")
        assert result.output.startswith("restored")


def test_copies_in_clear_text_are_named(old):
    for name in ("state.db.corrupt-1Z", "state.db.corrupt-1Z-wal"):
        (old / name).write_bytes((old / "state.db").read_bytes())
    with pytest.raises(ConfigError, match=r"encrypted in the store, but .*rm \S+corrupt-1Z \S+corrupt-1Z-wal"):
        run("encrypt-secrets", "--data-dir", old)


def test_the_command_rejects_other_stores_and_an_unfinished_upgrade(old, tmp_path, monkeypatch):
    with pytest.raises(ConfigError, match="no cluster in"):
        run("encrypt-secrets", "--data-dir", tmp_path)
    assert key_in_use(DataDir(tmp_path)) is None
    assert not (tmp_path / "state.db").exists()
    cluster = Cluster.load(DataDir(stored.RELEASE_0_3_0))
    replace(cluster, store="zookeeper").save(DataDir(old))
    with pytest.raises(ConfigError, match="no SQLite store"):
        run("encrypt-secrets", "--data-dir", old)
    cluster.save(DataDir(old))
    with monkeypatch.context() as upgrading:
        upgrading.setattr(Installation, "read_switch", lambda _: ("confirmed", "next"))
        with pytest.raises(ConfigError, match="previous release"):
            run("encrypt-secrets", "--data-dir", old)
    run("encrypt-secrets", "--data-dir", old)
    assert key_in_use(DataDir(old)) == old / "state.key"


def test_a_purge_keeps_the_key_only_with_a_store_that_it_keeps(old, tmp_path):
    fresh = tmp_path / "fresh"
    for root in (old, fresh):
        DataDir(root).prepare()
        contents(root)
        run("encrypt-secrets", "--data-dir", root)
        purge_data_dir(SimpleNamespace(store="sqlite"), DataDir(root), ())
    assert not fresh.exists()
    assert key_in_use(DataDir(old)) == old / "state.key"


def connection_to(cluster, root):
    """Give a data directory its keys, and return its administrator's connection."""
    data_dir = DataDir(root)
    data_dir.prepare()
    issue_identities(data_dir, cluster)
    return Connection(Kubeconfig([data_dir.root / "admin.kubeconfig"]))

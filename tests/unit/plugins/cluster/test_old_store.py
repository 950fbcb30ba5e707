"""A converted cluster keeps a backup instead of its SQLite file."""

import io

import pytest

from windlass.cli.local.datadir import DataDir
from windlass.store.backup import transfer
from windlass.store.backup.encryption import read_passphrase
from windlass.store.backup.files import open_backup
from windlass_cluster.growth.old_store import check_retired_database, replace_retired_databases, retire_database
from windlass_cluster.store.access import StoreAccess
from windlass_cluster.store.encryption import rewrite

PREFIX = "core/secrets/default/"


@pytest.fixture
def data_dir(tmp_path):
    made = DataDir(tmp_path / "data")
    made.prepare()
    return made


def fill(data_dir):
    async def write(store):
        await store.create(f"{PREFIX}kept", b'{"password": "hush-kept"}')
        await store.create(f"{PREFIX}deleted", b'{"password": "hush-deleted"}')
        await store.delete(f"{PREFIX}deleted", revision=(await store.get(f"{PREFIX}deleted")).revision)

    StoreAccess(data_dir, "sqlite", None).run(write)


@pytest.mark.parametrize("layout", ["encrypted", "clear text", "on another disk"])
def test_only_an_encrypted_backup_of_the_last_objects_is_left(data_dir, tmp_path, layout):
    if layout == "on another disk":
        data_dir.database.symlink_to(tmp_path / "state.db")
    fill(data_dir)
    if layout == "clear text":
        rewrite(data_dir.database, encrypt=False)
        (data_dir.root / "state.key").unlink()
        assert b"hush-deleted" in data_dir.database.read_bytes()
    retire_database(data_dir)
    assert "can be read from" in check_retired_database(data_dir).detail

    replace_retired_databases(data_dir)

    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert not [path for path in files if "converted" in str(path) or b"hush" in path.read_bytes()]
    assert check_retired_database(data_dir) is None
    (backup,) = data_dir.root.glob("store-backups/before-conversion-*Z.backup")
    with open_backup(backup, lambda: read_passphrase(data_dir.root / "state.key")) as (file, _):
        content = io.BytesIO(file.read())
    restored = StoreAccess(DataDir(tmp_path / "restored"), "sqlite", None)
    restored.run(lambda store: transfer.restore(store, content))
    secrets = restored.run(lambda store: store.list(PREFIX)).items
    assert [one.value for one in secrets] == [b'{"password": "hush-kept"}']


def test_a_file_that_cannot_be_backed_up_stays(data_dir, capsys):
    fill(data_dir)
    retire_database(data_dir)
    (data_dir.root / "store-backups").touch()
    replace_retired_databases(data_dir)
    (kept,) = data_dir.root.glob("state.db.converted-*Z")
    assert f"{kept} still has the Secrets" in capsys.readouterr().err
    assert f"`rm {kept}" in check_retired_database(data_dir).fix


def test_a_log_without_its_database_is_deleted_but_not_a_copy_of_the_users(data_dir):
    log = data_dir.root / "state.db.converted-20260101T000000Z-wal"
    copy = data_dir.root / "state.db.converted-20260101T000000Z.mine"
    log.touch()
    copy.touch()
    assert check_retired_database(data_dir).detail.endswith(f"can be read from {log}")
    replace_retired_databases(data_dir)
    assert (log.exists(), copy.exists()) == (False, True)

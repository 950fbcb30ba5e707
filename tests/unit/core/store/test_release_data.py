"""The SQLite file, the backup and the options that earlier releases wrote open whole."""

import shutil

import pytest

from tests.support import stored
from tests.support.api_server import serving
from windlass.cli.local.datadir import DataDir
from windlass.store.backup.files import open_backup
from windlass.store.backup.transfer import restore
from windlass.store.sqlite import SqliteStore
from windlass_cluster.cluster import Cluster

COMPLETE = [stored.RELEASE, stored.RELEASE_0_3_0, stored.RELEASE_0_4_0, stored.RELEASE_0_5_0, stored.RELEASE_0_6_0]


@pytest.mark.parametrize("release", [*COMPLETE, stored.LATER_RELEASE], ids=lambda path: path.name)
async def test_sqlite_file(tmp_path, release):
    path = tmp_path / "state.db"
    stored.unpack(release / "state.db.gz", path)
    if (release / "state.key").exists():
        shutil.copy(release / "state.key", tmp_path)
    before, store = path.read_bytes(), SqliteStore(path)
    await store.start()
    items = (await store.list("")).items
    await store.close()
    assert stored.fingerprints(items) == stored.recorded("sqlite", release)
    assert path.read_bytes() == before
    await stored.forget_identity(path)
    async with serving(tmp_path) as server:
        await stored.check_served(server, items)


@pytest.mark.parametrize("release", COMPLETE, ids=lambda path: path.name)
async def test_backup(tmp_path, release):
    store = SqliteStore(tmp_path / "state.db")
    await store.start()
    with open_backup(release / "cluster.backup", str) as (file, keys):
        await restore(store, file)
    items = (await store.list("")).items
    await store.close()
    expected = stored.hashes(stored.recorded("sqlite", release))
    expected.pop("windlass.dev/clusters/_/identity", None)  # a backup omits it
    assert stored.hashes(stored.fingerprints(items)) == expected
    assert keys == {}
    async with serving(tmp_path) as server:
        await stored.check_served(server, items)


@pytest.mark.parametrize("release", COMPLETE, ids=lambda path: path.name)
def test_options(tmp_path, release):
    shutil.copy(release / "cluster.json", tmp_path)
    cluster = Cluster.load(DataDir(tmp_path))
    assert (cluster.store, cluster.runtime, cluster.node_name, cluster.port) == ("sqlite", "hollow", "node1", 6443)

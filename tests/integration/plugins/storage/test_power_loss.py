"""What a driver has called ready outlives a power loss: the disk is an image, and a copy of it has only what was written out."""

import shutil
import subprocess
from contextlib import closing, contextmanager
from hashlib import sha256

import pytest

from tests.support import stored
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.volume import CreateVolumeRequest
from windlass.store.sqlite import SqliteStore, database, layout
from windlass.store.sqlite.file import open_database
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_hostagent.provisioning.intents import Intents
from windlass_storage.local import LocalDriver
from windlass_storage.loop import LoopDriver

pytestmark = [pytest.mark.root, pytest.mark.loop]
DATA = b"precious" * (1 << 17)


@pytest.fixture
def disk(tmp_path):
    subprocess.run(["/usr/sbin/mkfs.ext4", "-q", tmp_path / "disk.img", "32M"], check=True)
    return tmp_path / "disk.img"


@contextmanager
def mounted(image):
    place = image.with_suffix("")
    place.mkdir()
    subprocess.run(["mount", "-o", "loop,commit=600", image, place], check=True)
    try:
        yield place
    finally:
        subprocess.run(["umount", place], check=True)


@pytest.mark.parametrize("copy", [".snapshots/snap", "restored"])
@pytest.mark.parametrize(("build", "file"), [(LocalDriver, "{}/file"), (LoopDriver, "{}.img")])
async def test_a_copy_is_durable_when_the_driver_returns(disk, build, file, copy):
    with mounted(disk) as root:
        driver = build(str(root))
        volume = persistent_volume_of("data", await driver.create_volume(CreateVolumeRequest("data", len(DATA))))
        (root / file.format("data")).write_bytes(DATA)
        made = await driver.create_snapshot("snap", volume)
        if copy == "restored":
            await driver.create_volume(CreateVolumeRequest(copy, len(DATA), snapshot=made.handle))
        left = shutil.copy(disk, disk.with_name("left.img"))
    with mounted(left) as root:
        assert (root / file.format(copy)).read_bytes() == DATA


@pytest.mark.parametrize("last_call", ["create", "expand", "delete", "delete snapshot"])
@pytest.mark.parametrize("build", [LocalDriver, LoopDriver])
async def test_a_change_is_durable_when_the_driver_returns(disk, build, last_call):
    with mounted(disk) as root:
        driver = build(str(root / "volumes/driver"))
        volume = persistent_volume_of("data", await driver.create_volume(CreateVolumeRequest("data", len(DATA))))
        if last_call == "expand":
            await driver.expand_volume(volume, 3 * len(DATA))
        elif last_call == "delete":
            subprocess.run(["sync", "--file-system", root], check=True)
            await driver.delete_volume(volume)
        elif last_call == "delete snapshot":
            await driver.delete_snapshot((await driver.create_snapshot("snap", volume)).handle)
        left = shutil.copy(disk, disk.with_name("left.img"))
        expected = contents(root)
    with mounted(left) as root:
        assert contents(root) == expected


def test_an_intent_is_durable_before_its_volume_is_created(disk):
    with mounted(disk) as root:
        Intents(root / "making").begin("pvc-1", {"kind": "claim"}, {"kind": "class"})
        left = shutil.copy(disk, disk.with_name("left.img"))
    with mounted(left) as root:
        assert Intents(root / "making").left() == [({"kind": "claim"}, {"kind": "class"})]


def test_a_new_data_directory_keeps_its_keys_and_knows_what_predates_it(disk):
    with mounted(disk) as root:
        (root / "theirs").mkdir()
        DataDir(root).prepare()
        issue_identities(DataDir(root), Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", ""))
        left = shutil.copy(disk, disk.with_name("left.img"))
        expected = contents(root)
    with mounted(left) as root:
        assert contents(root) == expected
        assert root / "theirs" not in DataDir(root).own_entries()


async def test_the_first_commit_after_a_layout_conversion_is_durable(disk, monkeypatch):
    monkeypatch.setattr(layout, "MIN_FREE_BYTES", 0)
    with mounted(disk) as root:
        stored.unpack(stored.LATER_RELEASE / "state.db.gz", root / "state.db")
        subprocess.run(["sync", "--file-system", root], check=True)
        store = SqliteStore(root / "state.db", convert=True)
        await store.start()
        await store.create("acknowledged", b"{}")
        left = shutil.copy(disk, disk.with_name("left.img"))
        expected = await store.list("")
        await store.close()
    with mounted(left) as root, closing(open_database(root / "state.db", verify=True)) as connection:
        assert connection.execute("PRAGMA page_size").fetchone() == (database.PAGE_BYTES,)
        assert database.read_page(connection, "", "", 0)[0] == list(expected.items)


def contents(root):
    return {path.relative_to(root): path.is_file() and sha256(path.read_bytes()).digest() for path in root.rglob("*")}

"""The backups that the API server keeps in the data directory."""

import asyncio
import os
import shlex
import stat
from types import SimpleNamespace

import orjson
import pytest

from tests.support.api_server import serving
from tests.support.command_line import run_windlass
from tests.support.waiting import eventually
from windlass.api.store_status import StoreStatus
from windlass.errors import UnusableStoreError
from windlass.store.backup import local
from windlass.store.backup.files import open_backup
from windlass.store.backup.format import BackupReader
from windlass.store.backup.local import CLUSTER, LocalBackups
from windlass.store.backup.local_files import DIRECTORY, LocalBackup, list_backups, restore_command, wanted
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock

SECRET = "core/secrets/default/db"
SECRETS = "/api/v1/namespaces/default/secrets"
HOUR = 3600
DAY = 24 * HOUR


class Server:
    """Stands for the API servers of one data directory."""

    def __init__(self, root):
        self.root = root
        self.clock = FakeClock()
        self.store = MemoryStore()
        self.backups = LocalBackups(self.store, self.clock, root)

    async def put(self, key, value=b"{}"):
        known = await self.store.get(key)
        await (self.store.update(key, value, revision=known.revision) if known else self.store.create(key, value))

    async def restart(self):
        await self.backups.finish()
        self.backups = LocalBackups(self.store, self.clock, self.root)
        await self.backups.sync()

    @property
    def files(self):
        return [backup.path for backup in list_backups(self.root / DIRECTORY)]

    def keys_in(self, path):
        with open_backup(path, (self.root / "state.key").read_text) as (file, _):
            return [record.key for record in BackupReader(file)]


@pytest.fixture
async def server(tmp_path):
    started = Server(tmp_path)
    await started.put(SECRET)
    yield started
    await started.backups.finish()


def free_space(monkeypatch, size_bytes):
    monkeypatch.setattr(local.shutil, "disk_usage", lambda _path: SimpleNamespace(free=size_bytes))


async def test_a_backup_is_private_and_encrypted_with_the_store_s_key(server):
    await server.put("core/events/default/noise")
    assert await server.backups.sync()
    (path,) = server.files
    assert [stat.S_IMODE(part.stat().st_mode) for part in (path, path.parent)] == [0o600, 0o700]
    assert path.read_bytes().startswith(b'{"format":"windlass-encrypted-backup","version":2,"kdf":"hkdf"')
    assert server.keys_in(path) == [SECRET]


async def test_heartbeats_cause_no_backup_but_other_writes_do(server):
    def node(beat, **spec):
        return orjson.dumps({"metadata": {}, "spec": spec, "status": {"beat": beat}})

    await server.backups.sync()
    await server.put("core/nodes/_/one", node(0))
    assert await server.backups.sync()
    for key in ("coordination.k8s.io/leases/ns/one", "core/events/ns/one", "windlass.dev/pluginreports/_/one"):
        await server.put(key)
    await server.put("core/nodes/_/one", node(1))
    assert not await server.backups.sync()
    await server.put("core/nodes/_/one", node(1, unschedulable=True))
    assert await server.backups.sync()
    await server.store.delete("core/nodes/_/one", revision=(await server.store.get("core/nodes/_/one")).revision)
    assert await server.backups.sync()
    await server.put(SECRET)
    await server.put("core/events/ns/one")
    await server.store.compact(1)
    assert await server.backups.sync()
    assert not await server.backups.sync()


async def test_the_first_backup_is_soon_and_the_pause_grows_to_an_hour(server, monkeypatch):
    pauses = []

    async def sleep(seconds):
        pauses.append(seconds)
        server.clock.move(seconds)
        await server.put(SECRET)
        if len(pauses) == 9:
            raise asyncio.CancelledError

    monkeypatch.setattr(server.clock, "sleep", sleep)
    with pytest.raises(asyncio.CancelledError):
        await server.backups.run()
    assert pauses == [10, 60, 120, 240, 480, 960, 1920, HOUR, HOUR]
    await server.backups.finish()
    assert list_backups(server.root / DIRECTORY)[-1].running_seconds == sum(pauses)


@pytest.mark.parametrize("jump_seconds", [0, 400 * DAY, -400 * DAY])
async def test_restarts_with_any_clock_keep_the_last_backup_before_the_store_was_emptied(server, jump_seconds):
    await server.backups.sync()
    await server.put("core/secrets/default/later")
    await server.backups.sync()
    good = server.files[-1]
    server.store = MemoryStore()
    for _ in range(5):
        server.clock.jump(jump_seconds)
        await server.restart()
    assert good in server.files
    assert len(server.files) == 4
    assert str(server.files[-1]) in restore_command(server.root)
    assert server.keys_in(server.files[-1]) == []


async def test_a_new_cluster_does_not_push_out_the_last_backup_of_the_former(server):
    await server.backups.sync()
    for number, uid in enumerate(["aaaaaaaa-1", *["bbbbbbbb-1"] * 3]):
        await server.put(CLUSTER, orjson.dumps({"metadata": {"uid": uid}}))
        await server.put(f"core/secrets/default/{number}")
        await server.backups.sync()
    assert [backup.cluster[0] for backup in list_backups(server.root / DIRECTORY)] == ["u", "a", "b", "b"]


def simulate(steps):
    kept = []
    for running_seconds, objects in steps:
        kept = sorted(wanted([*kept, LocalBackup(running_seconds, objects, "uid", None)]))
    return [backup.running_seconds for backup in kept]


def test_a_few_backups_reach_back_an_hour_and_a_day():
    steps = [(seconds, 200) for seconds in range(0, 5 * DAY + 3 * HOUR + 1801, 600)]
    assert simulate(steps) == [4 * DAY, *(5 * DAY + minutes * 60 for minutes in (0, 120, 180, 200, 210))]


def test_the_fullest_backup_stays_and_so_does_the_last_before_a_loss():
    counts = [200, 500, 300, 290, *[200] * 10]
    assert simulate(enumerate(counts)) == [0, 1, 3, 12, 13]


async def test_a_backup_that_does_not_fit_is_reported_and_deletes_nothing(server, monkeypatch):
    await server.backups.sync()
    before = set((server.root / DIRECTORY).iterdir())
    await server.put(SECRET, os.urandom(100_000))
    free_space(monkeypatch, 1_000_000)
    assert not await server.backups.sync()
    status = StoreStatus(server.store, SimpleNamespace(bad_values=()), None, server.backups)
    (warning,) = status.warnings()
    assert warning.startswith("the backup in the data directory failed: it would take over 10%")
    assert set((server.root / DIRECTORY).iterdir()) == before
    free_space(monkeypatch, 1_100_000)
    assert await server.backups.sync()
    assert (list(status.warnings()), list(status.notes()), len(list(status.collect()))) == ([], [], 1)


async def test_a_small_disk_has_fewer_backups(server, monkeypatch):
    free_space(monkeypatch, 2_200_000)
    for _ in range(4):
        await server.put(SECRET, os.urandom(100_000))
        await server.backups.sync()
    assert [backup.running_seconds for backup in list_backups(server.root / DIRECTORY)] == [3, 4]


async def test_only_leftovers_and_its_own_backups_are_deleted(server):
    directory = server.root / DIRECTORY
    directory.mkdir()
    for name in ("mine.backup", ".unfinished.abc"):
        (directory / name).touch()
    await server.backups.sync()
    assert {path.name for path in directory.iterdir()} == {"mine.backup", ".windlass.lock", server.files[0].name}


async def test_one_worker_takes_the_backups_until_it_stops(server):
    await server.backups.sync()
    other = LocalBackups(server.store, server.clock, server.root)
    assert (await other.sync(), other.error) == (False, "")
    await server.backups.finish()
    assert await other.sync()
    await other.finish()


async def test_a_store_that_hangs_does_not_hold_up_the_stop(server, monkeypatch):
    running = asyncio.create_task(server.backups.run())
    await eventually(lambda: server.clock.sleepers)
    running.cancel()
    await server.backups.sync()
    await server.put(SECRET)
    monkeypatch.setattr(local, "STOP_SECONDS", 0.05)
    monkeypatch.setattr(server.store, "list", lambda *_, **__: asyncio.Event().wait())
    await server.backups.finish()
    assert len(server.files) == 1


async def test_a_weak_key_encrypts_nothing(server):
    (server.root / "state.key").write_text("short\n" + "x" * 40)
    assert not await server.backups.sync()
    assert "too short" in server.backups.error


async def test_the_advice_names_only_a_backup_that_opens(server):
    assert restore_command(server.root) == "windlass restore FILE --force"
    await server.backups.sync()
    await server.restart()
    older, newer = server.files
    newer.write_bytes(newer.read_bytes()[:-1])
    assert shlex.split(restore_command(server.root))[2] == str(older)
    (server.root / "state.key").write_text("another key" * 4)
    assert restore_command(server.root) == "windlass restore FILE --force"


@pytest.mark.long
@pytest.mark.parametrize("damage", [lambda path: path.write_bytes(b"garbage" * 1000), os.unlink])
async def test_the_command_in_the_error_brings_back_what_was_written_just_before_the_stop(tmp_path, damage):
    root = tmp_path / "data dir"
    async with serving(root) as server:
        await server.ok("POST", SECRETS, {"metadata": {"name": "db"}})
    damage(root / "state.db")
    with pytest.raises(UnusableStoreError) as raised:
        async with serving(root):
            pass
    command = shlex.split(str(raised.value).split("`")[1])
    await asyncio.to_thread(run_windlass, command[1:], raises=True)
    async with serving(root) as server:
        await server.ok("GET", f"{SECRETS}/db")


@pytest.mark.long
async def test_the_backups_can_be_turned_off(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text("[plugins.config.windlass-stores]\nlocal_backups = false\n")
    async with serving(tmp_path, config=config):
        pass
    assert not (tmp_path / DIRECTORY).exists()

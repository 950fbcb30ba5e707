"""Scheduled backups, their retention and their configuration."""

import asyncio
import os
from types import SimpleNamespace

import orjson
import pytest

from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.api.store_status import StoreStatus
from windlass.errors import ConfigError
from windlass.plugin.loading.config import validate_section
from windlass.store.backup import encryption
from windlass.store.backup.files import open_backup
from windlass.store.backup.locking import lock_directory
from windlass.store.backup.schedule import HUNG_SECONDS, WRITER, BackupSchedule, ScheduledBackups
from windlass.store.backup.transfer import verify
from windlass.store.memory import MemoryStore
from windlass.store.plugin import register_config_schema
from windlass.testing.clock import FakeClock
from windlass_backups.writers.identity import Writer


def scheduled(directory, clock, **more):
    schedule = BackupSchedule(str(directory), interval_seconds=3600, keep=2, **more)
    return ScheduledBackups(schedule, MemoryStore(), clock, directory, None)


def names(directory):
    return sorted(path.name for path in directory.glob("*.backup"))


async def test_restarts_keep_the_schedule_and_only_old_scheduled_backups_are_deleted(tmp_path):
    clock, others = FakeClock(), ["manual.backup", "windlass-20990101T000000Z.backup"]
    for name in others:
        (tmp_path / name).touch()
    for _ in range(7):
        await scheduled(tmp_path, clock).sync()
        clock.move(1800)
    assert names(tmp_path) == sorted([*others, "windlass-20260101T020000Z.backup", "windlass-20260101T030000Z.backup"])


async def test_a_failure_is_reported_and_deletes_nothing(tmp_path):
    clock = FakeClock()
    for _ in range(2):
        await scheduled(tmp_path, clock).sync()
        clock.move(3600)
    before, failing = names(tmp_path), scheduled(tmp_path, clock, passphrase_file=str(tmp_path / "absent"))
    await failing.sync()
    assert failing.error.startswith("cannot read the passphrase file")
    assert (names(tmp_path), failing.newest_timestamp) == (before, clock.now().timestamp() - 3600)


@pytest.mark.parametrize("standby", ["Standby", ""])
async def test_a_restored_cluster_leaves_the_directory_alone_until_it_takes_over(tmp_path, standby):
    store = MemoryStore()
    await store.create(WRITER, orjson.dumps(Writer("uid").successor(standby).to_config_map()))
    backups = ScheduledBackups(BackupSchedule(str(tmp_path), 3600, keep=1), store, FakeClock(), tmp_path, None)
    await backups.sync()
    assert ("take-over" in backups.error, len(names(tmp_path))) == ((True, 0) if standby else (False, 1))


async def test_the_api_server_takes_configured_backups(tmp_path, monkeypatch):
    monkeypatch.setattr(encryption, "SMALL_SCRYPT_COST", 16)
    config, directory = tmp_path / "windlass.toml", tmp_path / "backups"
    (tmp_path / "passphrase").write_text("words\n")
    config.write_text(
        f'[plugins.config.windlass-stores.backup]\ndirectory = "{directory}"\n'
        f'include_keys = true\npassphrase_file = "{tmp_path}/passphrase"\n'
    )

    async def succeeded():
        return "\nwindlass_backup_last_success_timestamp_seconds 0.0" not in await server.text("/metrics")

    async with serving(tmp_path, config=config) as server:
        await eventually(succeeded)
    (path,) = directory.glob("*.backup")
    with open_backup(path, lambda: "words") as (file, keys):
        assert verify(file).objects > 10
    assert {"pki/ca.key", "pki/service-account.key", "config.toml"} <= keys.keys()


@pytest.mark.parametrize(
    ("section", "error"),
    [
        ({"backup": {"directory": "backups"}}, "backup.directory: Must be an absolute path"),
        ({"backup": {"directory": "/b", "keep": 0}}, "backup.keep: Must be greater"),
        ({"backup": {"directory": "/b", "include_keys": True}}, "backup.include_keys: Requires passphrase_file"),
        ({"zookeeper": {"key": "/k"}}, "zookeeper.key: Requires cert"),
        ({"zookeeper": {"tls": False, "ca": "/ca"}}, "zookeeper.tls: Cannot be false"),
        ({"zookeeper": {"read_timeout_seconds": 0}}, "zookeeper.read_timeout_seconds: Must be greater"),
    ],
)
def test_invalid_settings(section, error):
    with pytest.raises(ConfigError, match=error):
        validate_section("windlass-stores", register_config_schema(), {"windlass-stores": section})


async def test_backups_from_a_fast_clock_neither_stop_the_schedule_nor_replace_real_ones(tmp_path):
    clock = FakeClock()
    backups = scheduled(tmp_path, clock)
    clock.jump(86400)
    await backups.sync()
    clock.jump(-86400)
    for _ in range(2):
        await backups.sync()
        clock.move(3600)
    assert names(tmp_path) == [f"windlass-2026010{time}0000Z.backup" for time in ("1T00", "1T01", "2T00")]
    (warning,) = StoreStatus(MemoryStore(), SimpleNamespace(bad_values=()), backups).warnings()
    assert "windlass-20260102T000000Z.backup is dated in the future" in warning


async def test_another_process_s_attempt_ends_a_failure_only_if_it_succeeds(tmp_path):
    clock = FakeClock()
    backups = scheduled(tmp_path, clock, passphrase_file=str(tmp_path / "absent"))
    await backups.sync()
    lock = lock_directory(tmp_path)
    await backups.sync()
    assert backups.error.startswith("cannot read")
    clock.move(HUNG_SECONDS)
    await backups.sync()
    assert backups.error.startswith("it has not finished")
    (tmp_path / "windlass-20260101T000000Z.backup").touch()
    await backups.sync()
    os.close(lock)
    assert (backups.error, backups.is_current) == ("", True)


async def test_a_backup_that_hangs_is_due_and_then_reported(tmp_path):
    clock = FakeClock()
    backups = scheduled(tmp_path, clock)
    status = StoreStatus(MemoryStore(), SimpleNamespace(bad_values=()), backups)
    steps = asyncio.Barrier(2)

    async def hang(*_):
        del backups._store.get
        await steps.wait()
        await steps.wait()

    backups._store.get = hang
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        group.create_task(backups.sync())
        await steps.wait()
        assert [*status.warnings(), *status.notes()] == ["the scheduled backup is due"]
        clock.move(HUNG_SECONDS)
        assert "failed: it has not finished in 10 minutes" in next(status.warnings())
        await steps.wait()
    assert [*status.warnings(), *status.notes()] == ["the scheduled backup is current"]

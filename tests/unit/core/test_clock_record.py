"""A start with a clock that is weeks ahead ages nothing, and a normal restart counts in full."""

import asyncio
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from windlass import ConfigError
from windlass.clock import Ages, expiry_time, gaps_of, rfc3339
from windlass.clock_record import FILE, SAVE_SECONDS, RecordedClock
from windlass.testing.clock import FakeClock

HOUR = 3600
DAY = 86400
START = datetime(2030, 1, 1, tzinfo=UTC)


def at(seconds):
    return START + timedelta(seconds=seconds)


@pytest.fixture
def boot(tmp_path):
    def start(seconds, *, runs_for=0):
        base = FakeClock(at(seconds))
        clock = RecordedClock(tmp_path, base)
        base.move(runs_for)
        clock.save()
        return clock

    return start


def age(clock, seconds):
    return Ages(clock).of("key")(rfc3339(at(seconds)))


@pytest.mark.parametrize(("absence", "counted"), [(60, 60), (DAY - 1, DAY - 1), (DAY, 0), (15 * DAY, 0)])
def test_only_a_short_absence_counts(boot, absence, counted):
    boot(0, runs_for=2 * DAY)
    clock = boot(2 * DAY + absence, runs_for=10)
    assert age(clock, 0) == 2 * DAY + counted + 10


def test_a_gap_outlasts_restarts_and_adds_to_earlier_ones(boot):
    boot(0, runs_for=HOUR)
    boot(15 * DAY, runs_for=HOUR)
    assert age(boot(15 * DAY + 2 * HOUR), 0) == 3 * HOUR
    clock = boot(40 * DAY, runs_for=HOUR)
    assert [age(clock, seconds) for seconds in (0, 7 * DAY, 15 * DAY + HOUR, 40 * DAY)] == [
        4 * HOUR,
        3 * HOUR,
        2 * HOUR,
        HOUR,
    ]
    limits = [expiry_time(clock, hours * HOUR) for hours in (1, 2, 4)]
    assert limits == [at(40 * DAY), at(15 * DAY + HOUR), at(0)]


def test_time_counts_again_once_the_clock_is_corrected(boot):
    boot(0, runs_for=HOUR)
    boot(15 * DAY)
    clock = boot(2 * HOUR, runs_for=20 * DAY)
    assert (gaps_of(clock), age(clock, 0)) == ([], 20 * DAY + 2 * HOUR)


def test_a_small_step_back_keeps_the_gap(boot):
    boot(0, runs_for=HOUR)
    boot(15 * DAY)
    assert age(boot(15 * DAY - 30), 0) == HOUR


def test_a_jump_also_spares_timestamps_that_are_first_seen_after_it(tmp_path):
    base = FakeClock(START)
    clock = RecordedClock(tmp_path, base)
    base.move(HOUR)
    base.jump(15 * DAY)
    assert age(clock, 0) == HOUR


@pytest.mark.parametrize("content", ["", "[]", '{"time": "x", "gaps": []}', '{"gaps": [[1]]}'])
def test_a_damaged_file_is_replaced(boot, tmp_path, content):
    boot(0)
    (tmp_path / FILE).write_text(content)
    assert age(boot(HOUR), 0) == HOUR
    assert age(boot(15 * DAY), 0) == HOUR


def test_a_file_that_cannot_be_written_stops_nothing(boot, tmp_path):
    (tmp_path / FILE).mkdir(parents=True)
    assert age(boot(HOUR), 0) == HOUR


async def test_the_file_is_kept_current(tmp_path):
    base = FakeClock(START)
    saves = asyncio.Queue()
    proceed = asyncio.Queue()

    async def sleep(seconds):
        saves.put_nowait(seconds)
        base.move(await proceed.get())

    base.sleep = sleep
    async with asyncio.TaskGroup() as group:
        task = group.create_task(RecordedClock(tmp_path, base).run())
        proceed.put_nowait(await saves.get())
        await saves.get()
        task.cancel()
    assert age(RecordedClock(tmp_path, FakeClock(at(15 * DAY))), 0) == SAVE_SECONDS


def test_a_manager_that_is_started_by_hand_knows_the_gaps_of_the_default_data_directory(tmp_path, monkeypatch):
    monkeypatch.delenv("WINDLASS_DATA_DIR", raising=False)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    stopped_at = datetime.now(UTC) - timedelta(days=15)
    RecordedClock(tmp_path / "windlass", FakeClock(stopped_at)).save()
    for name in ("load_kubeconfig", "PluginManager", "raise_open_files_limit"):
        monkeypatch.setattr(f"windlass.manager.main.{name}", Mock())
    monkeypatch.setattr("windlass.logs.configure_logging", Mock())
    monkeypatch.setattr("windlass.cli.commands.servers.manager.use_one_heap", Mock())
    build = Mock(side_effect=ConfigError("stop here"))
    monkeypatch.setattr("windlass.manager.main.build_manager", build)
    with pytest.raises(ConfigError, match="stop here"):
        run_windlass(["manager", "--kubeconfig", str(tmp_path / "kubeconfig")], raises=True)
    clock = build.call_args.args[-1]
    assert Ages(clock).of("key")(rfc3339(stopped_at)) < HOUR

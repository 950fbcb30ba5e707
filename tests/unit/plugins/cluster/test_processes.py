"""Only processes that we started are ever signalled, and their files are private."""

import json
import os
import signal
import socket
import stat
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from itertools import accumulate
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.waiting import wait_until
from windlass.aio import liveness
from windlass.cli.local.processes import supervisor
from windlass.cli.local.processes.control import SOCKET
from windlass.cli.local.processes.records import ProcessRecord, clean_environment, spawn
from windlass.cli.local.processes.supervisor import next_delay
from windlass.errors import WindlassError
from windlass.plugin.hostfs.log_rotation import rotate
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.upgrade import installation

SLEEPER = [sys.executable, "-c", "import sys, signal; print('up', flush=True); signal.pause()"]


@pytest.fixture
def table(tmp_path):
    (tmp_path / "run").mkdir()
    (tmp_path / "logs").mkdir()
    table = ProcessTable(tmp_path / "run", tmp_path / "logs")
    yield table
    for record in table.all():
        table.stop(record.name, 0)
    table.disconnect()


def test_start_is_idempotent_and_stop_ends_it(table):
    first = table.start("a", SLEEPER)
    assert first.running
    assert table.start("a", SLEEPER) == first
    table.stop("a", 10)
    assert not first.running
    assert table.get("a") is None


def test_threads_that_share_the_table_each_get_their_own_response(table):
    def is_rejected(op):
        try:
            table._connected().request(op)
        except WindlassError:
            return True
        return False

    table.start("a", SLEEPER)
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(is_rejected, ["ping", "unknown"] * 200)) == [False, True] * 200


def test_a_reused_pid_is_not_ours(table):
    record = table.start("a", SLEEPER)
    stranger = ProcessRecord("b", record.pid, record.start_ticks + 1)
    assert not stranger.running
    assert stranger.stop(0)
    assert record.running


def test_a_damaged_record_is_no_record(table, tmp_path):
    (tmp_path / "run" / "x.json").write_text("{")
    assert table.all() == []


def test_logs_are_private(table):
    table.start("a", SLEEPER)
    assert stat.S_IMODE(table.log_path("a").stat().st_mode) == 0o600


def test_records_say_what_was_started(table, tmp_path):
    table.start("a", SLEEPER)
    assert json.loads((tmp_path / "run" / "a.json").read_text())["command"] == SLEEPER


def test_a_process_inherits_no_umask_locale_signal_state_or_descriptor(table, tmp_path, monkeypatch):
    monkeypatch.setenv("LC_ALL", "xx_XX.ISO-8859-1")
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    script = "umask; echo $LC_ALL; echo $PATH; grep -E 'Sig(Blk|Ign)' /proc/self/status; ls -1 /proc/$$/fd"
    with (tmp_path / "lock").open("w") as lock:
        os.set_inheritable(lock.fileno(), True)
        umask, handler = os.umask(0o077), signal.signal(signal.SIGHUP, signal.SIG_IGN)
        try:
            os.waitpid(spawn(["sh", "-c", script], clean_environment({}), table.log_path("a")), 0)
        finally:
            signal.signal(signal.SIGHUP, handler)
            assert os.umask(umask) == 0o077
    mask, locale, path, _, blocked, _, ignored, *descriptors = table.log_path("a").read_text().split()
    assert (mask, locale, descriptors) == ("0022", "C.UTF-8", ["0", "1", "2"])
    assert "/usr/sbin" in path.split(":")
    assert (int(blocked, 16), int(ignored, 16) & 0x7FFFFFFF) == (0, 0)


def test_a_process_that_a_signal_killed_is_reported_with_it(table):
    record = table.start("a", SLEEPER)
    record.stop(10)
    wait_until(lambda: table.exit_reason("a") == "was killed by signal 15 (Terminated)")
    assert not table.running()


def test_a_record_of_an_earlier_boot_is_not_running(table):
    assert not replace(table.start("a", SLEEPER), boot_id="another").running


def test_a_kept_process_is_restarted_until_it_is_stopped(table):
    first = table.start("a", ["sh", "-c", 'echo "$GREETING"; exec sleep infinity'], {"GREETING": "hello"})
    table.keep_running()
    wait_until(table.log_path("a").read_text)
    first.stop(10)
    wait_until(lambda: table.log_path("a").read_text() == "hello\nhello\n" and table.get("a").running)
    assert (table.get("a").restarts, table.get("a").last_exit) == (1, "was killed by signal 15 (Terminated)")
    table.stop("a", 10)
    table.disconnect()
    wait_until(lambda: not (table.run_dir / SOCKET).exists())
    assert table.all() == []


def test_the_processes_of_an_interrupted_command_are_kept_on_a_supervised_machine(table):
    table.start("a", SLEEPER)
    table.keep_running()
    interrupted = ProcessTable(table.run_dir, table.log_dir)
    abandoned = interrupted.start("b", SLEEPER)
    interrupted.start("released", SLEEPER)
    interrupted.release("released")
    table.start("starting", SLEEPER)
    interrupted.disconnect()
    wait_until(lambda: table.kept() == ["a", "b"])
    abandoned.stop(10)
    wait_until(lambda: table.get("b").restarts == 1)


def test_a_killed_supervisor_is_replaced_by_one_that_adopts_its_processes(table):
    record = table.start("a", SLEEPER)
    table.keep_running()
    table.start("b", SLEEPER)
    os.kill(crashed := table.supervisor_pid(), signal.SIGKILL)
    table.disconnect()
    wait_until(lambda: table.supervisor_pid() not in (None, crashed))
    table.get("b").stop(10)
    assert record.running
    record.stop(10)
    assert wait_until(lambda: table.get("a").restarts == 1 and table.get("a")).running
    assert not table.get("b").running  # it was not kept


def test_a_process_whose_record_cannot_be_written_is_restarted_found_and_stopped(table):
    first = table.start("manager", [*SLEEPER, "windlass.cli"])
    table.keep_running()
    (table.run_dir / "manager.new").mkdir()
    first.stop(10)
    second = wait_until(lambda: (record := table.get("manager")).running and record)
    assert (table.running(), second.pid != first.pid) == ({"manager"}, True)
    table.stop("manager", 10)
    assert not second.running


def test_a_supervisor_of_an_earlier_release_is_replaced(table):
    record = table.start("a", SLEEPER)
    table.keep_running()
    old, table._control.revision = table.supervisor_pid(), 2
    table.start("b", SLEEPER)
    assert (table.supervisor_pid() != old, record.running) == (True, True)
    record.stop(10)
    wait_until(lambda: table.get("a").restarts == 1)


def test_a_supervisor_that_cannot_be_replaced_is_named_and_stays(table):
    table.start("a", SLEEPER)
    table.keep_running()
    old, table._control.revision = table.supervisor_pid(), 1
    with pytest.raises(WindlassError, match="more than one release behind; run `systemctl restart"):
        table.start("b", SLEEPER)
    assert table.supervisor_pid() == old


def test_a_process_that_hangs_is_killed_after_logging_its_stack(table, monkeypatch):
    monkeypatch.setattr(liveness.Silence, "measure", lambda *_: liveness.HUNG_SECONDS)
    program = "import signal; from windlass.aio import liveness; liveness.beat(); print('up', flush=True); signal.pause(); signal.pause()"
    hung, other = table.start("a", [sys.executable, "-c", program]), table.start("b", SLEEPER)
    wait_until(table.log_path("a").read_text)
    dumped = partial(wait_until, lambda: "line 1" in table.log_path("a").read_text())
    monkeypatch.setattr(liveness, "time", SimpleNamespace(monotonic=time.monotonic, sleep=lambda _: dumped()))
    with socket.socket() as listener:
        watcher = supervisor.Supervisor(table, listener)
        for name in ("a", "b"):
            watcher._keep(name, {})
        watcher._check_children()
    wait_until(lambda: not hung.running)
    assert other.running  # it has never sent a heartbeat


def test_a_missing_program_is_an_error(table):
    with pytest.raises(WindlassError, match="No such file or directory: 'no-such-program'"):
        table.start("a", ["no-such-program"])


def test_the_delay_doubles_up_to_a_limit_and_resets_after_a_stable_run():
    delays = accumulate(range(7), lambda delay, _: next_delay(delay, 1), initial=0)
    assert list(delays)[1:] == [1, 2, 4, 8, 16, 30, 30]
    assert next_delay(30, 60) == 1


def test_a_process_that_was_asked_to_stop_is_not_restarted_at_once():
    assert [next_delay(previous, ran, clean=True) for previous, ran in [(0, 1), (5, 1), (30, 60)]] == [5, 10, 5]


def test_a_log_is_rotated_under_its_writer(tmp_path):
    with (tmp_path / "a.log").open("ab", buffering=0) as writer:
        for line in (b"one\n", b"two\n", b"six\n", b"ten\n", b"x"):
            writer.write(line)
            rotate(tmp_path / "a.log", max_bytes=3)
    contents = {path.name: path.read_text() for path in tmp_path.iterdir()}
    assert contents == {"a.log": "x", "a.log.1": "ten\n", "a.log.2": "six\n", "a.log.3": "two\n"}
    assert stat.S_IMODE((tmp_path / "a.log.1").stat().st_mode) == 0o600


def test_the_supervisor_runs_as_a_module_that_earlier_releases_have(table):
    table.start("a", SLEEPER)
    assert "\0windlass_cluster.processes.supervisor\0" in Path(f"/proc/{table.supervisor_pid()}/cmdline").read_text()


@pytest.mark.parametrize("kind", [ProcessTable, ProcessTable.__base__])
def test_an_upgrade_finds_the_supervisors_of_the_whole_and_of_core(table, kind):
    starter = kind(table.run_dir, table.log_dir)
    starter.start("a", SLEEPER)
    assert table.run_dir.resolve() in installation._supervised(installation.Installation.current())

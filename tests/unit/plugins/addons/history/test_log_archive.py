"""A node's archive of logs: cursors, eviction, age and reading."""

import json
import os
import random
import sqlite3
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from windlass.clock_record import RecordedClock
from windlass.errors import NotFoundError
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass.testing.clock import FakeClock
from windlass_history.node import sources
from windlass_history.node.archive import MIB, Archive, Piece
from windlass_history.node.database import Database
from windlass_history.node.reading import Reader
from windlass_hostlib.workers import LogFiles, LogOptions, PodContainers, PodStage
from windlass_runtime.process.crilog import LogWriter

DAY = 86400
CONTAINER = ContainerStatus("c", "s", "main", 0, ContainerState.RUNNING, "i", "i", 1.0, 1.0, 0.0, 0, "", "", {})


def entry(text, second=0, tag="F", stream="stdout"):
    return f"2030-01-01T00:00:{second:02}.000000000Z {stream} {tag} {text}\n".encode()


class Box:
    def __init__(self, root):
        self.root, self.clock, self.archive = root, FakeClock(), None
        self.files = LogFiles(str(root / "0.log"), "cri", 3)
        self.restart()

    def restart(self, max_bytes=2 * MIB):
        if self.archive:
            self.archive.database.close()
        self.archive = Archive(self.root / "state", self.clock, max_bytes, 30)

    def run(self, uid="u", namespace="ns", attempt=0):
        container = replace(CONTAINER, id=f"c{attempt}", attempt=attempt)
        return self.archive.run_of(PodContainers(uid, namespace, PodStage.ACTIVE, ()), container)

    def add(self, data, *pod, log_format="cri", **options):
        run = self.run(*pod, **options)
        assert self.archive.append(run["id"], run["cursor"], Piece(log_format, data, "line 0 0"))

    def copy(self, is_running=False, **options):
        return sources.copy_files(self.archive, self.run()["id"], self.files, is_running=is_running, **options)

    def read(self, uid="u", **options):
        return b"".join(Reader(self.archive, uid, "main", LogOptions(**options)).blocks()).decode()

    def missing(self, uid="u", current=("c0",), problem="", **options):
        return Reader(self.archive, uid, "main", LogOptions(**options)).missing(current, problem)

    def used(self):
        return sum(path.stat().st_blocks * 512 for path in (self.root / "state").iterdir())


@pytest.fixture
def box(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "statvfs", lambda _path: SimpleNamespace(f_blocks=1 << 40, f_bavail=1 << 39, f_frsize=1))
    real_open = Database._open

    def without_syncs(database):
        connection = real_open(database)
        connection.execute("PRAGMA synchronous = OFF")
        return connection

    monkeypatch.setattr(Database, "_open", without_syncs)
    made = Box(tmp_path)
    yield made
    made.archive.database.close()


def noise(seed, size=30_000):
    return entry(random.Random(seed).randbytes(size).hex(), seed % 60)


@pytest.mark.parametrize("seed", range(3))
def test_each_line_is_copied_once_whenever_the_copy_is_killed(box, seed, monkeypatch):
    chance, writer, append = random.Random(seed), LogWriter(Path(box.files.path), rotate_bytes=4000), Archive.append

    def dying(*arguments):
        is_stored = chance.random() > 0.1 and append(*arguments)
        if not is_stored or chance.random() < 0.1:
            raise KeyboardInterrupt
        return True

    for number in range(1500):
        writer.feed("stdout", b"%d\n" % number)
        while number % 50 == 0:
            box.archive.chunk_bytes = chance.randrange(1, 3000)
            with monkeypatch.context() as patch:
                patch.setattr(Archive, "append", dying)
                try:
                    box.copy()
                    break
                except KeyboardInterrupt:
                    box.restart()
    writer.close()
    box.copy()
    assert box.read().split() == [str(number) for number in range(1500)]
    assert box.missing() == []


def test_two_copies_at_once_and_rotations_while_the_files_are_opened(box, monkeypatch):
    writer, real_open, append = LogWriter(Path(box.files.path), rotate_bytes=1), sources._open, Archive.append
    writer.feed("stdout", b"0\n")
    box.copy()
    pending = [b"2\n", b"", b"1\n"]
    box.files = replace(box.files, max_files=4)
    writer._max_files = 4

    def rotating(*arguments):
        found = real_open(*arguments)
        writer.feed("stdout", pending.pop() if pending else b"")
        return found

    def overtaken(*arguments):
        monkeypatch.setattr(Archive, "append", append)
        box.copy()
        return append(*arguments)

    monkeypatch.setattr(sources, "_open", rotating)
    monkeypatch.setattr(Archive, "append", overtaken)
    box.copy()
    writer.close()
    assert (box.read(), box.missing()) == ("0\n1\n2\n", [])


@pytest.mark.parametrize("was_copied", [True, False])
def test_files_that_were_rotated_away_are_reported(box, was_copied):
    path = Path(box.files.path)
    path.write_bytes(entry("a", 1))
    if was_copied:
        box.copy()
    for suffix, second in ((".2", 7), (".1", 8), ("", 9)):  # the last reuses the inode
        Path(f"{path}{suffix}").write_bytes(entry(second, second))
    box.copy()
    assert box.read() == "a\n" * was_copied + "7\n8\n9\n"
    (sentence,) = box.missing()
    assert sentence.startswith("lines after 2030-01-01T00:00:01" if was_copied else "the first lines may be missing")
    assert box.missing(tail=1) == []


def test_a_running_container_is_copied_at_rotations_and_in_whole_entries(box):
    path, rotated = Path(box.files.path), Path(f"{box.files.path}.1")
    path.write_bytes(entry("a") + entry("b")[:20])
    box.copy(only_if_rotated=True)
    assert box.read() == ""
    box.copy()
    path.write_bytes(entry("a") + entry("b"))
    box.copy(only_if_rotated=True)
    assert box.read() == "a\n"
    path.rename(rotated)
    path.write_bytes(entry("d"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sources, "SETTLE_SECONDS", DAY)
        box.copy(is_running=True, only_if_rotated=True)
    rotated.write_bytes(entry("a") + entry("b") + entry("c"))  # as containerd may
    os.utime(rotated, (0, 0))
    box.copy(is_running=True, only_if_rotated=True)
    assert box.read() == "a\nb\nc\nd\n"


def test_links_pipes_and_garbage_are_not_logs(box):
    assert not box.copy()
    (box.root / "secret").write_bytes(entry("secret"))
    Path(f"{box.files.path}.1").symlink_to(box.root / "secret")
    os.mkfifo(f"{box.files.path}.2")
    Path(box.files.path).write_bytes(b"\0" * MIB + b"\n" + entry("a"))
    assert box.copy()
    assert box.read() == "a\n"


def test_ten_times_the_budget_stays_within_it_and_spares_a_quiet_namespace(box):
    box.restart(MIB)
    box.add(entry("precious"), "quiet", "quiet")
    peak = 0
    for number in range(350):
        box.add(noise(number), f"noisy-{number // 50}")
        peak = max(peak, box.used())
    assert MIB // 2 < peak <= MIB
    assert box.read("quiet") == "precious\n"
    assert box.read("noisy-6", tail=1).encode() == noise(349).split()[-1] + b"\n"
    assert "were removed to stay within max_log_bytes" in box.missing("noisy-6")[0]
    assert box.missing("noisy-6", tail=1) == []
    with pytest.raises(NotFoundError, match="max_log_bytes"):
        box.read("noisy-0")
    assert {path.stat().st_mode & 0o077 for path in (box.root / "state", *(box.root / "state").iterdir())} == {0}
    box.restart(MIB // 2)
    box.archive.trim()
    assert box.used() <= MIB // 2
    assert box.read("quiet") == "precious\n"


def test_pods_without_output_count_too(box):
    box.restart(340 << 10)
    box.add(entry("precious"), "quiet", "quiet")
    for number in range(900):
        box.run(f"{number:036}")
        box.archive.mark_deleted(f"{number:036}", "ns")
    assert box.used() <= 340 << 10
    assert (box.read("quiet"), box.read(f"{899:036}")) == ("precious\n", "")
    with pytest.raises(NotFoundError):
        box.read(f"{0:036}")


def test_the_archive_yields_above_the_eviction_threshold(box, monkeypatch):
    for number in range(30):
        box.add(noise(number))
    free = 10 * MIB + MIB // 2  # the threshold is 9 MiB, and the margin 1 MiB

    def disk(_path):
        return SimpleNamespace(f_blocks=100 * MIB, f_bavail=free - pages(), f_frsize=1)

    def pages():
        return box.archive.rows("PRAGMA page_count")[0][0] * 4096 if not db.in_transaction else size

    with box.archive.database.use() as db:
        size = pages()
    monkeypatch.setattr(os, "statvfs", disk)
    box.archive.floor_bytes = 9 * MIB
    box.archive.trim()
    assert MIB // 4 < box.used() <= MIB // 2 < box.archive.freed_bytes
    assert "disk was nearly full" in box.missing()[0]
    free = 0
    with pytest.raises(OSError, match="disk was nearly full"):
        box.add(entry("late"))


def test_a_disk_that_is_too_full_for_a_deletion_loses_the_archive(box, monkeypatch):
    def full(*_arguments):
        error = sqlite3.OperationalError("database or disk is full")
        error.sqlite_errorcode = sqlite3.SQLITE_FULL
        raise error

    box.add(noise(0))
    box.restart(0)
    monkeypatch.setattr(Archive, "_remove", full)
    box.archive.trim()
    assert box.used() == 0 < box.archive.freed_bytes


def test_logs_expire_whatever_the_wall_clock_does(box):
    box.add(entry("old"))
    box.clock.jump(3650 * DAY)
    box.archive.trim()  # counts as 7.5 days
    box.clock.jump(-7000 * DAY)
    for _ in range(4):
        box.clock.move(5 * DAY)
        box.archive.trim()
        box.restart()
    box.add(entry("new", 1))
    assert box.read() == "old\nnew\n"
    box.restart()
    box.clock.move(3 * DAY)
    box.archive.trim()
    assert box.read() == "new\n"
    assert box.missing() == ["lines up to 2030-01-01T00:00:00.000000000Z were removed after max_log_days"]


def test_a_start_with_a_clock_that_is_ahead_does_not_age_logs(box):
    base = box.clock
    box.clock = RecordedClock(box.root, base)
    box.restart()
    box.add(entry("old"))
    base.move(29 * DAY)
    box.archive.trim()
    base.jump(15 * DAY)
    box.restart()
    box.archive.trim()
    assert box.read() == "old\n"
    box.add(entry("new", 1))
    base.move(2 * DAY)
    box.archive.trim()
    assert box.read() == "new\n"


def test_erased_logs_leave_no_trace_and_are_not_copied_again(box):
    Path(box.files.path).write_bytes(noise(1, 2000) + entry("a"))
    box.copy()
    (stored,) = box.archive.rows("SELECT data FROM chunks")
    box.add(entry("other"), "other")
    box.archive.erase(["u", "unknown"])
    box.copy()
    with pytest.raises(NotFoundError, match="administrator"):
        box.read()
    assert not any(stored["data"][50:90] in path.read_bytes() for path in (box.root / "state").iterdir())
    assert box.read("other") == "other\n"


def test_a_query_takes_no_more_steps_among_other_pods(box):
    def steps():
        counted = []
        with box.archive.database.use() as db:
            db.set_progress_handler(lambda: counted.append(1), 1)
            assert box.read(tail=5) == "mine\n"
            db.set_progress_handler(None, 0)
        return len(counted)

    box.add(entry("mine"))
    box.add(entry("theirs"), "v")
    steps()
    alone = steps()
    for number in range(300):
        box.add(entry("theirs"), f"other-{number}")
    assert steps() == alone


def test_options_select_whole_lines_of_all_runs(box):
    box.add(entry("one", 1) + entry("lo", 2, "P"))
    box.add(entry("error", 3, stream="stderr") + entry("ng", 4) + entry("cut", 5, "P"))
    box.add(entry("two", 6) + entry("three", 7), attempt=1)
    start = 1893456000
    assert box.read() == "one\nerror\nlong\ncut\ntwo\nthree\n"
    assert [box.read(tail=n).split() for n in range(8)] == [box.read().split()[::-1][:n][::-1] for n in range(8)]
    assert box.read(previous=True) == "one\nerror\nlong\ncut"
    assert box.read(limit_bytes=6) == "one\ner"
    assert box.read(since=start + 7, timestamps=True) == "2030-01-01T00:00:07.000000000Z three\n"
    assert box.read(since=1e30) == ""
    assert "attempt 0 may be missing: the container was removed" in box.missing(current=["c1"])[0]
    assert box.missing(current=["c0", "c1"], problem="no room")[1].endswith("no room")
    box.archive.rows("UPDATE chunks SET data = x'00' WHERE run = ?", box.run()["id"])
    assert box.read(tail=1) == box.read(since=start + 7) == "three\n"
    blocks = Reader(box.archive, "u", "main", LogOptions()).blocks()
    assert next(blocks).startswith(b"failed to read the log: ")
    with pytest.raises(OSError, match="damaged"):
        next(blocks)


def test_timestamps_of_docker_and_containerd_get_one_width(box):
    parts = (("é\r\n", "2030-01-01T00:00:01.5Z"), ("lo", "2030-01-01T00:00:02Z"), ("ng\n", "2030-01-01T00:00:02Z"))
    lines = [json.dumps({"log": text, "stream": "stdout", "time": time}) for text, time in parts]
    box.add("\n".join([*lines, "{torn", "[]", ""]).encode(), log_format="json-file")
    box.add(b"2030-01-01T02:00:03.25+02:00 stdout F local\n", attempt=1)
    assert box.read(timestamps=True).replace("2030-01-01T00:00:0", "").splitlines() == [
        "1.500000000Z é",
        "2.000000000Z long",
        "3.250000000Z local",
    ]


def test_a_corrupt_file_is_replaced_and_a_newer_one_is_left(box):
    box.add(entry("a"))
    discarded = box.run()["id"]
    box.restart()
    box.archive.database.path.write_bytes(b"damaged" * 1000)
    with pytest.raises(OSError, match="not a database"):
        box.run()
    box.run()
    assert not box.archive.append(discarded, "", Piece("cri", entry("late"), "line 0 0"))
    box.add(entry("b"))
    box.archive.rows("PRAGMA user_version = 2")
    box.restart()
    with pytest.raises(OSError, match="newer release"):
        box.archive.trim()
    connection = sqlite3.connect(box.archive.database.path)
    assert connection.execute("SELECT count(*) FROM chunks").fetchall() == [(1,)]
    connection.close()


def test_a_node_without_pods_creates_no_file(box):
    box.archive.trim()
    box.archive.erase(["u"])
    assert not (box.root / "state").exists()

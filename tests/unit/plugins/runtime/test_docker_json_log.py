"""A whole log comes from Docker's files, or from the daemon if those may not be complete."""

import json
import os
import struct

import pytest

from windlass.plugin.interfaces.runtime import LogLine
from windlass_runtime.docker import json_log
from windlass_runtime.docker.logs import ContainerLog

STAMP = "2030-01-01T00:00:00.123456789Z"
FROM_DAEMON = [b"from the daemon\n"]


class Engine:
    async def stream(self, _path, _params):
        data = STAMP.encode() + b" " + FROM_DAEMON[0]
        yield struct.pack(">BxxxI", 1, len(data)) + data


def entry(text, stamp=STAMP):
    return json.dumps({"log": text, "stream": "stdout", "time": stamp}) + "\n"


@pytest.fixture
def path(tmp_path):
    return tmp_path / "log"


def lines(path, *, follow=False, since=0, tail=-1):
    return ContainerLog(Engine(), "id", tty=False, file=str(path)).lines(follow=follow, since=since, tail=tail)


async def contents(path, **options):
    return [line.content async for line in lines(path, **options)]


async def test_rotated_files_come_first_and_a_line_may_span_them(path):
    path.with_name("log.4").write_text(entry("one\n"))
    path.with_name("log.1").write_text(entry("two\n") + entry("th"))
    path.write_text(entry("ree\n"))
    assert await contents(path) == [b"one\n", b"two\n", b"three\n"]


async def test_entries_span_batches(path):
    texts = [f"{number:0999}\n" for number in range(600)]
    path.write_text("".join(map(entry, texts)))
    assert await contents(path) == [text.encode() for text in texts]


@pytest.mark.parametrize(("stored", "fraction"), [("", "000000000"), (".05", "050000000")])
async def test_a_timestamp_has_nine_decimals(path, stored, fraction):
    path.write_text(entry("x\n", f"2030-01-01T00:00:10{stored}Z"))
    assert [line async for line in lines(path)] == [LogLine(f"2030-01-01T00:00:10.{fraction}Z", "stdout", b"x\n")]


@pytest.mark.parametrize("damage", ['{"log":"cut', "[]", '{"log":1}', "\0" * (1 << 20)], ids=range(4))
async def test_a_damaged_entry_is_reported_in_its_place(path, damage):
    path.write_text(entry("one\n") + damage + "\n" + entry("two\n"))
    assert await contents(path) == [b"one\n", json_log.DAMAGED.content, b"two\n"]


async def test_an_unfinished_entry_is_damaged_only_in_a_rotated_file(path):
    path.with_name("log.1").write_text('{"log":"cut')
    path.write_text(entry("one\n") + '{"log":"being written')
    assert await contents(path) == [json_log.DAMAGED.content, b"one\n"]


async def test_a_read_ends_although_the_container_keeps_writing(path):
    path.write_text(entry("one\n"))
    reading = lines(path)
    await anext(reading)
    path.write_text(entry("one\n") + entry("two\n"))
    assert [line async for line in reading] == []


async def test_a_file_that_is_renamed_meanwhile_is_read_once(path):
    path.write_text(entry("two\n"))
    path.with_name("log.1").write_text(entry("one\n"))
    path.with_name("log.2").hardlink_to(path.with_name("log.1"))
    assert await contents(path) == [b"one\n", b"two\n"]


async def test_the_daemon_reads_a_log_that_is_rotated_while_it_is_opened(path, monkeypatch):
    open_log = json_log.open_log

    def rotate_first(opened, flags):
        if opened.name == "log.1":
            path.rename(opened)
            path.touch()
        return open_log(opened, flags)

    path.write_text(entry("one\n"))
    monkeypatch.setattr(json_log, "open_log", rotate_first)
    assert await contents(path) == FROM_DAEMON


async def test_the_daemon_reads_a_compressed_log(path):
    path.write_text(entry("one\n"))
    path.with_name("log.1.gz").touch()
    assert await contents(path) == FROM_DAEMON


@pytest.mark.parametrize("create", [lambda _: None, os.mkfifo], ids=["missing", "fifo"])
async def test_the_daemon_reads_a_log_without_a_regular_file(path, create):
    create(path)
    assert await contents(path) == FROM_DAEMON


@pytest.mark.parametrize("options", [{"follow": True}, {"since": 1}, {"tail": 0}])
async def test_the_daemon_selects_and_follows(path, options):
    path.write_text(entry("one\n"))
    assert await contents(path, **options) == FROM_DAEMON

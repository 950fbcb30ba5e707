"""A log or an attachment whose source breaks raises an error, and one whose container exits does not."""

import json
import shutil
import struct
from contextlib import suppress
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import RuntimeDriverError
from windlass.clock import SystemClock
from windlass_runtime.cri.streams import AttachStream
from windlass_runtime.docker import driver as docker
from windlass_runtime.docker.processes import Processes
from windlass_runtime.docker.translate import Place

LINE = b"2030-01-01T00:00:01.000000001Z one\n"
NEXT_LINE = b"2030-01-01T00:00:02.000000001Z two\n"
READ_FAILED = b"Error grabbing logs: invalid character\n"


def frame(data, kind=1):
    return struct.pack(">BxxxI", kind, len(data)) + data


class Engine:
    """A daemon with one running container. A function among the `chunks` of its log is called."""

    def __init__(self, *chunks, tty=False, file=""):
        self.chunks = chunks
        self.events_error = None
        self.attrs = {"Id": "c", "State": {"Running": True}, "Config": {"Tty": tty}, "HostConfig": {}, "LogPath": file}

    async def inspect_container(self, _name, **_options):
        return self.attrs

    async def stream(self, _path, _params):
        chunks, self.chunks = self.chunks, ()
        for chunk in chunks:
            if callable(chunk):
                chunk()
            else:
                yield chunk

    async def messages(self, _path, _params):
        yield {}
        if self.events_error:
            raise self.events_error


def driver_of(engine):
    return docker.DockerDriver(engine, None, place=Place(node_name="n"), clock=SystemClock(), state_dir=None)


async def read(engine, *, follow=True):
    return [line.content async for line in driver_of(engine).container_logs("c", follow=follow)]


@pytest.mark.parametrize(
    ("chunk", "tty"), [(frame(LINE) + frame(READ_FAILED, 3), False), (LINE + READ_FAILED, True)], ids=["pipes", "tty"]
)
async def test_dockers_own_error_is_raised_after_the_last_line(chunk, tty):
    lines = driver_of(Engine(chunk, tty=tty)).container_logs("c", follow=True)
    assert (await anext(lines)).content == b"one\n"
    with pytest.raises(RuntimeDriverError, match="invalid character"):
        await anext(lines)


async def test_a_container_may_print_the_text_of_dockers_error():
    assert await read(Engine(frame(LINE.replace(b"one\n", READ_FAILED)))) == [READ_FAILED]


async def test_a_followed_log_that_ends_before_its_container_is_an_error(monkeypatch):
    monkeypatch.setattr(docker.signals, "is_alive", lambda _attrs: True)
    with pytest.raises(RuntimeDriverError, match="still runs"):
        await read(Engine(frame(LINE)))


async def test_a_log_that_is_not_followed_ends_before_its_container(monkeypatch):
    monkeypatch.setattr(docker.signals, "is_alive", lambda _attrs: True)
    assert await read(Engine(frame(LINE)), follow=False) == [b"one\n"]


async def test_a_log_is_read_to_its_end_after_the_containers_removal(tmp_path):
    file = tmp_path / "container/log"
    file.parent.mkdir()
    file.touch()
    engine = Engine(frame(LINE), lambda: shutil.rmtree(file.parent), frame(NEXT_LINE), file=str(file))
    assert await read(engine) == [b"one\n", b"two\n"]


@pytest.fixture
def attach(monkeypatch):
    """Attach, and return the function that the stream's `wait` calls."""

    async def attach(driver):
        await driver.attach("c", stdin=False)
        return Processes.attach.call_args.kwargs["exit_code"]

    monkeypatch.setattr(Processes, "attach", AsyncMock())
    monkeypatch.setattr(docker, "DETACHED_SECONDS", 0)
    return attach


async def lose_events(driver):
    with suppress(RuntimeDriverError):
        await anext(driver.events(), None)


@pytest.mark.parametrize("error", [RuntimeDriverError("reset"), None], ids=["killed", "stopped"])
@pytest.mark.parametrize("is_running", [True, False], ids=["live restore", "container killed"])
async def test_an_attachment_fails_although_a_new_daemon_responds(attach, error, is_running):
    engine = Engine()
    driver = driver_of(engine)
    wait = await attach(driver)
    engine.events_error = error
    await lose_events(driver)
    engine.attrs["State"]["Running"] = is_running
    with pytest.raises(RuntimeDriverError, match="was lost"):
        await wait()


async def test_an_earlier_restart_of_the_daemon_does_not_fail_an_attachment(attach):
    driver = driver_of(Engine())
    await lose_events(driver)
    wait = await attach(driver)
    assert await wait() == 0


@pytest.mark.parametrize(
    ("last", "message"),
    [(None, "was lost"), (("error", json.dumps({"status": "Failure", "message": "no task"}).encode()), "no task")],
)
async def test_an_attachment_to_containerd_fails_without_its_report_of_success(last, message):
    connection = Mock(receive=AsyncMock(return_value=last))
    stream = AttachStream(connection, AsyncMock(), Mock(pid=0), tty=False, closes_stdin=False)
    assert [piece async for piece in stream.output()] == []
    with pytest.raises(RuntimeDriverError, match=message):
        await stream.wait()
    await stream.close()

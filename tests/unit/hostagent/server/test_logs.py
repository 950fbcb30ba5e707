"""What a log request may ask for, and the bytes it gets."""

import asyncio
from types import SimpleNamespace

import pytest

from windlass.errors import BadRequestError, RuntimeDriverError
from windlass.plugin.interfaces.runtime import LogLine
from windlass.testing.clock import FakeClock
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.server.app import choose_attempt
from windlass_hostagent.server.disconnect import until_disconnect
from windlass_hostagent.server.logs import FLUSH_BYTES, stream
from windlass_hostlib.workers import LogOptions, parse_log_options

LINES = [LogLine(f"2026-01-01T00:00:0{n}.000000000Z", "stdout", f"line {n}\n".encode()) for n in range(3)]


async def lines():
    for line in LINES:
        yield line


async def collect(options):
    return b"".join([chunk async for chunk in stream(lines(), options)])


def test_every_parameter_is_read():
    params = {"follow": "true", "previous": "1", "timestamps": "true", "tailLines": "0", "limitBytes": "7"}
    options = parse_log_options(params, FakeClock())
    assert options == LogOptions(follow=True, previous=True, timestamps=True, tail=0, limit_bytes=7)


def test_since_seconds_counts_back_from_now():
    clock = FakeClock()
    assert parse_log_options({"sinceSeconds": "60"}, clock).since == clock.now().timestamp() - 60


def test_since_time_is_an_rfc3339_time():
    assert parse_log_options({"sinceTime": "2026-01-01T00:00:01Z"}, FakeClock()).since == 1767225601


@pytest.mark.parametrize(
    "params",
    [{"tailLines": "-1"}, {"tailLines": "x"}, {"limitBytes": "0"}, {"sinceSeconds": "0"}, {"sinceTime": "yesterday"}],
)
def test_an_invalid_parameter_is_rejected_by_name(params):
    with pytest.raises(BadRequestError, match=next(iter(params))):
        parse_log_options(params, FakeClock())


def test_the_log_of_another_pod_of_that_name_is_not_shown():
    """A pod that was deleted by force ends shortly after its successor has begun."""

    def made(uid, attempt, created_at):
        return SimpleNamespace(labels={LABEL_UID: uid}, attempt=attempt, created_at=created_at)

    old, new = [made("old", 4, 10.0), made("old", 5, 20.0)], made("new", 0, 30.0)
    assert choose_attempt([*old, new], previous=False) is new
    assert choose_attempt([*old, new], previous=True) is None
    assert choose_attempt(old, previous=True) is old[0]
    assert choose_attempt([], previous=False) is None


async def test_plain_and_with_timestamps():
    assert await collect(LogOptions()) == b"line 0\nline 1\nline 2\n"
    assert (await collect(LogOptions(timestamps=True))).startswith(b"2026-01-01T00:00:00.000000000Z line 0\n")


async def test_the_byte_limit_is_exact():
    assert await collect(LogOptions(limit_bytes=9)) == b"line 0\nli"


async def test_following_sends_the_available_lines_together_and_does_not_wait_for_more():
    is_closed = asyncio.Event()

    async def silent_afterwards():
        try:
            for line in LINES:
                yield line
            await asyncio.Event().wait()
        finally:
            is_closed.set()

    chunks = stream(silent_afterwards(), LogOptions(follow=True))
    assert await anext(chunks) == b"line 0\nline 1\nline 2\n"
    await chunks.aclose()
    assert is_closed.is_set()


async def test_following_sends_all_lines_in_limited_chunks_before_an_error():
    async def failing():
        for _ in range(5):
            yield LogLine("", "stdout", b"x" * (FLUSH_BYTES // 2))
        raise RuntimeDriverError("rotated")

    chunks = stream(failing(), LogOptions(follow=True))
    assert [len(await anext(chunks)) for _ in range(3)] == [FLUSH_BYTES, FLUSH_BYTES, FLUSH_BYTES // 2]
    with pytest.raises(RuntimeDriverError, match="rotated"):
        await anext(chunks)


async def test_a_line_in_pieces_has_one_timestamp():
    async def pieces():
        for stamp, content in (("T1", b"lo"), ("T2", b"ng\n"), ("T3", b"next\n")):
            yield LogLine(stamp, "stdout", content)

    assert [chunk async for chunk in stream(pieces(), LogOptions(timestamps=True))] == [b"T1 long\nT3 next\n"]


async def test_a_silent_log_is_no_longer_followed_once_the_client_disconnects():
    events, seen = asyncio.Queue(), []

    async def follow(_scope, receive, _send):
        seen.append((await receive())["type"])
        events.put_nowait({"type": "http.disconnect"})
        try:
            await asyncio.Event().wait()
        finally:
            seen.append("closed")

    events.put_nowait({"type": "http.request"})
    await until_disconnect(follow, {}, events.get, None)
    assert seen == ["http.request", "closed"]

"""Reads of the objects that pods name."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import aio
from windlass.errors import ApiError, NotFoundError
from windlass.testing.clock import FakeClock
from windlass_hostagent.fetch import ObjectFetcher
from windlass_hostagent.pods.volumes import objects

CLASS = ("RuntimeClass", "", "fast")


class SlowApi:
    """Answers a read when `answers` says what with."""

    def __init__(self):
        self.answers = asyncio.Queue()
        self.asked = []

    async def get(self, resource, name, namespace=""):
        self.asked.append((resource.plural, namespace, name))
        answer = await self.answers.get()
        if isinstance(answer, Exception):
            raise answer
        return answer


async def asked_together(fetch, count):
    """Begin reads of one object, and return when all of them wait."""
    tasks = [asyncio.create_task(fetch(*CLASS)) for _ in range(count)]
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    return tasks


async def test_concurrent_callers_share_one_read():
    api = SlowApi()
    tasks = await asked_together(ObjectFetcher(api), 3)
    api.answers.put_nowait({"handler": "runc"})
    assert await asyncio.gather(*tasks) == [{"handler": "runc"}] * 3
    assert api.asked == [("runtimeclasses", "", "fast")]


async def test_a_recreated_object_is_read_again():
    """C286: a pod may not get the handler of a class that was deleted before the pod was made."""
    api = SlowApi()
    fetch = ObjectFetcher(api)
    for answer, result in (
        ({"handler": "runc"}, {"handler": "runc"}),
        (NotFoundError("gone"), None),
        ({"handler": "no-such-handler"}, {"handler": "no-such-handler"}),
    ):
        api.answers.put_nowait(answer)
        assert await fetch(*CLASS) == result
    assert len(api.asked) == 3


async def test_who_is_cancelled_takes_nothing_from_the_others():
    api = SlowApi()
    first, second = await asked_together(ObjectFetcher(api), 2)
    first.cancel()
    api.answers.put_nowait({"handler": "runc"})
    assert await second == {"handler": "runc"}
    assert first.cancelled()
    assert len(api.asked) == 1


async def test_an_error_reaches_all_waiters_and_is_not_cached():
    api = SlowApi()
    fetch = ObjectFetcher(api)
    tasks = await asked_together(fetch, 2)
    api.answers.put_nowait(ApiError("no leader"))
    for task in tasks:
        with pytest.raises(ApiError, match="no leader"):
            await task
    api.answers.put_nowait({"handler": "runc"})
    assert await fetch(*CLASS) == {"handler": "runc"}


async def test_a_caller_does_not_join_a_request_that_was_sent_before():
    api = SlowApi()
    fetch = ObjectFetcher(api)
    tasks = await asked_together(fetch, 1) + await asked_together(fetch, 2)
    for handler in ("old", "new"):
        api.answers.put_nowait({"handler": handler})
    assert [found["handler"] for found in await asyncio.gather(*tasks)] == ["old", "new", "new"]


async def test_a_new_pod_gets_a_volume_that_is_newer_than_the_watch(monkeypatch):
    old = {"metadata": {"resourceVersion": "1"}}
    new = {"metadata": {"resourceVersion": "2"}}
    informer = Mock(run=AsyncMock(), wait_synced=AsyncMock(), get=Mock(return_value=old))
    monkeypatch.setattr(objects, "Informer", Mock(return_value=informer))
    api = Mock(get=AsyncMock(return_value=old))
    clock = FakeClock()
    changed = []
    key = ("Secret", "default", "login")
    watched = objects.WatchedObjects(api, clock, changed.append)
    assert await watched.fetch("first", *key) == old
    await aio.first(watched.run(), clock.settle())
    api.get.return_value = new
    assert await watched.fetch("second", *key) == new
    assert not changed
    (handler,) = informer.on_event.call_args.args
    handler("MODIFIED", old, new)
    assert changed == [key], "the first pod still has the old content"

"""A user's large bodies wait for each other before they are parsed."""

import asyncio

import pytest

from windlass.api.http import body
from windlass.api.http.parsed_bodies import MAX_BYTES_PER_USER, ParsedBodies

HALF = MAX_BYTES_PER_USER // 2
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


async def settle():
    for _ in range(5):
        await asyncio.sleep(0)


async def test_bodies_wait_in_order_and_only_for_their_own_user():
    bodies = ParsedBodies()
    await bodies.reserve("a", HALF)
    large = asyncio.create_task(bodies.reserve("a", 3 * HALF))
    small = asyncio.create_task(bodies.reserve("a", HALF))
    await bodies.reserve("b", 3 * HALF)
    await settle()
    assert not large.done()
    assert not small.done()
    bodies.release("a", HALF)
    await large
    await settle()
    assert not small.done()
    bodies.release("a", 3 * HALF)
    await small


async def test_a_cancelled_wait_leaves_nothing():
    bodies = ParsedBodies()
    await bodies.reserve("a", 2 * HALF)
    waiting = asyncio.create_task(bodies.reserve("a", 1))
    await settle()
    waiting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting
    bodies.release("a", 2 * HALF)
    assert not bodies._accounts


async def test_large_requests_are_parsed_one_after_another_whatever_their_outcome(api, monkeypatch):
    accounts = api.app.parsed_bodies._accounts
    counted = []
    parse_object = body.parse_object

    def record(raw):
        counted.append(accounts["admin"].parsed_bytes // len(raw))
        return parse_object(raw)

    monkeypatch.setattr(body, "parse_object", record)
    bodies = [{"metadata": {"name": name}, "binaryData": {"a": "x" * HALF}} for name in ("a", "!", "b")]
    answers = await asyncio.gather(*(api.call("POST", CONFIG_MAPS, one) for one in bodies))
    assert [answer.status for answer in answers] == [201, 422, 201]
    assert counted == [1, 1, 1]
    assert not accounts

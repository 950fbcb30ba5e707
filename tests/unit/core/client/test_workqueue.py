import asyncio

from hypothesis import given
from hypothesis import strategies as st
from prometheus_client import REGISTRY

from tests.support.waiting import most_per_iteration
from windlass.client.reconcile import reconcile_loop, reconcile_once
from windlass.client.workqueue import DUE_PER_TURN, WorkQueue
from windlass.errors import (
    NAMESPACE_TERMINATING,
    ConflictError,
    ErrorDetails,
    FieldError,
    ForbiddenError,
    NotFoundError,
    TooManyRequestsError,
)
from windlass.testing.clock import FakeClock


async def test_a_key_is_queued_once_and_processed_by_one_worker(clock):
    queue = WorkQueue(clock)
    queue.add("a")
    queue.add("a")
    assert await queue.get() == "a"
    queue.add("a")  # while being worked on: comes again, but only afterwards
    assert queue.statistics()["ready"] == 0
    queue.done("a")
    assert await queue.get() == "a"
    queue.done("a")
    assert queue.statistics()["ready"] == 0


async def test_the_earliest_of_several_delays_applies(clock, background):
    queue = WorkQueue(clock)
    background(queue.run())
    await clock.settle()
    queue.add_after("a", 50)
    queue.add_after("a", 10)
    queue.add_after("a", 30)
    await clock.advance(9)
    assert queue.statistics()["ready"] == 0
    await clock.advance(1)
    assert queue.statistics() == {"ready": 1, "working": 0, "delayed": 0, "added": 1, "retried": 0}


async def test_back_off_doubles_to_a_limit_and_is_reset(clock):
    queue = WorkQueue(clock, base_delay_seconds=1, max_delay_seconds=5)
    assert [queue.retry("a") for _ in range(5)] == [1, 2, 4, 5, 5]
    queue.forget("a")
    assert queue.retry("a") == 1
    assert queue.retry("b", at_least_seconds=9) == 9


@given(st.lists(st.sampled_from("abc"), min_size=1, max_size=30))
def test_every_added_key_is_delivered(keys):
    async def run():
        queue, seen = WorkQueue(FakeClock()), []
        for key in keys:
            queue.add(key)
        while queue.statistics()["ready"]:
            seen.append(await queue.get())
            queue.done(seen[-1])
        return seen

    assert sorted(asyncio.run(run())) == sorted(set(keys))


async def test_a_failed_key_is_retried_and_others_continue(clock, background):
    queue, calls = WorkQueue(clock), []

    async def reconcile(key):
        calls.append(key)
        if key == "bad" and calls.count("bad") < 3:
            raise RuntimeError("no")
        return 7.0 if key == "again" and calls.count("again") == 1 else None

    background(reconcile_loop(queue, reconcile, controller="test", workers=2))
    for key in ("bad", "good", "again"):
        queue.add(key)
    await clock.advance(8)
    assert {key: calls.count(key) for key in set(calls)} == {"bad": 3, "good": 1, "again": 2}


async def test_retry_after_is_obeyed(clock):
    queue = WorkQueue(clock)

    async def refused(key):
        raise TooManyRequestsError("slow down", details=ErrorDetails(retry_after_seconds=30))

    async def conflict(key):
        raise ConflictError("old")

    await reconcile_once(queue, refused, "a", "test")
    await reconcile_once(queue, conflict, "b", "test")
    assert queue._due["a"] == 30
    assert queue._due["b"] < 1


async def test_a_key_of_a_terminating_namespace_is_not_retried(clock, caplog):
    """A create that is refused for that reason is an end, not a failure: no retry, no warning."""
    queue, cause = WorkQueue(clock), FieldError("metadata.namespace", "going", NAMESPACE_TERMINATING)

    async def refused(key):
        raise ForbiddenError("no new content", details=ErrorDetails(causes=(cause,)))

    async def too_late(key):
        raise NotFoundError('namespaces "gone" not found', details=ErrorDetails(kind="namespaces", name="gone"))

    await reconcile_once(queue, refused, "going/a", "test")
    await reconcile_once(queue, too_late, "gone/b", "test")
    assert queue.statistics()["delayed"] == 0
    assert not [record for record in caplog.records if record.levelname == "WARNING"]


async def test_a_served_queue_exports_the_metrics_of_client_go():
    clock, working = FakeClock(), asyncio.Event()
    queue, labels = WorkQueue(clock), {"name": "metrics-test"}

    async def reconcile(_key):
        working.set()
        await asyncio.Event().wait()

    queue.add("a")
    queue.add("b")
    await clock.advance(2)
    task = asyncio.create_task(reconcile_loop(queue, reconcile, controller=labels["name"], workers=1))
    await working.wait()
    await clock.advance(3)
    names = ("depth", "adds_total", "queue_duration_seconds_sum", "unfinished_work_seconds")
    assert [REGISTRY.get_sample_value(f"workqueue_{name}", labels) for name in names] == [1, 2, 2, 3]
    errors = {"controller": labels["name"], "result": "error"}
    assert REGISTRY.get_sample_value("windlass_reconciles_total", errors) == 0
    task.cancel()
    await asyncio.wait({task})
    assert REGISTRY.get_sample_value("workqueue_depth", labels) is None


async def test_many_due_keys_are_queued_over_several_iterations(clock, background, monkeypatch):
    queue, keys, added = WorkQueue(clock), [str(number) for number in range(3 * DUE_PER_TURN)], []
    for key in keys:
        queue.add_after(key, 1)
    clock.move(1)
    add = queue.add
    monkeypatch.setattr(queue, "add", lambda key: added.append(key) or add(key))

    async def drain():
        background(queue.run())
        assert [await queue.get() for _ in keys] == keys

    assert await most_per_iteration(drain(), added) == DUE_PER_TURN

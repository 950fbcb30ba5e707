import asyncio

import pytest
from prometheus_client import REGISTRY

from windlass.client.recorder import (
    BURST,
    KNOWN_SECONDS,
    MAX_PAUSE_SECONDS,
    OVERDUE_SECONDS,
    PAUSE_PER_WRITE,
    QUEUE,
    EventRecorder,
)

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "default", "uid": "u1"}}
WHERE = "/api/v1/namespaces/default/events"


@pytest.fixture
def recorder(client, clock):
    return EventRecorder(client, "tester", clock, host="here")


def written(api):
    return [obj for key, obj in api.objects.items() if key.startswith(WHERE)]


def test_the_series_of_dropped_events_start_at_zero(client, clock):
    EventRecorder(client, "new", clock)
    labels = {"component": "new", "reason": "namespace_going"}
    assert REGISTRY.get_sample_value("windlass_events_dropped_total", labels) == 0


async def test_a_repeated_event_raises_both_counts(api, recorder):
    for _ in range(3):
        recorder.event(POD, "Warning", "BackOff", "again")
        await recorder.flush()
    (event,) = written(api)
    assert event["count"] == 3
    assert event["series"]["count"] == 3
    assert event["involvedObject"]["uid"] == "u1"
    assert event["source"] == {"component": "tester", "host": "here"}


async def test_repeats_before_the_first_write_are_one_write(api, recorder):
    for _ in range(50):
        recorder.event(POD, "Warning", "BackOff", "again")
    await recorder.flush()
    assert len(api.requests) == 1
    assert written(api)[0]["count"] == 50


async def test_an_expired_event_is_created_again(api, recorder):
    recorder.event(POD, "Normal", "Pulled", "x")
    await recorder.flush()
    api.objects.clear()
    recorder.event(POD, "Normal", "Pulled", "x")
    await recorder.flush()
    assert written(api)[0]["count"] == 2


async def test_events_per_object_are_rate_limited(api, recorder, clock):
    for number in range(BURST + 10):
        recorder.event(POD, "Normal", "Told", f"{number}")
    await recorder.flush()
    assert len(written(api)) == BURST
    assert recorder.statistics()["dropped"] == 10
    clock.move(301)
    recorder.event(POD, "Normal", "Told", "more")
    await recorder.flush()
    assert len(written(api)) == BURST + 1


async def test_updates_of_a_repeating_event_are_rate_limited(api, recorder, clock):
    """Whoever looks again every few seconds and finds the same does not write each time; no count is lost."""
    for _ in range(200):
        recorder.event(POD, "Warning", "FailedGetScale", "again")
        await recorder.flush()
    assert len(api.requests) == BURST
    clock.move(301)
    recorder.event(POD, "Warning", "FailedGetScale", "again")
    await recorder.flush()
    assert len(api.requests) == BURST + 1
    assert written(api)[0]["count"] == 201


async def test_a_full_queue_drops_and_counts(recorder):
    for number in range(QUEUE + 5):
        pod = {**POD, "metadata": {**POD["metadata"], "uid": f"u{number}"}}
        recorder.event(pod, "Normal", "Told", "x")
    assert recorder.statistics()["dropped"] == 5


async def test_a_rejected_event_is_dropped_at_once(api, recorder):
    api.refuse[("POST", WHERE)] = (403, "Forbidden")
    recorder.event(POD, "Normal", "Told", "x")
    await recorder.flush()
    assert len(api.requests) == 1
    assert recorder.statistics()["dropped"] == 1


async def test_events_of_a_terminating_namespace_are_dropped_silently(api, recorder, caplog):
    api.refuse[("POST", WHERE)] = (404, "NotFound", "gone", {"kind": "namespaces", "name": "default"})
    recorder.event(POD, "Normal", "Told", "x")
    await recorder.flush()
    assert (len(api.requests), recorder.statistics()["dropped"]) == (1, 1)
    assert not caplog.records


async def test_two_components_report_on_one_object_at_the_same_moment(api, recorder, client, clock):
    other = EventRecorder(client, "another", clock, host="here")
    for each in (recorder, other):
        each.event(POD, "Normal", "Told", "x")
        await each.flush()
    assert [event["source"]["component"] for event in written(api)] == ["tester", "another"]


@pytest.mark.parametrize(("took", "rest"), [(0.1, 0.1 * PAUSE_PER_WRITE), (10.0, MAX_PAUSE_SECONDS)])
async def test_the_recorder_pauses_after_each_write_to_a_slow_server(api, recorder, clock, took, rest):
    answer = api.request

    async def slowly(request):
        clock.move(took)
        return await answer(request)

    api.request = slowly
    recorder.event(POD, "Normal", "Told", "one")
    recorder.event(POD, "Normal", "Told", "another")
    running = asyncio.create_task(recorder.run())
    await clock.settle()
    assert len(written(api)) == 1
    await clock.advance(rest)
    assert len(written(api)) == 2
    running.cancel()


async def test_events_that_have_not_occurred_for_an_hour_are_forgotten(recorder, clock):
    for number in range(4):
        recorder.event({"kind": "Pod", "name": f"short-lived-{number}"}, "Normal", "Started", "x")
        recorder.event(POD, "Warning", "BackOff", "again")
        await recorder.flush()
        clock.move(KNOWN_SECONDS * 0.6)
    assert [record.count for record in recorder._records.values()] == [1, 1, 4]
    assert len(recorder._buckets) == 2


async def test_overdue_events_are_written_without_pauses(api, recorder, clock):
    respond = api.request

    async def slowly(request):
        clock.move(0.5)
        return await respond(request)

    api.request = slowly
    for reason in ("Pulled", "Created", "Started"):
        recorder.event(POD, "Normal", reason, "x")
    clock.move(OVERDUE_SECONDS)
    running = asyncio.create_task(recorder.run())
    await clock.settle()
    assert len(written(api)) == 3
    running.cancel()


@pytest.mark.parametrize(("code", "count"), [(429, 1), (503, 1), (504, 1), (500, 0)])
async def test_an_event_outlasts_a_busy_server(api, recorder, clock, code, count):
    api.refuse[("POST", WHERE)] = (code, "")
    recorder.event(POD, "Normal", "Started", "x")
    running = asyncio.create_task(recorder.run())
    await clock.advance(45)
    api.refuse.clear()
    await clock.advance(45)
    assert len(written(api)) == count
    running.cancel()


async def test_warnings_and_other_containers_do_not_suppress_an_event(api, recorder):
    main = {"kind": "Pod", "name": "web", "fieldPath": "spec.containers{main}"}
    for number in range(BURST):
        recorder.event(main, "Warning", "Failed", f"{number}")
        recorder.event({**main, "fieldPath": "spec.containers{other}"}, "Normal", "Pulled", f"{number}")
    recorder.event(main, "Normal", "Started", "x")
    await recorder.flush()
    assert written(api)[-1]["reason"] == "Started"

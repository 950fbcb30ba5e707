"""Which changes to a Service's endpoints may wait, and for how long."""

import pytest

from windlass.testing.clock import FakeClock
from windlass_controllers.batch_timers import MAX_DELAY_SECONDS
from windlass_controllers.endpoint_batching import EndpointBatching, routing_of

SERVICE = {"metadata": {"resourceVersion": "1"}, "spec": {}}


def pods(states, count=50):
    """`states` has a letter for each of the first pods: ready, terminating, moved to another address, or a dot."""
    found = []
    for number, state in enumerate(states.ljust(count, ".")):
        metadata = {"uid": str(number)}
        if state == "t":
            metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        address = f"10.1.0.{number}" if state == "m" else f"10.0.0.{number}"
        conditions = [{"type": "Ready", "status": str(state != ".")}]
        found.append({"metadata": metadata, "status": {"podIP": address, "conditions": conditions}})
    return found


async def delay_between(before, after, service=SERVICE, changed_service=None):
    batching = EndpointBatching(FakeClock())
    batching.wrote("web", await routing_of(service, before))
    return batching.delay_seconds("web", await routing_of(changed_service or service, after), len(after))


@pytest.mark.parametrize(("before", "after"), [("r", "rr"), ("", ""), ("rt", "r")])
async def test_a_change_that_no_client_waits_for_is_batched(before, after):
    assert await delay_between(pods(before), pods(after)) == pytest.approx(0.5)


@pytest.mark.parametrize(
    ("before", "after"),
    [("", "r"), ("", "t"), ("rr", "r.r"), ("rr", "rt"), ("rr", "rm"), ("r", "t"), ("tt", "t"), ("t", "tr")],
)
async def test_a_first_or_a_withdrawn_endpoint_is_written_at_once(before, after):
    assert await delay_between(pods(before), pods(after)) == 0


@pytest.mark.parametrize(
    "spec",
    [
        {"clusterIP": "None"},
        {"publishNotReadyAddresses": True},
        {"internalTrafficPolicy": "Local"},
        {"externalTrafficPolicy": "Local"},
    ],
)
async def test_a_service_whose_clients_need_particular_pods_is_not_batched(spec):
    assert await delay_between(pods("r"), pods("rr"), {**SERVICE, "spec": spec}) == 0


async def test_a_small_or_an_edited_service_is_not_batched():
    assert await delay_between(pods("r", 20), pods("rr", 20)) == 0
    edited = {**SERVICE, "metadata": {"resourceVersion": "2"}}
    assert await delay_between(pods("r"), pods("r"), changed_service=edited) == 0


async def test_the_delay_grows_with_a_burst_and_further_changes_do_not_extend_it():
    clock = FakeClock()
    batching = EndpointBatching(clock)
    routing = await routing_of(SERVICE, pods("r"))
    keys = [str(number) for number in range(40)]
    for key in keys:
        batching.wrote(key, routing)
    delays = [batching.delay_seconds(key, routing, 50) for key in keys]
    assert delays == sorted(delays)
    assert delays[-1] == pytest.approx(MAX_DELAY_SECONDS)
    await clock.advance(MAX_DELAY_SECONDS)
    assert {batching.delay_seconds(key, routing, 50) for key in keys} == {0}
    batching.wrote("0", routing)
    assert batching.delay_seconds("0", routing, 50) == pytest.approx(delays[0])

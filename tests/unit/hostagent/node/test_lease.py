"""A node's heartbeats: only what the API took counts as one."""

import asyncio

import pytest

from windlass.errors import AlreadyExistsError, NotFoundError
from windlass.testing.clock import FakeClock
from windlass_hostagent.node.lease import RETRY_SECONDS, TIMEOUT_SECONDS, NodeLease
from windlass_hostagent.plugin import AgentSchema


class Client:
    """An API in which somebody makes the Lease between the agent's look and its own try."""

    def __init__(self):
        self.lease = None

    async def get(self, _resource, name, _namespace):
        if self.lease is None:
            raise NotFoundError(f"{name} not found")
        return self.lease

    async def create(self, _resource, lease, _namespace):
        self.lease = {**lease, "spec": {}}
        raise AlreadyExistsError("there is one")

    async def update(self, _resource, lease):
        self.lease = lease
        return lease


async def test_an_existing_lease_is_renewed_at_once():
    client, clock = Client(), FakeClock()
    await clock.advance(5)
    lease = NodeLease(client, {"metadata": {"name": "n1", "uid": "u"}}, clock)
    running = asyncio.ensure_future(lease.run())
    await clock.settle()
    assert lease.renewed_at == float("-inf"), "the API has taken no heartbeat yet"
    await clock.advance(RETRY_SECONDS)
    assert 5 < lease.renewed_at <= clock.monotonic()
    assert client.lease["spec"]["holderIdentity"] == "n1"
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


async def test_the_lease_states_its_duration_and_is_renewed_four_times_in_it():
    client, clock = Client(), FakeClock()
    client.lease = {"spec": {}}
    lease = NodeLease(client, {"metadata": {"name": "n1", "uid": "u"}}, clock, 12)
    running = asyncio.ensure_future(lease.run())
    await clock.settle()
    first = lease.renewed_at
    assert client.lease["spec"]["leaseDurationSeconds"] == 12
    await clock.advance(2)
    assert lease.renewed_at == first
    await clock.advance(1)
    assert lease.renewed_at == first + 3
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


async def test_a_lost_renewal_is_repeated_and_a_slow_one_does_not_delay_the_next():
    clock = FakeClock()
    sent_at = []

    class SlowClient(Client):
        async def update(self, _resource, lease):
            sent_at.append(clock.monotonic())
            await clock.sleep(3600 if len(sent_at) == 1 else 8)
            return lease

    client = SlowClient()
    client.lease = {"spec": {}}
    running = asyncio.ensure_future(NodeLease(client, {"metadata": {"name": "n1"}}, clock).run())
    await clock.settle()
    await clock.advance(TIMEOUT_SECONDS + RETRY_SECONDS + 10)
    _lost, slow, following = sent_at
    assert following - slow == pytest.approx(10)
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


@pytest.mark.parametrize("seconds", [9, 3601, 20.5, "20"])
def test_an_invalid_grace_period_is_rejected(seconds):
    assert list(AgentSchema().validate({"node_grace_period_seconds": seconds})) == ["node_grace_period_seconds"]

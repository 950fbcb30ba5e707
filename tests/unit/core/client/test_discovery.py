"""What is served, as controllers that deal with every kind know it."""

import asyncio

from windlass.client import discovery


class Informers:
    """One informer, whose handler a test calls."""

    def informer(self, _resource, *, metadata_only):
        assert metadata_only
        return self

    def on_event(self, handler):
        self.tell = handler


async def test_a_response_from_before_a_change_is_not_cached(monkeypatch, clock):
    """Several workers ask at once: a namespace that goes must not leave objects of a kind that is new behind."""
    answers = []

    async def discover(_client):
        answers.append(asyncio.get_running_loop().create_future())
        return await answers[-1]

    monkeypatch.setattr(discovery, "discover", discover)
    informers = Informers()
    served = discovery.ServedResources(None, informers, clock)
    first = asyncio.ensure_future(served.get())
    await clock.settle()
    informers.tell("ADDED", None, {})
    second = asyncio.ensure_future(served.get())
    await clock.settle()
    for number, asking in ((1, second), (0, first)):
        answers[number].set_result(discovery.Discovery([number], {}))
        await asking
    assert (await served.get()).resources == [1]
    assert len(answers) == 2

import asyncio
import json
import random

import pytest

from tests.support.pods import build_pod
from tests.support.waiting import most_per_iteration
from windlass.apimachinery.resource import Resource
from windlass.client.informer import Informer, InformerFactory
from windlass.errors import HIDDEN_OBJECTS
from windlass.registry.errors import too_large_resource_version

PODS = Resource("", "v1", "pods")
WHERE = "/api/v1/pods"


def pod(name, **labels):
    return build_pod(name, namespace="default", labels=labels)


@pytest.fixture
def informer(client, clock):
    return Informer(client, PODS, clock=clock)


@pytest.fixture
def events(informer):
    seen = []
    informer.on_event(lambda kind, old, new: seen.append((kind, (new or old)["metadata"]["name"])))
    return seen


async def test_lists_then_follows(api, informer, events, clock, background):
    api.put(WHERE, pod("a"))
    background(informer.run())
    await informer.wait_synced()
    api.put(WHERE, pod("b"))
    api.put(WHERE, pod("a", x="1"))
    await clock.settle()
    api.remove(WHERE, "b")
    await clock.settle()
    assert events == [("ADDED", "a"), ("ADDED", "b"), ("MODIFIED", "a"), ("DELETED", "b")]
    assert informer.get("default", "a")["metadata"]["labels"] == {"x": "1"}
    assert informer.get("default", "b") is None
    assert informer.has_seen(str(api.revision))


async def test_resumes_a_broken_watch_without_a_new_list(api, informer, events, clock, background):
    """C088: exactly the changes made in between are delivered."""
    background(informer.run())
    await informer.wait_synced()
    await clock.settle()
    api.breaks_watches()
    api.put(WHERE, pod("a"))
    await clock.settle()
    api.put(WHERE, pod("b"))
    await clock.settle()
    assert events == [("ADDED", "a"), ("ADDED", "b")]
    assert informer.statistics()["lists"] == 1
    assert informer.statistics()["watches"] == 2


async def test_lists_again_after_a_410_and_delivers_the_differences(api, informer, events, clock, background):
    """A watcher with an unknown version gets 410 and relists."""
    api.put(WHERE, pod("a"))
    api.put(WHERE, pod("b"))
    background(informer.run())
    await informer.wait_synced()
    await clock.settle()
    api.down = True
    api.breaks_watches()
    await clock.settle()
    api.remove(WHERE, "a")
    api.put(WHERE, pod("c"))
    api.compact()
    api.down = False
    await clock.advance(120)
    assert sorted(events[2:]) == [("ADDED", "c"), ("DELETED", "a")]
    assert informer.statistics()["lists"] == 2


async def test_lists_again_when_the_store_went_back(api, client, informer, events, clock, background):
    def watch_from_the_future(*_arguments, **_options):
        del client.watch
        api.put(WHERE, pod("restored"))
        raise too_large_resource_version(100, 2)

    client.watch = watch_from_the_future
    background(informer.run())
    await informer.wait_synced()
    await clock.advance(5)
    assert (events, informer.statistics()["lists"]) == ([("ADDED", "restored")], 2)


async def test_a_replaced_object_is_deleted_then_added(api, informer, events, clock, background):
    api.put(WHERE, {"metadata": {"name": "a", "namespace": "default", "uid": "1"}})
    background(informer.run())
    await informer.wait_synced()
    api.put(WHERE, {"metadata": {"name": "a", "namespace": "default", "uid": "2"}})
    await clock.settle()
    assert events == [("ADDED", "a"), ("DELETED", "a"), ("ADDED", "a")]


async def test_a_silent_watch_is_treated_as_broken(api, informer, clock, background):
    background(informer.run())
    await informer.wait_synced()
    await clock.settle()
    assert api.watches == 1
    await clock.advance(400)
    assert api.watches > 1
    assert informer.statistics()["errors"] >= 1


async def test_a_handler_that_raises_does_not_stop_the_others(api, informer, clock, background):
    seen = []
    informer.on_event(lambda *_: 1 / 0)
    informer.on_event(lambda kind, old, new: seen.append(kind))
    background(informer.run())
    await informer.wait_synced()
    api.put(WHERE, pod("a"))
    await clock.settle()
    assert seen == ["ADDED"]


async def test_an_invalid_response_is_retried(api, informer, events, clock, background, monkeypatch):
    """An aggregated API's server may answer anything; all informers of a process share a task group."""
    api.put(WHERE, pod("a"))
    with monkeypatch.context() as patched:
        patched.setattr(api, "on_get", lambda _request, _body: ["no", "list"])
        background(informer.run())
        await clock.settle()
        assert informer.statistics()["errors"] == 1
    await clock.advance(60)
    assert events == [("ADDED", "a")]


async def test_indexes_follow_changes(api, informer, clock, background):
    informer.add_index("app", lambda obj: [obj["metadata"]["labels"]["app"]])
    background(informer.run())
    await informer.wait_synced()
    api.put(WHERE, pod("a", app="x"))
    await clock.settle()
    assert [o["metadata"]["name"] for o in informer.by_index("app", "x")] == ["a"]
    assert (informer.count("app", "x"), informer.count("app", "y")) == (1, 0)
    newer = api.put(WHERE, pod("a", app="x", other="label"))
    await clock.settle()
    assert [o["metadata"] for o in informer.by_index("app", "x")] == [newer["metadata"]]
    api.put(WHERE, pod("a", app="y"))
    await clock.settle()
    assert informer.by_index("app", "x") == []
    assert list(informer.index_values("app")) == ["y"]
    api.remove(WHERE, "a")
    await clock.settle()
    assert informer.by_index("app", "y") == []


async def test_a_factory_shares_informers_and_starts_later_ones(api, client, clock, background):
    factory = InformerFactory(client, clock)
    first = factory.informer(PODS)
    assert factory.informer(PODS) is first
    background(factory.run())
    await first.wait_synced()
    later = factory.informer(PODS, label_selector="a=b")
    assert later is not first
    await later.wait_synced()


async def test_an_informer_stops_when_its_last_user_releases_it(api, client, clock, background):
    factory = InformerFactory(client, clock)
    background(factory.run())
    informer, _ = factory.informer(PODS), factory.informer(PODS, metadata_only=True)
    await informer.wait_synced()
    for name in ("seen", "unseen"):
        factory.release(informer)
        await clock.settle()
        api.put(WHERE, pod(name))
        await clock.settle()
    assert [obj["metadata"]["name"] for obj in informer.list()] == ["seen"]
    assert factory.informer(PODS) is not informer


async def test_a_metadata_informer_reuses_one_of_whole_objects(api, client, clock, background):
    """One copy in memory, and one watch for the server to serve."""
    factory = InformerFactory(client, clock)
    whole = factory.informer(PODS)
    assert factory.informer(PODS, metadata_only=True) is whole
    nodes = Resource("", "v1", "nodes", False)
    assert factory.informer(nodes, metadata_only=True) is factory.informer(nodes, metadata_only=True)
    assert factory.informer(nodes) is not factory.informer(PODS)


async def test_replay_and_stop(api, informer, clock, background):
    api.put(WHERE, pod("a"))
    background(informer.run())
    await informer.wait_synced()
    seen = []
    stop = informer.on_event(lambda kind, old, new: seen.append(kind), replay=True)
    assert seen == ["ADDED"]
    stop()
    api.put(WHERE, pod("b"))
    await clock.settle()
    assert seen == ["ADDED"]


async def test_liveness_survives_rounding(api, client, clock, background):
    """A wait that ends a rounding error too early must not be repeated forever."""
    clock.move(0.1)
    informer = Informer(client, PODS, clock=clock, liveness_seconds=0.7)
    background(informer.run())
    await informer.wait_synced()
    for _ in range(20):
        await clock.advance(0.9)
    assert api.watches > 5


async def test_cached_objects_have_no_managed_fields(api, informer, clock, background):
    """They are as long as the objects, and nobody here asks for them."""
    owners = [{"manager": "m", "operation": "Update", "fieldsV1": {"f:spec": {}}}]
    listed, watched = pod("a"), pod("b")
    listed["metadata"]["managedFields"] = watched["metadata"]["managedFields"] = owners
    api.put(WHERE, listed)
    background(informer.run())
    await informer.wait_synced()
    api.put(WHERE, watched)
    await clock.settle()
    assert [name for name in "ab" if "managedFields" not in informer.get("default", name)["metadata"]] == ["a", "b"]


async def test_a_large_list_is_applied_in_turns_and_seen_only_at_its_end(api, informer, events, background):
    for number in range(200):
        api.put(WHERE, pod(f"p{number}"))
    background(informer.run())
    while not events:
        await asyncio.sleep(0)
    assert len(events) < 200
    assert not informer.has_synced
    assert not informer.has_seen("1")
    await informer.wait_synced()
    assert len(events) == 200
    assert informer.has_seen(str(api.revision))


@pytest.mark.parametrize("seed", range(5))
async def test_a_subscriber_gets_a_consistent_history_while_objects_change(api, informer, background, seed):
    dice, known, turns = random.Random(seed), {}, 0
    for number in range(400):
        api.put(WHERE, pod(f"p{number}"))
    background(informer.run())
    await informer.wait_synced()
    inconsistent = []

    def follow(_kind, old, new):
        name = (new or old)["metadata"]["name"]
        if (name in known) != (old is not None):
            inconsistent.append(name)
        known.pop(name, None)
        if new is not None:
            known[name] = new

    subscribing = background(informer.subscribe(follow))
    while not subscribing.done():
        turns += 1
        for name in (f"p{dice.randrange(450)}" for _ in range(30)):
            if f"{WHERE}/{name}" in api.objects and dice.random() < 0.5:
                api.remove(WHERE, name)
            else:
                api.put(WHERE, pod(name, turn=str(turns)))
        await asyncio.sleep(0)
    while not informer.has_seen(str(api.revision)):
        await asyncio.sleep(0)
    assert turns > 4
    assert not inconsistent
    assert known == {obj["metadata"]["name"]: obj for obj in informer.list()}


async def test_a_backlog_of_events_is_delivered_in_slices(client, api, monkeypatch):
    line, seen = json.dumps({"type": "ADDED", "object": pod("p", padding="x" * 2000)}).encode() + b"\n", []

    async def buffered(*_):
        for lines in (1000, *[10] * 100):
            yield line * lines

    async def watch():
        return len([seen.append(event) async for event in client.watch(PODS)])

    monkeypatch.setattr(api, "_lines", buffered)
    assert await most_per_iteration(watch(), seen) <= 100
    assert await watch() == 2000


async def test_a_client_needs_only_list_and_watch(clock, background):
    class TwoPages:
        async def list(self, _resource, _namespace, *, continue_, **_):
            metadata = {"resourceVersion": "7", "continue": "" if continue_ else "second"}
            return {"metadata": metadata, "items": [pod(continue_ or "first")]}

        async def watch(self, *_, **__):
            yield await asyncio.Event().wait()

    informer = Informer(TwoPages(), PODS, clock=clock)
    background(informer.run())
    await clock.settle()
    assert informer.has_synced
    assert sorted(informer.keys) == [("default", "first"), ("default", "second")]


@pytest.mark.parametrize(("causes", "kept"), [([], []), ([{"reason": HIDDEN_OBJECTS}], ["a"])])
async def test_a_resource_that_is_no_longer_served_keeps_the_objects_that_are_stored(
    api, informer, clock, background, causes, kept
):
    api.put(WHERE, pod("a"))
    background(informer.run())
    await informer.wait_synced()
    await clock.settle()
    api.refuse["GET", WHERE] = (404, "NotFound", "", {"causes": causes})
    api.breaks_watches()
    informer._version = ""
    await clock.advance(5)
    assert [name for _, name in informer.keys] == kept
    assert not informer.lacks_objects


async def test_an_informer_settles_without_syncing_until_its_resource_is_served(api, informer, clock, background):
    api.refuse["GET", WHERE] = (404, "NotFound", "", {"causes": [{"reason": HIDDEN_OBJECTS}]})
    background(informer.run())
    await informer.wait_settled()
    assert (informer.has_synced, informer.lacks_objects) == (False, True)
    api.refuse.clear()
    await clock.advance(5)
    assert (informer.has_synced, informer.lacks_objects) == (True, False)

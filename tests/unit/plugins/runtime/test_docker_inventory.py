"""What is known of Docker's containers: asked for once, kept right by events."""

import asyncio
import json
from collections import Counter
from contextlib import nullcontext

import pytest

from windlass import RuntimeDriverError
from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.inventory import Inventory
from windlass_runtime.slots import Slots

LABELS = {translate.SANDBOX_ID: "box"}


class Engine:
    """A daemon with containers, which counts what it is asked."""

    def __init__(self):
        self.states = {"one": "running", "two": "exited"}
        self.asked = Counter()
        self.meanwhile = lambda: None
        self.locked = set()

    async def request(self, _method, path, params=None, **_options):
        self.asked[path] += 1
        if path == "/containers/json":
            rows = [{"Id": name, "State": state, "Labels": LABELS} for name, state in self.states.items()]
            self.meanwhile()
            return [row for row in rows if row["Id"] in json.loads(params["filters"]).get("id", [row["Id"]])]
        raise AssertionError(path)

    async def inspect_container(self, name, **_options):
        self.asked[f"/containers/{name}/json"] += 1
        if name in self.locked:
            raise RuntimeDriverError("Docker did not respond")
        if name not in self.states:
            raise NotFound(404, "no such container")
        state = {"Status": self.states[name], "Running": self.states[name] == "running", "ExitCode": 0}
        host = {"CgroupParent": "/pod", "IpcMode": "", "MaskedPaths": ["/proc/kcore"]}
        return {
            "Id": name,
            "State": state,
            "HostConfig": host,
            "Config": {"Labels": LABELS},
            "NetworkSettings": {"a": 1},
        }


@pytest.fixture
def engine():
    return Engine()


@pytest.fixture
def inventory(engine):
    return Inventory(engine, "n1")


async def names(inventory):
    return sorted(attrs["Id"] for attrs in await inventory.containers())


async def test_without_events_every_read_queries_the_daemon(engine, inventory):
    assert await names(inventory) == await names(inventory) == ["one", "two"]
    assert engine.asked["/containers/json"] == engine.asked["/containers/one/json"] == 2


async def test_with_events_a_second_read_is_cached(engine, inventory):
    inventory.set_live(live=True)
    assert await names(inventory) == await names(inventory) == ["one", "two"]
    assert set(engine.asked.values()) == {1}
    engine.states["three"] = "running"
    inventory.created("three", "box")
    inventory.changed("one", "destroy")
    assert await names(inventory) == ["three", "two"]
    assert engine.asked["/containers/json"] == 1
    inventory.set_live(live=False)
    inventory.set_live(live=True)
    await names(inventory)
    assert engine.asked["/containers/json"] == 2, "what happened while no events came is not known"


async def test_a_listing_finds_changes_without_an_event(engine, inventory):
    inventory.set_live(live=True)
    await names(inventory)
    engine.states["one"] = "exited"
    assert {attrs["State"]["Status"] for attrs in await inventory.list_attrs("container")} == {"exited"}


async def test_a_container_removed_during_a_listing_is_queried_once(engine, inventory):
    def remove():
        del engine.states["one"]
        inventory.changed("one", "destroy")

    inventory.set_live(live=True)
    engine.meanwhile = remove
    assert await names(inventory) == await names(inventory) == ["two"]
    assert engine.asked["/containers/one/json"] == 1


async def test_a_listing_from_before_the_events_is_not_kept(engine, inventory):
    def begin():
        engine.states["three"] = "running"
        inventory.set_live(live=True)
        engine.meanwhile = lambda: None

    engine.meanwhile = begin
    assert await names(inventory) == ["one", "two"]
    assert await names(inventory) == ["one", "three", "two"]


@pytest.mark.parametrize("live", [False, True])
async def test_a_container_that_does_not_respond_is_listed_as_unknown(engine, inventory, live):
    inventory.set_live(live=live)
    await names(inventory)
    engine.locked.add("one")
    inventory.touch("one")
    for found in (await inventory.containers(), await inventory.list_attrs("container", "box")):
        statuses = [translate.container_status(attrs) for attrs in found]
        assert {(c.id, c.sandbox_id, c.state) for c in statuses} == {
            ("one", "box", "unknown"),
            ("two", "box", "exited"),
        }
    with pytest.raises(RuntimeDriverError, match="cannot inspect one"):
        await inventory.inspect("one")
    engine.locked.clear()
    assert {attrs["State"]["Status"] for attrs in await inventory.containers()} == {"running", "exited"}


async def test_a_sandbox_that_does_not_respond_is_still_ready(engine, inventory):
    engine.locked.add("one")
    sandbox = translate.sandbox_status((await inventory.list_attrs("sandbox"))[0])
    assert (sandbox.id, sandbox.ready, sandbox.netns_path) == ("one", True, "")


async def test_a_removal_in_progress_has_not_happened(engine, inventory, monkeypatch):
    monkeypatch.setattr("windlass_runtime.docker.inventory.LISTING_SECONDS", 0)
    assert not await inventory.wait_removed("two")
    engine.meanwhile = engine.states.clear
    assert await inventory.wait_removed("two")


async def test_a_wait_queries_the_daemon_only_after_the_process_has_exited(engine, inventory, monkeypatch):
    polls = [False, True, True, True]
    monkeypatch.setattr("windlass_runtime.docker.inventory.EXIT_POLL_SECONDS", 0.001)
    monkeypatch.setattr("windlass_runtime.docker.signals.is_alive", lambda _: polls.pop())
    inventory.set_live(live=True)
    await inventory.inspect("one")
    engine.states["one"] = "exited"  # without an event
    assert await inventory.wait_exit("one", 30)
    assert polls == []
    assert engine.asked["/containers/one/json"] == 2


async def test_a_slot_is_taken_back_once_from_a_request_that_hangs():
    slots = Slots(1, 0)
    async with slots.take(), slots.take():
        pass
    await asyncio.sleep(0)
    assert slots._free._value == 1


@pytest.mark.parametrize(("is_own", "inspects"), [(True, 1), (False, 2)])
async def test_the_event_of_our_own_start_costs_no_second_inspect(engine, inventory, is_own, inspects):
    inventory.set_live(live=True)
    with inventory.starting("one") if is_own else nullcontext():
        pass
    inspect = engine.inspect_container

    async def with_event(*arguments, **options):
        engine.inspect_container = inspect
        inventory.changed("one", "start")
        return await inspect(*arguments, **options)

    engine.inspect_container = with_event
    assert await inventory.inspect("one") == await inventory.inspect("one")
    assert engine.asked["/containers/one/json"] == inspects


async def test_only_what_is_read_is_kept(inventory):
    assert await inventory.inspect("one") == {
        "Id": "one", "State": {"Status": "running", "Running": True, "ExitCode": 0},
        "HostConfig": {"CgroupParent": "/pod"}, "Config": {"Labels": LABELS},
    }  # fmt: skip

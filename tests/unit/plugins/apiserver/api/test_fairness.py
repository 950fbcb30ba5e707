"""No request blocks the event loop: work on many objects is sliced, and work on a large one runs in a thread."""

import asyncio
import gzip
import threading
from unittest import mock

import orjson
import pytest
import yaml

from windlass.api.http import rendering
from windlass.api.http.response import LongBody
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.patches.patch import APPLY_PATCH
from windlass.apimachinery.selectors import LabelSelector
from windlass.registry.generic import applying, decoding
from windlass.store.cache.watchcache import WatchCache
from windlass.testing.kinds import builtin_scheme

CONFIGS, PODS = "/api/v1/namespaces/default/configmaps", "/api/v1/namespaces/default/pods"
TABLE = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
METADATA = {"accept": "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"}
NAMES = [f"c{number:04}" for number in range(1200)]
MOST_PARSED = 128


@pytest.fixture
async def many(api):
    """Return the revision of the last of many ConfigMaps."""
    for name in NAMES:
        metadata = {"name": name, "namespace": "default", "uid": name, "labels": {"a": "b"}}
        value = orjson.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
        revision = await api.store.create(f"core/configmaps/default/{name}", value)
    await api.cache.read_barrier(60)
    return revision


@pytest.fixture
def count_calls(monkeypatch):
    """Run some work. Return its result, and the calls of a function in each iteration of the loop."""

    async def run(owner, name, work):
        original, counts = getattr(owner, name), [0]

        def counted(*args):
            counts[-1] += 1
            return original(*args)

        monkeypatch.setattr(owner, name, counted)
        task = asyncio.ensure_future(work)
        while not task.done():
            await asyncio.sleep(0)
            counts += [0] * bool(counts[-1])
        return task.result(), counts

    return run


@pytest.mark.parametrize(("query", "headers"), [("", TABLE), ("", METADATA), ("?pretty=true", {})])
async def test_a_list_is_rendered_in_slices(api, many, count_calls, query, headers):
    listed, counts = await count_calls(envelope, "parse_as_sent", api.get(CONFIGS + query, headers=headers))
    objects = listed.get("items") or [row["object"] for row in listed["rows"]]
    assert [obj["metadata"]["name"] for obj in objects] == NAMES
    assert max(counts) <= MOST_PARSED < len(NAMES) <= sum(counts)


async def test_a_selector_that_matches_nothing_is_sliced(api, many, count_calls):
    listed, counts = await count_calls(LabelSelector, "matches", api.get(f"{CONFIGS}?labelSelector=a!%3Db"))
    assert listed["items"] == []
    assert max(counts) <= 500 < len(NAMES) <= sum(counts)


@pytest.mark.parametrize("query", ["", "&resourceVersion={}"])
async def test_initial_and_replayed_events_are_sliced_and_precede_later_ones(api, many, count_calls, query):
    async def watch():
        async with api.watch(f"{CONFIGS}?watch=1{query.format(many - len(NAMES))}", METADATA) as events:
            await api.ok("DELETE", f"{CONFIGS}/{NAMES[-1]}")
            return await events.take(len(NAMES) + 1)

    events, counts = await count_calls(envelope, "parse_as_sent", watch())
    expected = [*(("ADDED", name) for name in NAMES), ("DELETED", NAMES[-1])]
    assert [(event["type"], event["object"]["metadata"]["name"]) for event in events] == expected
    assert max(counts) <= MOST_PARSED < len(NAMES) <= sum(counts)


async def test_the_cache_is_loaded_in_slices(api, many, count_calls):
    cache = WatchCache(api.store, builtin_scheme(), api.clock)
    following = asyncio.create_task(cache.run())
    _, counts = await count_calls(envelope, "parse", cache.wait_synced())
    following.cancel()
    await asyncio.wait([following])
    assert max(counts) <= MOST_PARSED < len(NAMES) <= sum(counts)


async def test_a_sliced_list_is_one_snapshot(api, many, monkeypatch):
    started, matches = asyncio.Event(), LabelSelector.matches
    monkeypatch.setattr(LabelSelector, "matches", lambda *args: started.set() or matches(*args))
    listing = asyncio.create_task(api.get(f"{CONFIGS}?labelSelector=a", headers=METADATA))
    await started.wait()
    await api.cache.wait_revision(await api.store.delete(f"core/configmaps/default/{NAMES[-1]}", revision=many), 60)
    assert not listing.done()
    listed = await listing
    assert listed["metadata"]["resourceVersion"] == str(many)
    assert [obj["metadata"]["name"] for obj in listed["items"]] == NAMES


@pytest.mark.parametrize("count", [0, 1, 3])
async def test_lists_that_are_joined_from_items_equal_those_encoded_whole(api, make, monkeypatch, count):
    monkeypatch.setattr(rendering, "STREAMED_BYTES", 1000)
    for number in range(count):
        await api.ok("POST", CONFIGS, make.config_map(f"c{number}") | {"data": {"text": "ü ]\n\n" + "word " * 40}})
    whole = await api.get(CONFIGS)
    pretty = await api.call("GET", f"{CONFIGS}?pretty=true")
    assert pretty.body == orjson.dumps(whole, option=orjson.OPT_INDENT_2)
    as_yaml = await api.call("GET", CONFIGS, headers={"accept": "application/yaml"})
    assert as_yaml.body.decode() == yaml.safe_dump(whole, sort_keys=False, allow_unicode=True)
    rows = (await api.get(CONFIGS, headers=TABLE))["rows"]
    assert [row["object"]["metadata"] for row in rows] == [obj["metadata"] for obj in whole["items"]]


@pytest.mark.parametrize("headers", [{}, TABLE])
@pytest.mark.parametrize("encoding", ["identity", "gzip"])
async def test_a_long_list_is_streamed(api, many, monkeypatch, headers, encoding):
    now = api.clock.now()
    monkeypatch.setattr(api.clock, "now", lambda: now)  # a table shows ages
    whole = await api.call("GET", CONFIGS, headers=headers)
    monkeypatch.setattr(rendering, "STREAMED_BYTES", 1000)
    streamed = await api.call("GET", CONFIGS, headers=headers | {"accept-encoding": encoding})
    assert "content-length" in dict(whole.headers)
    assert "content-length" not in dict(streamed.headers)
    assert (gzip.decompress(streamed.body) if encoding == "gzip" else streamed.body) == whole.body


async def test_a_long_list_is_written_in_slices_from_its_start(api, make, monkeypatch):
    for number in range(30):
        await api.ok("POST", CONFIGS, make.config_map(f"c{number}") | {"data": {"text": "x" * 50_000}})
    sizes = []
    next_chunk = LongBody.__anext__

    async def measured(body):
        chunk = await next_chunk(body)
        sizes.append(len(chunk))
        return chunk

    monkeypatch.setattr(LongBody, "__anext__", measured)
    assert len((await api.get(CONFIGS))["items"]) == 30
    assert sum(sizes) > rendering.STREAMED_BYTES
    assert max(sizes) < rendering.STREAMED_BYTES / 2


def large_pod(name):
    containers = [{"name": f"c{number}", "image": "app"} for number in range(600)]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": containers}}


@pytest.mark.parametrize("step", ["default", "validate"])
@pytest.mark.parametrize(
    "sent",
    [
        ("POST", "", "json", large_pod("new")),
        ("PATCH", "/new?fieldManager=m", "apply-patch+yaml", yaml.safe_dump(large_pod("new")).encode()),
        ("PATCH", "/old", "merge-patch+json", {"spec": {"activeDeadlineSeconds": 5}}),
    ],
    ids=["create", "apply", "small patch"],
)
async def test_small_writes_complete_during_a_large_one(api, make, monkeypatch, step, sent):
    method, path, media_type, body = sent
    await api.ok("POST", PODS, large_pod("old"))
    strategy = type(builtin_scheme().by_kind("v1", "Pod").strategy)
    original, loop, loop_thread = getattr(strategy, step), asyncio.get_running_loop(), threading.get_ident()
    entered, released = asyncio.Event(), threading.Event()

    def held(self, obj):
        is_large = len(obj["spec"]["containers"]) > 1
        assert (threading.get_ident() != loop_thread) == is_large
        if is_large:
            loop.call_soon_threadsafe(entered.set)
            released.wait(60)
        return original(self, obj)

    monkeypatch.setattr(strategy, step, held)
    large = asyncio.create_task(
        api.ok(method, PODS + path, body, headers={"content-type": f"application/{media_type}"})
    )
    large.add_done_callback(lambda _task: entered.set())
    try:
        await entered.wait()
        await api.ok("POST", PODS, make.pod("small"))
        assert not large.done()
    finally:
        released.set()
    assert len((await large)["spec"]["containers"]) == 600


@pytest.mark.parametrize("method", ["POST", "PUT"])
@pytest.mark.parametrize(("containers", "padding", "decoded"), [(1, 2 << 20, False), (20_000, 0, True)])
async def test_an_object_that_cannot_be_stored_is_rejected_early(
    api, monkeypatch, method, containers, padding, decoded
):
    pod = await api.ok("POST", PODS, large_pod("old"))
    pod["spec"]["containers"] = [{"name": f"c{number}", "image": "x" * (1 + padding)} for number in range(containers)]
    decode = mock.Mock(wraps=decoding.decode_body)
    monkeypatch.setattr(decoding, "decode_body", decode)
    monkeypatch.setattr(type(builtin_scheme().by_kind("v1", "Pod").strategy), "default", None)
    response = await api.call(method, PODS + "/old" * (method == "PUT"), pod)
    assert (response.status, decode.called) == (413, decoded)
    reason = b"the defaults of its schema add more than " if decoded else b"at least "
    assert b"Pod is too large: " + reason in response.body


async def test_an_apply_that_cannot_be_stored_is_not_decoded(api, make, monkeypatch):
    monkeypatch.setattr(applying, "decode_as_sent", None)
    body, headers = make.config_map("c") | {"data": {"a": "x" * (2 << 20)}}, {"content-type": APPLY_PATCH}
    assert (await api.call("PATCH", f"{CONFIGS}/c?fieldManager=m", body, headers=headers)).status == 413

"""ZooKeeper's log keeps a limited number of bytes of old values."""

import pytest
from kazoo.protocol.serialization import GetChildren, GetData

from tests.support.waiting import eventually
from windlass.errors import CompactedError
from windlass.store.zookeeper import large_entries
from windlass.store.zookeeper.layout import INLINE_BYTES, VALUE_BYTES, decode_entry

pytestmark = [pytest.mark.zookeeper, pytest.mark.xdist_group("zookeeper-ensemble")]
KEY = "core/configmaps/default/noisy"


async def entries_of(store):
    parts = store._parts
    names = sorted(await parts.connection.call(GetChildren(parts.paths.segment(0), None)))
    replies = await parts.connection.replies([GetData(parts.paths.entry(0, int(name)), None) for name in names])
    return [decode_entry(reply.get()[0]) for reply in replies]


async def blobs_of(store):
    return await store._parts.connection.call(GetChildren(store._parts.paths.blobs, None))


@pytest.mark.parametrize(("size_bytes", "counted_bytes"), [(10_000, 10_000), (INLINE_BYTES + 1, VALUE_BYTES)])
async def test_old_values_are_dropped_and_their_commits_can_still_be_settled(
    opened, monkeypatch, size_bytes, counted_bytes
):
    monkeypatch.setattr(large_entries, "KEEP_BYTES", 2 * counted_bytes)
    store = await opened()
    start = await store.barrier()
    await store.create("core/configmaps/default/quiet", b"q" * size_bytes)
    revisions = [await store.create(KEY, bytes(size_bytes))]
    for number in range(1, 7):
        revisions.append(await store.update(KEY, bytes([number]) * size_bytes, revision=revisions[-1]))
    await eventually(lambda: not store._parts.trimmer.large_entries.has_excess)

    entries = await entries_of(store)
    values = len(await blobs_of(store)) + sum(bool(entry.value) for entry in entries)
    assert values == (3 if size_bytes > INLINE_BYTES else 2)
    other = await opened()
    assert [item.value[0] for item in (await other.list("")).items] == [6, ord("q")]
    assert (await anext(other.watch(revisions[-3]))).value == bytes([5]) * size_bytes
    with pytest.raises(CompactedError):
        async for _ in other.watch(start):
            pass
    assert await other._parts.log.settle(entries[1].commit_id, 0, 0) == revisions[0]


async def test_a_read_follows_an_object_whose_blob_was_just_dropped(opened, monkeypatch):
    monkeypatch.setattr(large_entries, "KEEP_BYTES", 0)
    store = await opened()
    parts = store._parts
    revision = await store.create(KEY, bytes(INLINE_BYTES + 1))
    (outdated,) = await parts.connection.replies([GetData(parts.paths.object(KEY), None)])
    await store.update(KEY, b"small", revision=revision)
    await eventually(lambda: not parts.trimmer.large_entries.has_excess)
    assert not await blobs_of(store)
    assert (await parts.lister._decode(KEY, outdated)).value == b"small"
    assert not store.unreadable_keys

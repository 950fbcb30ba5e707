"""Commits, guards and concurrent writers."""

import asyncio

import pytest

from windlass.errors import GuardError, KeyExistsError, RevisionMismatchError, TooLargeError
from windlass.store.interface import MAX_VALUE_BYTES, Guard, Store, Stored, value_limit
from windlass.testing.conformance.store.subject import StoreSubject, changes, existing

KEY = "core/pods/default/web"


class CommitTests(StoreSubject):
    """Commits, guards and concurrent writers."""

    async def test_create_update_get_delete(self, store: Store) -> None:
        """Each commit has a higher revision, and `get` returns the latest value."""
        created = await store.create(KEY, b"1")
        assert await store.get(KEY) == Stored(KEY, b"1", created, created)
        updated = await store.update(KEY, b"2", revision=created)
        assert updated > created
        assert await store.get(KEY) == Stored(KEY, b"2", updated, created)
        deleted = await store.delete(KEY, revision=updated)
        assert deleted > updated
        assert await store.get(KEY) is None

    async def test_create_refuses_what_exists(self, store: Store) -> None:
        """A second `create` fails and changes nothing."""
        await store.create(KEY, b"1")
        with pytest.raises(KeyExistsError):
            await store.create(KEY, b"2")
        assert (await existing(store, KEY)).value == b"1"

    @pytest.mark.parametrize("verb", ["update", "delete"])
    async def test_stale_and_absent_revisions_are_refused(self, store: Store, verb: str) -> None:
        """`update` and `delete` need the key's current revision."""

        async def attempt(key: str, revision: int) -> int:
            if verb == "update":
                return await store.update(key, b"x", revision=revision)
            return await store.delete(key, revision=revision)

        first = await store.create(KEY, b"1")
        await store.update(KEY, b"2", revision=first)
        with pytest.raises(RevisionMismatchError):
            await attempt(KEY, first)
        with pytest.raises(RevisionMismatchError):
            await attempt("core/pods/default/absent", first)
        assert (await existing(store, KEY)).value == b"2"

    async def test_a_recreated_key_is_a_new_one(self, store: Store) -> None:
        """`create_revision` distinguishes the two, and the old revision matches nothing."""
        first = await store.create(KEY, b"1")
        await store.delete(KEY, revision=first)
        second = await store.create(KEY, b"2")
        assert await store.get(KEY) == Stored(KEY, b"2", second, second)
        with pytest.raises(RevisionMismatchError):
            await store.update(KEY, b"3", revision=first)
        third = await store.update(KEY, b"3", revision=second)
        assert (await existing(store, KEY)).create_revision == second
        await store.delete(KEY, revision=third)

    async def test_another_process_recreates_behind_our_back(self, store: Store, another: Store) -> None:
        """A stale revision is rejected even if the recreated object has been written as often as the old one."""
        first = await store.create(KEY, b"1")
        await another.delete(KEY, revision=first)
        second = await another.create(KEY, b"2")
        with pytest.raises(RevisionMismatchError):
            await store.update(KEY, b"stale", revision=first)
        with pytest.raises(RevisionMismatchError):
            await store.delete(KEY, revision=first)
        with pytest.raises(GuardError):
            await store.create("core/pods/default/x", b"x", guard=Guard(KEY, first))
        assert await store.get(KEY) == Stored(KEY, b"2", second, second)

    async def test_guard_fences_every_verb(self, store: Store) -> None:
        """A writer whose guard is outdated commits nothing."""
        lease = await store.create("coordination.k8s.io/leases/kube-system/leader", b"a")
        held = Guard("coordination.k8s.io/leases/kube-system/leader", lease)
        created = await store.create(KEY, b"1", guard=held)
        updated = await store.update(KEY, b"2", revision=created, guard=held)
        taken = await store.update(held.key, b"b", revision=lease)
        for attempt in (
            store.create("core/pods/default/other", b"x", guard=held),
            store.update(KEY, b"x", revision=updated, guard=held),
            store.delete(KEY, revision=updated, guard=held),
            store.delete(KEY, revision=updated, guard=Guard("absent/a/b/c", taken)),
        ):
            with pytest.raises(GuardError):
                await attempt
        assert await changes(store, taken, await store.barrier()) == []
        await store.delete(KEY, revision=updated, guard=Guard(held.key, taken))

    async def test_concurrent_writers_of_one_object(self, store: Store) -> None:
        """Exactly one update of a revision succeeds."""
        revision = await store.create(KEY, b"0")
        outcomes = await asyncio.gather(
            *(store.update(KEY, b"%d" % n, revision=revision) for n in range(32)), return_exceptions=True
        )
        won = [outcome for outcome in outcomes if isinstance(outcome, int)]
        assert len(won) == 1
        assert all(isinstance(outcome, RevisionMismatchError) for outcome in outcomes if outcome not in won)
        assert (await existing(store, KEY)).revision == won[0]

    async def test_concurrent_creators_of_one_name(self, store: Store, another: Store) -> None:
        """Exactly one `create` succeeds, across processes."""
        outcomes = await asyncio.gather(
            *((store, another)[n % 2].create(KEY, b"%d" % n) for n in range(16)), return_exceptions=True
        )
        assert sum(isinstance(outcome, int) for outcome in outcomes) == 1
        assert sum(isinstance(outcome, KeyExistsError) for outcome in outcomes) == 15

    async def test_increments_by_two_processes_lose_nothing(self, store: Store, another: Store) -> None:
        """Read-modify-write loops lose no update."""
        await store.create(KEY, b"0")

        async def increment(process: Store) -> None:
            for _ in range(10):
                while True:
                    stored = await existing(process, KEY)
                    try:
                        await process.update(KEY, b"%d" % (int(stored.value) + 1), revision=stored.revision)
                        break
                    except RevisionMismatchError:
                        continue

        await asyncio.gather(increment(store), increment(another), increment(store))
        assert (await existing(another, KEY)).value == b"30"

    async def test_revisions_grow_with_every_commit(self, store: Store) -> None:
        """Revisions are positive, strictly increasing and below 2**63."""
        revisions = [await store.create(f"core/pods/default/p{n}", b"{}") for n in range(20)]
        assert revisions == sorted(set(revisions))
        assert revisions[0] > 0
        assert revisions[-1] < 2**63

    async def test_largest_value_fits_and_a_larger_one_is_refused(self, store: Store) -> None:
        """A value over the limit raises TooLargeError."""
        limit = value_limit(store)
        assert limit >= MAX_VALUE_BYTES
        largest = b"x" * limit
        created = await store.create(KEY, largest)
        assert (await existing(store, KEY)).value == largest
        with pytest.raises(TooLargeError):
            await store.create("core/pods/default/larger", largest + b"x")
        with pytest.raises(TooLargeError):
            await store.update(KEY, largest + b"x", revision=created)
        updated = await store.update(KEY, largest[::-1], revision=created)
        shrunk = await store.update(KEY, b"small", revision=updated)
        grown = await store.update(KEY, largest, revision=shrunk)
        deleted = await store.delete(KEY, revision=grown)
        seen = await changes(store, created - 1, deleted)
        sizes = [len(change.value) for change in seen]
        assert sizes == [limit, limit, 5, limit, limit]

    # Names that are special in paths, in URL encoding or in ZooKeeper.
    @pytest.mark.parametrize("name", ["..", ".", "a%2Fb", "zookeeper", "ünï", "x" * 253, "a b", "%", "a\x00b"])
    async def test_odd_names_are_only_names(self, store: Store, name: str) -> None:
        """No character in a key has a special meaning."""
        key = f"core/configmaps/default/{name}"
        revision = await store.create(key, b"v")
        assert [item.key for item in (await store.list("core/configmaps/")).items] == [key]
        assert (await existing(store, key)).revision == revision
        await store.delete(key, revision=revision)

"""Selection by index gives what a scan would."""

import asyncio
import random

from hypothesis import given
from hypothesis import strategies as st

from windlass.apimachinery.selectors import parse_field_selector, parse_label_selector
from windlass.store.cache.cached import CachedObject, Draft
from windlass.store.cache.kindcache import KindCache

LABEL_SELECTORS = [
    None,
    "app=a",
    "app=a,tier=b",
    "app in (a,b)",
    "app!=a",
    "tier",
    "!tier",
    "app=none",
    "app notin (a)",
]
FIELD_SELECTORS = [
    None,
    "spec.nodeName=n1",
    "spec.nodeName!=n1",
    "metadata.name=p1",
    "metadata.namespace=x",
    "spec.nodeName=",
]


def cached(namespace, name, labels, node, revision):
    obj = {"metadata": {"namespace": namespace, "name": name, "labels": labels}}
    return CachedObject(Draft(obj, {"spec.nodeName": node}), revision, revision)


OPERATIONS = st.lists(
    st.tuples(
        st.sampled_from(["x", "x-1", "y", ""]),
        st.sampled_from([f"p{n}" for n in range(6)]),
        st.dictionaries(st.sampled_from(["app", "tier"]), st.sampled_from(["a", "b", "c"])),
        st.sampled_from(["", "n1", "n2"]),
        st.booleans(),
    ),
    max_size=40,
)


def expected(model, namespace, labels, fields):
    return [
        position
        for position, obj in sorted(model.items())
        if (not namespace or obj.namespace == namespace)
        and (labels is None or labels.matches(obj.labels))
        and (fields is None or fields.matches(obj.fields))
    ]


@given(OPERATIONS, st.integers(1, 8))
def test_select_equals_a_scan(operations, first_asked):
    cache, model = KindCache(), {}
    for revision, (namespace, name, labels, node, removed) in enumerate(operations, 1):
        if revision == first_asked:  # from then on the field has an index
            cache.select(fields=parse_field_selector("spec.nodeName=n1"))
        position = f"{namespace}/{name}"
        new = None if removed else cached(namespace, name, labels, node, revision)
        cache.apply(position, new, revision)
        model.pop(position, None)
        if new is not None:
            model[position] = new
    for namespace in ("", "x", "x-1"):
        for label_text in LABEL_SELECTORS:
            for field_text in FIELD_SELECTORS:
                labels = parse_label_selector(label_text) if label_text else None
                fields = parse_field_selector(field_text) if field_text else None
                found = cache.select(namespace, labels, fields)
                assert [obj.position for obj in found] == expected(model, namespace, labels, fields)


def test_an_older_change_is_skipped():
    """A listing may be newer than the change entries that follow it."""
    cache = KindCache()
    cache.put("x/p", cached("x", "p", {"app": "a"}, "", 10))
    watch = cache.watch(0)
    cache.apply("x/p", cached("x", "p", {"app": "b"}, "", 9), 9)
    cache.apply("x/p", None, 10)
    assert cache.get("x", "p").labels == {"app": "a"}
    assert watch.pending == 0


def test_memory_per_object_is_bounded():
    """At most 4 kB for an object of 1 kB."""
    import gc
    import tracemalloc

    gc.collect()
    tracemalloc.start()
    cache, count = KindCache(), 2_000
    for number in range(count):
        labels = {"app": f"a{number % 50}", "hash": f"h{number % 150}", "only": f"v{number}"}
        obj = {"metadata": {"namespace": "x", "name": f"p{number:06}", "labels": dict(labels)}, "pad": "x" * 900}
        cache.put(f"x/p{number:06}", CachedObject(Draft(obj, {"spec.nodeName": "n"}), number + 1, number + 1))
        del obj
    gc.collect()
    used, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert used / count < 4096


@given(OPERATIONS, st.integers(0, 40), st.integers(0, 3))
def test_changed_since_misses_nothing(operations, asked, forgotten):
    """The names since a count of changes, or None once some of them are forgotten."""
    cache, since, concerned = KindCache(), -1, set()
    cache.put("x/listed", cached("x", "listed", {}, "", 1))
    assert cache.changed_since(-1) is cache.changed_since(0) is None
    for revision, (namespace, name, labels, node, removed) in enumerate(operations, 2):
        if revision == asked + 2:
            since, concerned = cache.changes, set()
        before = cache.changes
        cache.apply(
            f"{namespace}/{name}", None if removed else cached(namespace, name, labels, node, revision), revision
        )
        if cache.changes != before:
            concerned.add((namespace, name))
    if since >= 0:
        assert set(cache.changed_since(since)) == concerned
        for _ in range(min(forgotten, len(cache.history))):
            cache.history.drop_oldest()
        found = cache.changed_since(since)
        assert found is None or set(found) == concerned
    seen = cache.changes
    cache.reset(100)
    assert cache.changed_since(seen) is None


async def test_an_index_follows_the_changes_made_while_it_is_built():
    cache, model, chance = KindCache(), {}, random.Random(1)

    def change(number, revision, node):
        model[f"x/p{number}"] = new = node and cached("x", f"p{number}", {}, node, revision)
        cache.apply(f"x/p{number}", new, revision)

    for number in range(5000):
        change(number, 1, f"n{number % 50}")
    building, revision = asyncio.create_task(cache.build_indexes(parse_field_selector("spec.nodeName=n0"))), 1
    while not building.done():
        revision += 1
        for number in chance.sample(range(6000), 500):
            change(number, revision, chance.choice([None, f"n{chance.randrange(50)}"]))
        await asyncio.sleep(0)
    assert revision > 4
    model = {position: obj for position, obj in model.items() if obj}
    for node in range(50):
        fields = parse_field_selector(f"spec.nodeName=n{node}")
        assert [obj.position for obj in cache.select(fields=fields)] == expected(model, "", None, fields)
